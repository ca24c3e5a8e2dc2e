package edge

import (
	"context"
	"time"
)

// Idle calls wait, which blocks until the handler has something to report. Meanwhile the request has no slot, so any number of
// such requests leave room for others, and their connections can be evicted. The context of wait ends with ctx, with
// such an eviction, and when the server begins to shut down.
//
// After an error the client has left, or the request got no new slot. The handler must then return that error. Idle must be
// called in the handler's goroutine.
func (r *Request) Idle(ctx context.Context, wait func(context.Context)) error {
	if r.ex == nil {
		wait(ctx)
		return ctx.Err()
	}
	return r.ex.waitWithoutSlot(ctx, wait)
}

func (ex *exchange) waitWithoutSlot(ctx context.Context, wait func(context.Context)) error {
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(ex.srv.draining, cancel)
	defer stop()

	began := time.Now()
	ex.releaseSlot(func() { ex.cancel(slowDown()) })
	wait(waiting)
	ex.idle += time.Since(began)

	ex.cancelIfDisconnected() // the periodic check can be a second late
	if err := context.Cause(ctx); err != nil {
		return err
	}
	return ex.takeSlot()
}
