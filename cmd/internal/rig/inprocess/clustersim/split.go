package clustersim

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/rig/deliveries"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/versions"
	"catena/master/state"
)

// recordOf returns the record of a bucket.
func (p *Process) recordOf(ctx context.Context, bucket string) (*tablet.Record, error) {
	q := tablet.Query{Key: tablet.BucketRecordPrefix + bucket, Ask: tablet.AskRecord{}}
	res, err := p.Client.Query(ctx, q.Owner(), q)
	if err != nil || res.Record == nil {
		return nil, fmt.Errorf("bucket %s: %s: %w", bucket, res.Status, err)
	}
	return res.Record, nil
}

// BeginSplit asks the masters to split a tablet before a key. It does not wait for the split.
func (p *Process) BeginSplit(ctx context.Context, bucket, key string) error {
	rec, err := p.recordOf(ctx, bucket)
	if err != nil {
		return err
	}
	owner := chain.OwnerKey(rec.ID, key)
	t := p.Map().Find(owner)
	_, err = p.Operator.Propose(ctx, state.Proposal{Split: &state.BeginSplit{Chain: t.Chain, Generation: t.Generation, Key: owner}}, false)
	return err
}

// hasBoundaryIn reports whether a tablet starts at a user key with this prefix.
func (p *Process) hasBoundaryIn(prefix string) bool {
	return slices.ContainsFunc(p.Map().Tablets, func(t chain.Tablet) bool {
		_, key := t.FirstKey()
		return strings.HasPrefix(key, prefix)
	})
}

// splits reports whether the faults of this trial are aimed at splits.
func (t *trial) splits() bool { return t.cfg.Seed%2 == 1 }

// splitDuration is about how long a split takes in a trial.
const splitDuration = 500 * time.Millisecond

// beginSplit splits a tablet among the keys in use, and waits for a part of the split. A fault may prevent it.
func (t *trial) beginSplit() {
	at := pick(t.rng, [][2]string{
		{t.registers.Bucket(), t.registers.RegisterKey(0, 0)},
		{t.registers.Bucket(), t.registers.RegisterKey(1, 1)},
		{t.ledger.Bucket(), load.AddedKey(t.rng.Uint64())},
		{pick(t.rng, versions.Buckets()), fmt.Sprintf("k%06d", t.rng.IntN(8))},
		{deliveries.PlainBucket, deliveries.Key(t.rng.Uint32())},
		{pick(t.rng, deliveries.Buckets()), deliveries.Key(t.rng.Uint32())},
		{copiedBucket, copiedKey(t.rng.Uint64())},
	})
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if p := t.gateway.proc; p != nil {
		t.cfg.Log("split at %s: %v", at, p.BeginSplit(ctx, at[0], at[1]))
	}
	t.sleep(splitDuration)
}
