package standby

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/replica"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/route"
)

// This file sums up, at a source, how far the replications of all buckets to the standby have got.

// copyState is what a source knows about the copies of its buckets.
type copyState struct {
	// buckets has the visible buckets, and replications those to any target.
	buckets      map[string]tablet.Record
	replications []rule.Replication
	// reports has the status of each replication to the standby. A new bucket has none yet. except has their failed keys, or is nil.
	reports []adminapi.ReplicationStatus
	except  *adminapi.Exceptions
	// held has the ids of the held replications to the standby, also of those to an earlier address of it.
	held map[string]bool
}

func (s *Service) readCopyState(ctx context.Context, out *outbound) (c copyState, err error) {
	c.buckets, err = s.cfg.Backend.AllBuckets(ctx)
	if err != nil {
		return c, err
	}
	maps.DeleteFunc(c.buckets, func(name string, _ tablet.Record) bool { return isDeletedBucket(name) })
	c.replications, err = s.cfg.Replications.List(ctx, "")
	if err != nil {
		return c, err
	}
	reports, err := s.cfg.Replications.ConfirmedReports(ctx)
	if err != nil {
		return c, err
	}
	counts, isPaired := map[string]bool{}, map[string]bool{}
	for i := range c.replications {
		r := &c.replications[i]
		counts[r.ID], isPaired[r.ID] = isCurrent(r, out, c.buckets), belongsToPairing(r, out, c.buckets)
	}
	c.held = map[string]bool{}
	for _, r := range reports {
		if isPaired[r.ID] && r.State == adminapi.ReplicationHeld {
			c.held[r.ID] = true
		}
	}
	c.reports = slices.DeleteFunc(reports, func(r adminapi.ReplicationStatus) bool { return !counts[r.ID] })
	c.except, err = s.exceptionsOf(ctx, c.reports)
	return c, err
}

// isHeld reports whether a replication to the standby is held. This site has then been recovered, and the standby may have what was
// lost here.
func (c *copyState) isHeld() bool { return len(c.held) > 0 }

// lastResumed returns when the operator last resumed a held replication to the standby, or zero.
func (c *copyState) lastResumed() (last time.Time) {
	for _, r := range c.replications {
		if r.IsToStandby() && r.ResumedAt.After(last) {
			last = r.ResumedAt
		}
	}
	return last
}

// sumUp sets the counts and times of a status. The standby is complete up to the earliest time of any bucket, and no later than
// limit. The time is zero while a bucket has no replication yet.
func (c *copyState) sumUp(status *adminapi.SourceStatus, limit time.Time) {
	if len(c.reports) != len(c.buckets) {
		limit = time.Time{}
	}
	complete, copied := limit, limit
	for _, r := range c.reports {
		complete, copied = minTime(complete, r.CompleteUpTo), minTime(copied, r.CopiedUpTo)
		status.Pending += r.Pending
		status.Failed += r.Failed
	}
	status.Buckets, status.CompleteUpTo, status.Except = len(c.buckets), complete, c.except
	if c.except != nil {
		status.Except.CopiedUpTo = copied
	}
}

// maxLostBuckets bounds the names in a status, which must be stored even if the disks are full.
const maxLostBuckets = 20

// findLostBuckets adds to a status the buckets that the standby would hide if it got this site's catalog.
func (x *sender) findLostBuckets(ctx context.Context, c *copyState, status *adminapi.SourceStatus) error {
	reply, err := x.client.Call(ctx, replica.OpDigests, replica.Call{})
	if err != nil {
		return err
	}
	var lost []string
	for item := range reply.Digests {
		name, isBucket := strings.CutPrefix(item, bucketItem)
		if _, isHere := c.buckets[name]; isBucket && !isHere && route.ValidBucketName(name) == nil {
			lost = append(lost, name)
		}
	}
	slices.Sort(lost)
	status.LostBuckets, status.LostBucketCount = lost[:min(len(lost), maxLostBuckets)], len(lost)
	return nil
}
