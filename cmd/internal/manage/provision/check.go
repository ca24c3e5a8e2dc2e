package provision

import (
	"context"
	"errors"
	"fmt"

	"catena/cmd/internal/base/input/yamlfile"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/iamclient"
)

// Check returns an error if IAM would refuse a write of Apply, as it does above its limits. It changes nothing.
//
// Another applier can make a write fail between the reads and the rehearsal. So a refusal counts only if the same writes are
// still needed after it. If they keep changing, Check leaves the decision to Apply.
func (a Applier) Check(ctx context.Context, f File) error {
	writes, err := a.record(ctx, f)
	if err != nil {
		return err
	}
	for range raceAttempts {
		refused, unchecked, err := writes.Run(ctx)
		if err != nil {
			return err
		}
		if len(refused) == 0 {
			if unchecked > 0 {
				a.Warn("the limits were not checked for " + phrase.CountOf(unchecked, "write") + ": the server has an earlier release, or the file changes too much")
			}
			return nil
		}
		next, err := a.record(ctx, f)
		if err != nil {
			return err
		}
		if next.Equal(writes) {
			return explainRefusals(refused)
		}
		writes = next
	}
	a.Warn("the limits were not checked, because others keep changing the same users or policies")
	return nil
}

// record returns the writes to IAM that a file needs. It skips the entries that Apply refuses by itself, and reports there.
func (a Applier) record(ctx context.Context, f File) (*iamclient.Rehearsal, error) {
	writes := iamclient.Connect(a.Call, a.Account).Rehearse()
	for _, b := range f.buckets {
		if b.Quota != 0 {
			writes.Label = "bucket " + b.Name
			writes.SetQuota(b.Name, b.Quota)
		}
	}
	silent := Applier{Changed: func(Change) {}, Warn: func(string) {}}
	r := &run{Applier: silent, iam: writes.Remote, onStep: func(entry string) { writes.Label = entry }}
	r.identities(ctx, f)
	if r.isStopped {
		return nil, r.result()
	}
	return writes, nil
}

func explainRefusals(refused []iamclient.Refused) error {
	var errs []error
	for _, r := range refused[:min(len(refused), yamlfile.MaxErrors)] {
		errs = append(errs, fmt.Errorf("%s: %s", r.Label, r.Reason))
	}
	summary := fmt.Errorf("nothing was changed, because the server would refuse %d of the entries", len(refused))
	return errors.Join(append(errs, summary)...)
}
