package replicate

import (
	"context"
	"slices"

	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/rule"
	"catena/cmd/internal/replicate/waiting"
)

// This file supports waiting targets. A standby gets the replications of its source, but must not use them until it has been
// promoted and its operator has enabled them. Package standby stores them meanwhile.

// Export returns the replications for the standby to store, with their secrets. Each has the form of the request that would add it.
// It omits those to the standby itself, and those that cannot be read.
func (s *Service) Export(ctx context.Context) (all []waiting.Target, _ error) {
	records, err := s.readReplications(ctx, "")
	for _, r := range records {
		if r.IsToStandby() || r.err != nil {
			continue
		}
		t := &r.Target
		in := &adminapi.AddReplication{Bucket: r.Bucket, To: t.URL(), AccessKey: t.AccessKey, SecretKey: r.secret(), Region: t.Region, CA: t.CA, Bandwidth: r.Bandwidth}
		for _, one := range r.Rules {
			in.Rules = append(in.Rules, adminapi.ReplicationRule(one))
		}
		w := waiting.Target{Replication: in, IsPaused: r.IsPaused, Buckets: map[string]waiting.Bucket{r.Bucket: {Created: r.BucketCreated.UnixMilli()}}}
		if r.HoldReason.Cause == rule.HoldOtherBucket { // copy-back must know this cause, and it is as true at another site
			w.HoldCause = r.HoldReason.Cause
		} else if s.isHeld(&r.Replication) {
			w.HoldCause = rule.HoldInherited
		}
		all = append(all, w)
	}
	return all, err
}

// waitingSettings identifies the subscriber of a waiting target. No stored replication belongs to it, but dropOrphans must not
// remove it.
const waitingSettings = "waiting"

func isWaiting(sub tablet.Subscriber) bool { return string(sub.Settings) == waitingSettings }

// RecordWaiting starts or stops recording change rows for a waiting target. The subscriber counts as incomplete, so lifecycle rules
// expire nothing that the target may lack. Enabling the target takes over the subscriber and its rows, so the deletions meanwhile
// are copied too.
func (s *Service) RecordWaiting(ctx context.Context, in adminapi.AddReplication, isOn bool) error {
	r := Requested(in)
	if r.Normalize() != nil || len(r.Rules.Enabled()) == 0 { // it will never send anything
		return nil
	}
	bucket, err := s.cfg.Backend.Bucket(ctx, r.Bucket)
	if err != nil {
		return err
	}
	r.ID = idOf(bucket.ID, &r.Target)
	return s.cfg.Backend.ChangeSubscribers(ctx, r.Bucket, func(all []tablet.Subscriber) ([]tablet.Subscriber, error) {
		i := slices.IndexFunc(all, func(sub tablet.Subscriber) bool { return sub.IsReplica && sub.Name == r.ID })
		switch {
		case isOn && i < 0:
			sub := subscriberFor(&r, progress{}, tablet.Subscriber{})
			sub.Settings = []byte(waitingSettings)
			return append(all, sub), nil
		case !isOn && i >= 0 && isWaiting(all[i]):
			return slices.Delete(all, i, i+1), nil
		}
		return all, nil
	})
}
