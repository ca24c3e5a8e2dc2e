package reconcile

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/iamclient"
)

// RehearseAddition returns the entries that IAM would refuse, as it does above its limits. first records the caller's own writes.
//
// Another applier can make a write fail between the reads and the rehearsal. So a refusal counts only if the same writes are
// still needed after it. If they keep changing, the decision is left to the Addition.
func RehearseAddition(ctx context.Context, cfg Config, want State, first func(*iamclient.Rehearsal)) ([]iamclient.Refused, error) {
	var previous *iamclient.Rehearsal
	var refused []iamclient.Refused
	for try := 0; ; try++ {
		writes := cfg.IAM.Rehearse()
		first(writes)
		a := NewAddition(Config{IAM: writes.Remote, SameDocument: cfg.SameDocument, Changed: func(Step) {}, Warn: func(string) {}})
		a.rehearsal = writes
		a.Add(ctx, want)
		switch { // the real pass reports the entries that it refuses by itself
		case a.isStopped:
			return nil, a.Err()
		case previous != nil && writes.Equal(previous):
			return refused, nil
		case try == raceAttempts:
			cfg.Warn("the limits were not checked, because others keep changing the same users or policies")
			return nil, nil
		}
		found, unchecked, err := writes.Run(ctx)
		if len(found) == 0 {
			if unchecked > 0 {
				cfg.Warn("the limits were not checked for " + phrase.CountOf(unchecked, "write") + ": the server has an earlier release, or the file changes too much")
			}
			return nil, err
		}
		previous, refused = writes, found
	}
}

// rehearse adds the planned writes that IAM would refuse to a copy of the refusals.
func (f *follower) rehearse(ctx context.Context) error {
	writes := f.IAM.Rehearse()
	f.IAM = writes.Remote
	for _, t := range slices.Concat(f.tasks[:]...) {
		t.checkNeeds()
		if t.problem != "" {
			continue
		}
		for _, s := range t.steps {
			writes.Label = s.String()
			err := s.do(ctx)
			if err != nil && !s.Revokes { // a removal checks that the earlier writes have happened, which in a rehearsal they have not
				return fmt.Errorf("%s: %w", s, err)
			}
		}
	}
	refused, unchecked, err := writes.Run(ctx)
	f.refusals = maps.Clone(f.refusals)
	for _, r := range refused {
		f.refusals[r.Label] = r.Reason
	}
	if unchecked > 0 {
		f.Warn(fmt.Sprintf("%d changes to users and policies could not be checked against IAM's limits.", unchecked))
	}
	return err
}
