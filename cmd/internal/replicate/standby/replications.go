package standby

import (
	"context"
	"slices"

	"catena/chain/tablet"
	"catena/cmd/internal/replicate"
	"catena/cmd/internal/replicate/rule"
)

// This file keeps, at a source, one replication to the standby for each bucket.

// belongsToPairing reports whether a replication copies an existing bucket to the standby.
func belongsToPairing(r *rule.Replication, out *outbound, records map[string]tablet.Record) bool {
	return r.Pairing == out.Pairing && r.BucketID == records[r.Bucket].ID
}

// isCurrent is like belongsToPairing, but the replication must also have the standby's present address.
func isCurrent(r *rule.Replication, out *outbound, records map[string]tablet.Record) bool {
	return belongsToPairing(r, out, records) && r.Target.Endpoint == out.Endpoint
}

// syncReplications creates a replication to the standby for each bucket, and removes the others. A held one stays, because its bucket
// may have been lost here rather than deleted.
func (x *sender) syncReplications(ctx context.Context, out *outbound, c *copyState, found *problems) error {
	all, records := c.replications, c.buckets
	isDone := map[string]bool{}
	for i := range all {
		if r := &all[i]; isCurrent(r, out, records) && r.Target.AccessKey == out.AccessKey && r.Target.CA == out.CA && r.Bandwidth == out.Bandwidth {
			isDone[r.Bucket] = true
		}
	}
	for name := range records {
		if isDone[name] {
			continue
		}
		r := rule.Replication{
			Bucket: name, Pairing: out.Pairing, Prune: true, Bandwidth: out.Bandwidth, Rules: rule.Rules{{Deletes: true}},
			Target: rule.Target{Endpoint: out.Endpoint, Bucket: name, AccessKey: out.AccessKey, CA: out.CA},
		}
		if err := x.putReplication(ctx, r, c); err != nil {
			found.add("bucket %s: %v", name, err)
		}
	}
	isStale := func(r *rule.Replication) bool { return r.IsToStandby() && !isCurrent(r, out, records) && !r.IsPaused }
	if !slices.ContainsFunc(all, func(r rule.Replication) bool { return isStale(&r) }) {
		return nil
	}
	return x.removeReplications(ctx, isStale)
}

// putReplication first removes the replication of an earlier pairing, which may have the same target. If a held one has an earlier
// address of the standby, the new one takes over its hold, and then its place.
func (x *sender) putReplication(ctx context.Context, r rule.Replication, c *copyState) error {
	var held *rule.Replication
	for _, old := range c.replications {
		switch {
		case old.Bucket != r.Bucket || !old.IsToStandby():
		case old.Pairing != r.Pairing:
			if err := x.removeReplication(ctx, &old); err != nil {
				return err
			}
		case c.held[old.ID] && old.Target.Endpoint != r.Target.Endpoint:
			held = &old
		}
	}
	if held == nil {
		_, err := x.cfg.Replications.Put(ctx, r, x.secret, replicate.PutOptions{})
		return err
	}
	if _, err := x.cfg.Replications.Put(ctx, r, x.secret, replicate.PutOptions{HoldCause: rule.HoldRolledBack}); err != nil {
		return err
	}
	return x.removeReplication(ctx, held)
}
