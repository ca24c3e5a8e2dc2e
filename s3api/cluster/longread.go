package cluster

import (
	"context"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
)

// holdAttempts is the maximum number of attempts to renew a hold within its interval.
const holdAttempts = 10

// holdContent holds the content of a layout at the tail until the read ends, so that its chunks outlive the release grace.
// A short read costs only a timer.
func (r *request) holdContent(bucket chain.BucketID, l *tablet.Layout) {
	c := r.c
	if c.cfg.HoldEvery == 0 || !l.HasChunks() {
		return
	}
	q := tablet.Query{Bucket: bucket, Key: r.key, Ask: tablet.AskHold{Content: l.Content()}}
	r.reading.stopHold = c.startHold(q, c.cfg.HoldEvery)
}

// holdUploadEvery is the interval at which a slow part holds its upload.
const holdUploadEvery = 5 * time.Second

// holdUpload tells the tail that a part is in progress until stop is called, so that the upload does not count as idle.
func (r *request) holdUpload(bucket chain.BucketID, upload chain.ID128) (stop func()) {
	return r.c.startHold(tablet.Query{Bucket: bucket, Key: r.key, Ask: tablet.AskHold{Content: upload}}, holdUploadEvery)
}

// startHold sends a hold after each interval until stop is called.
func (c *Cluster) startHold(q tablet.Query, every time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	timer := time.AfterFunc(every, func() { c.renewHold(ctx, q, every) })
	return func() { timer.Stop(); cancel() }
}

// renewHold repeats a hold until ctx ends. A failure does not end the read, because most objects are not replaced meanwhile.
func (c *Cluster) renewHold(ctx context.Context, q tablet.Query, every time.Duration) {
	for ctx.Err() == nil {
		pause := every
		if res, err := c.index.Query(ctx, q.Owner(), q); err != nil || res.Status != tablet.StatusOK {
			pause /= holdAttempts
		}
		retry.Pause(ctx, pause)
	}
}
