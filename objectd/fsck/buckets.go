package fsck

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"catena/chain"
	"catena/chain/tablet"
)

// A bucket's record precedes its first version and outlives its last one, and ids are never reused. So a record is lost if the
// bucket has a version both before and after a listing that lacks it.

func bucketOf(row []byte) chain.BucketID {
	bucket, _ := chain.ParseOwnerKey(tablet.VersionOwner(row))
	return bucket
}

// checkBuckets reports the buckets without a record. samples has the row of a version for each bucket, and is modified.
func (c *Checker) checkBuckets(ctx context.Context, samples map[chain.BucketID][]byte) {
	dropListed := func(*chain.Map) error {
		ctx, cancel := context.WithTimeout(ctx, retryTimeout)
		defer cancel()
		buckets, err := c.cfg.Buckets(ctx)
		for _, id := range buckets {
			delete(samples, id)
		}
		return err
	}
	if c.cfg.Buckets == nil || len(samples) == 0 || !c.retry(ctx, "buckets", dropListed) {
		return
	}
	for _, row := range slices.SortedFunc(maps.Values(samples), bytes.Compare) {
		c.confirmNoBucket(ctx, row)
	}
}

// confirmNoBucket adds a finding if the row of a version still exists.
func (c *Checker) confirmNoBucket(ctx context.Context, row []byte) {
	owner := tablet.VersionOwner(row)
	c.retry(ctx, chainName(c.cfg.Cluster.Map().Find(owner).Chain), func(m *chain.Map) error {
		t := m.Find(owner)
		cfg := m.Chains[t.Chain]
		reply, err := c.ask(ctx, &cfg, cfg.Tail(), Request{Op: OpAudit, Tablet: *t, Rows: tablet.Span{From: row}})
		if found := reply.Audit.Buckets; len(found) > 0 && bytes.Equal(found[0], row) {
			c.add(rowFinding(NoBucket, t.Chain, row, "the bucket has no record, so all its objects are unreachable", cfg.Tail()))
		}
		return err
	})
}
