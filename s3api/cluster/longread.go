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

// holder sends holds, which tell the tail of a tablet that a long request still uses some content.
type holder struct {
	index Index
	// every is Config.HoldEvery.
	every time.Duration
}

// holdContent holds the content of a layout until stop is called, so that its chunks outlive the release grace. stop is nil if it
// needs no hold. A short read costs only a timer.
func (h *holder) holdContent(bucket chain.BucketID, key string, l *tablet.Layout) (stop func()) {
	if h.every == 0 || !l.HasChunks() {
		return nil
	}
	return h.startHold(tablet.Query{Bucket: bucket, Key: key, Ask: tablet.AskHold{Content: l.Content()}}, h.every)
}

// holdUploadEvery is the interval at which a slow part holds its upload.
const holdUploadEvery = 5 * time.Second

// holdUpload tells the tail that a part is in progress until stop is called, so that the upload does not count as idle.
func (h *holder) holdUpload(bucket chain.BucketID, key string, upload chain.ID128) (stop func()) {
	return h.startHold(tablet.Query{Bucket: bucket, Key: key, Ask: tablet.AskHold{Content: upload}}, holdUploadEvery)
}

// startHold sends a hold after each interval until stop is called.
func (h *holder) startHold(q tablet.Query, every time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	timer := time.AfterFunc(every, func() { h.renewHold(ctx, q, every) })
	return func() { timer.Stop(); cancel() }
}

// renewHold repeats a hold until ctx ends. A failure does not end the read, because most objects are not replaced meanwhile.
func (h *holder) renewHold(ctx context.Context, q tablet.Query, every time.Duration) {
	for ctx.Err() == nil {
		pause := every
		if res, err := h.index.Query(ctx, q.Owner(), q); err != nil || res.Status != tablet.StatusOK {
			pause /= holdAttempts
		}
		retry.Pause(ctx, pause)
	}
}
