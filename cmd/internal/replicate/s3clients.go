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

// This file serves the replication calls of S3 clients. A client may choose the rules for the targets that an operator has added,
// and may read whether a version has been copied. It cannot add a target.

// Targets returns the replications whose rules a bucket's clients may set. It omits the one to the standby, and those of a deleted
// bucket of the same name.
func (s *Service) Targets(ctx context.Context, bucket objects.Bucket) ([]rule.Replication, error) {
	all, err := s.List(ctx, bucket.Name)
	return slices.DeleteFunc(all, func(r rule.Replication) bool { return r.IsToStandby() || r.BucketID != bucket.ID }), err
}

// CheckSource returns an error if a bucket cannot be replicated.
func (s *Service) CheckSource(bucket objects.Bucket) error {
	switch {
	case !s.cfg.Allowed():
		return refusal(registry.ErrNeedsUpgrade)
	case bucket.IsMigrating:
		return errCopyOfCopy(bucket.Name)
	}
	return nil
}

// WriteRules replaces the rules of a replication that Targets has returned. Changes are not recorded while no rule is enabled.
// written is the client's document with these rules, and may be nil.
func (s *Service) WriteRules(ctx context.Context, of rule.Replication, rules rule.Rules, written *rule.ClientDocument) error {
	if err := rules.Check(); err != nil {
		return refusal(err)
	}
	write := func(rules rule.Rules, written *rule.ClientDocument) error {
		return s.change(ctx, &storedReplication{Replication: of}, func(r *rule.Replication) error {
			r.ClientDocument = written
			return replaceRules(r, rules)
		})
	}
	err := write(rules, written)
	if errors.Is(err, cluster.ErrSubscribers) { // the bucket cannot take another subscriber, so restore the old rules
		return refusal(errors.Join(err, write(of.Rules, of.ClientDocument)))
	}
	return err
}

// State implements s3api.Replications. It returns the value for the header x-amz-replication-status, which is the worst state at
// any target. A foreign target has only the current version, so an older one does not count as replicated there.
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
		if s.isHeld(&c.Replication) { // a recovery may have lost change rows, so their absence proves nothing
			state = max(state, objects.ReplicationPending)
		}
	}
	if state == objects.ReplicationCompleted && !keepsHistory && !isCurrent() {
		return objects.NotReplicated
	}
	return state
}
