package replicate

import (
	"context"
	"errors"
	"slices"
	"time"

	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// This file has what clients of S3 may see and change.

// Targets returns the replications that a bucket's clients can use. It omits those of a site, and of earlier buckets of the same name.
func (s *Service) Targets(ctx context.Context, bucket objects.Bucket) ([]rule.Replication, error) {
	all, err := s.List(ctx, bucket.Name)
	return slices.DeleteFunc(all, func(r rule.Replication) bool { return r.Site != "" || r.BucketID != bucket.ID }), err
}

// CheckSource refuses a bucket that cannot get rules.
func (s *Service) CheckSource(bucket objects.Bucket) error {
	switch {
	case !s.cfg.Allowed():
		return refusal(registry.ErrNeedsUpgrade)
	case bucket.IsMigrating:
		return errCopyOfCopy(bucket.Name)
	}
	return nil
}

// WriteRules replaces the rules of one of Targets. Changes are not recorded while no rule is enabled.
// It also stores how the rules were written, which may be nil.
func (s *Service) WriteRules(ctx context.Context, of rule.Replication, rules rule.Rules, written *rule.Written) error {
	if err := rules.Check(); err != nil {
		return refusal(err)
	}
	write := func(rules rule.Rules, written *rule.Written) error {
		return s.change(ctx, &record{Replication: of}, func(r *rule.Replication) error {
			r.Written = written
			return replaceRules(r, rules)
		})
	}
	err := write(rules, written)
	if errors.Is(err, cluster.ErrSubscribers) { // no change would be recorded for the new rules
		return refusal(errors.Join(err, write(of.Rules, of.Written)))
	}
	return err
}

// State implements the method of s3api.Replications. A version that no target is meant to get has no state.
func (s *Service) State(bucket objects.BucketID, info *objects.Info, isCurrent func() bool) objects.Replication {
	v := s.view.Load()
	if len(v.byBucket[bucket]) == 0 || time.Since(v.at) > staleAfter { // this gateway does not know the rules
		return max(info.Replication, objects.ReplicationPending)
	}
	tags := map[string]string{}
	for _, t := range info.Meta.Tags {
		tags[t.Key] = t.Value
	}
	state, keepsHistory := objects.NotReplicated, false
	for _, c := range v.byBucket[bucket] {
		if c.Rules.Match(info.Key, tags) == nil {
			continue
		}
		state, keepsHistory = max(state, info.Replication), keepsHistory || c.Target.IsCatena
		if s.isHeld(&c.Replication) { // change rows may be lost
			state = max(state, objects.ReplicationPending)
		}
	}
	if state == objects.ReplicationCompleted && !keepsHistory && !isCurrent() {
		return objects.NotReplicated
	}
	return state
}
