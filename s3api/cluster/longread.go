package cluster

import (
	"context"
	"time"

	"catena/chain"
	"catena/chain/tablet"
)

// holdAttempts is the maximum number of attempts to renew a hold within Config.HoldEvery.
const holdAttempts = 10

// holdContent holds the content of a layout at the tail until the read ends, so that its chunks outlive the release grace.
// A short read costs only a timer.
func (r *request) holdContent(bucket chain.BucketID, l *tablet.Layout) {
	c := r.c
	if c.cfg.HoldEvery == 0 || !l.HasChunks() {
		return
	}
	q := tablet.Query{Bucket: bucket, Key: r.key, Ask: tablet.AskHold{Content: l.Content()}}
	ctx, cancel := context.WithCancel(context.Background())
	timer := time.AfterFunc(c.cfg.HoldEvery, func() { c.renewHold(ctx, q) })
	r.reading.stopHold = func() { timer.Stop(); cancel() }
}

// renewHold repeats a hold until ctx ends. A failure does not end the read, because most objects are not replaced meanwhile.
func (c *Cluster) renewHold(ctx context.Context, q tablet.Query) {
	for ctx.Err() == nil {
		pause := c.cfg.HoldEvery
		if res, err := c.index.Query(ctx, q.Owner(), q); err != nil || res.Status != tablet.StatusOK {
			pause /= holdAttempts
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}
