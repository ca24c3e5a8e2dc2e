package cluster

import (
	"context"
	"errors"
	"math"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/quota"
	"catena/s3api/stage"
)

// slot returns a new chunk when fewer than Config.Inflight chunks are in flight. The chunk is in
// flight until drop is called.
func (w *writer) slot() (*chunk, error) {
	defer beginDataWrite(w.ctx)()
	select {
	case w.slots <- struct{}{}:
		return &chunk{}, nil
	case <-w.ctx.Done():
		return nil, w.r.chainError(w.ctx.Err(), false)
	}
}

// start opens a chunk and writes the frames that it already has. After an error it drops the chunk.
func (w *writer) start(k *chunk, size int) error {
	if w.r.mustCode {
		w.drop(k)
		return w.r.errNoGroup()
	}
	if err := quota.FromContext(w.ctx).Reserve(w.ctx, w.form.plainSize(int64(size))); err != nil {
		w.drop(k)
		return err
	}
	defer beginDataWrite(w.ctx)()
	k.size, k.used = size, size
	w.chunks = append(w.chunks, k)
	w.r.c.inflight.Add(int64(size))
	if k.held && k.memory == nil && size >= chain.LargeChunk {
		w.coalesce(k)
	}
	ctx, cancel := context.WithTimeout(w.ctx, w.r.c.cfg.WriteTimeout)
	defer cancel()
	if err := w.open(ctx, k); err != nil {
		w.drop(k)
		return w.r.writeError(ctx, err)
	}
	for _, p := range k.frames {
		if err := w.send(k, p); err != nil {
			w.drop(k)
			return err
		}
	}
	return nil
}

// coalesce moves the frames of a chunk to reused memory that has room for all its bytes. Stores can write that to their disks
// without another copy.
func (w *writer) coalesce(k *chunk) {
	k.buffer.from = &w.r.c.buffers
	k.memory = k.buffer.take(k.size)
	n := 0
	for _, p := range k.frames {
		n += copy(k.memory[n:], p)
	}
	k.frames = nil
	for at := 0; at < n; at += chain.MaxFrame {
		k.frames = append(k.frames, k.memory[at:min(at+chain.MaxFrame, n)])
	}
}

// open opens a chunk.
func (w *writer) open(ctx context.Context, k *chunk) error {
	return w.r.c.retry(ctx, func() error {
		h := w.headers.next(k.size)
		cw, err := w.r.c.create(ctx, h, k.avoid)
		if err != nil {
			k.err = err
			return err
		}
		k.w, k.id = cw, h.ID
		return nil
	})
}

// retry calls create, which creates a chunk, until it succeeds or ctx ends. Each call must use a
// new id, because the outcome of the last one may be unknown. There is no backoff, because Chunks
// itself retries with backoff if a chain refuses the chunk.
func (c *Cluster) retry(ctx context.Context, create func() error) error {
	for wait := time.Duration(0); ; wait = retryPause {
		err := c.space.withRoom(ctx, create)
		final := chain.IsRefusal(err, chain.RefusedFull) || chain.IsRefusal(err, chain.RefusedGone) || chain.IsRefusal(err, chain.RefusedDown) ||
			chain.IsRefusal(err, chain.RefusedDamaged)
		if err == nil || final || err == errNoRoomYet || stage.SleepInSlot(ctx, wait) != nil {
			return err
		}
	}
}

// retryPause is the time between two attempts to write the same bytes. It limits the load if they
// all fail immediately. The first retry does not wait, because every new epoch of a chain fails its open chunks.
const retryPause = 20 * time.Millisecond

// write writes the next bytes of a chunk. A held chunk keeps collecting frames after a failure.
func (w *writer) write(k *chunk, p []byte) error {
	defer beginDataWrite(w.ctx)()
	if k.held {
		k.frames = append(k.frames, p)
	}
	return w.send(k, p)
}

// send waits for its turn, and sends bytes to the chain. A failure is returned only if the bytes are not held for a retry.
func (w *writer) send(k *chunk, p []byte) error {
	if k.w == nil {
		return nil
	}
	release := w.r.c.cfg.AdmitFrame(w.ctx)
	defer release()
	if err := k.w.Write(w.ctx, p); err != nil {
		k.fail(err)
		if !k.held {
			return w.r.writeError(w.ctx, errors.Join(errNotHeld, err))
		}
	}
	return nil
}

func (k *chunk) fail(err error) {
	k.w.Abort()
	k.avoid, k.err, k.w = append(k.avoid, k.w.Chain()), err, nil
}

// seal seals a chunk in the background. end is the offset of its end in the body.
func (w *writer) seal(k *chunk, end int64) {
	w.wg.Add(1)
	w.r.c.sealing.Add(k.charged)
	go func() {
		defer w.wg.Done()
		if ctx := stage.Detach(w.ctx); !k.isCoded || !w.tryCoded(ctx, k) {
			w.sealCopies(ctx, k)
		}
		if k.memory != nil {
			w.release(end)
		}
		if k.done && k.err == nil { // a replica may still read the frames of a failed attempt
			k.buffer.release()
		}
		w.r.c.sealing.Add(-k.charged)
		w.drop(k)
	}()
}

// sealCopies seals a chunk on a data chain, and writes it again if that fails. Config.WriteTimeout limits only when an attempt may
// begin, because one can take minutes behind a slow link.
func (w *writer) sealCopies(ctx context.Context, k *chunk) {
	retries, cancel := context.WithTimeout(ctx, w.r.c.cfg.WriteTimeout)
	defer cancel()
	for wait := time.Duration(0); !w.trySeal(ctx, k); wait = retryPause {
		if !k.held || w.r.mustCode || stage.SleepInSlot(retries, wait) != nil || !w.rewrite(retries, k) {
			return
		}
	}
}

func (w *writer) trySeal(ctx context.Context, k *chunk) bool {
	if k.w == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, w.r.c.cfg.WriteTimeout)
	defer cancel()
	extent, err := k.w.Seal(ctx)
	if err != nil {
		k.orphans = append(k.orphans, tablet.Extent{Chain: k.w.Chain(), Chunk: k.id, Length: uint32(k.size)})
		k.fail(err)
		return false
	}
	extent.Length = uint32(k.used)
	k.extent, k.done, k.w = extent, true, nil
	return true
}

// rewrite writes a failed chunk again under a new id. It returns false if no chunk can be opened before ctx ends.
// If a write fails, trySeal fails too.
func (w *writer) rewrite(ctx context.Context, k *chunk) bool {
	if now, logged := time.Now().Unix(), &w.r.c.rewriteLogged; logged.Swap(now) != now {
		w.r.c.cfg.Logger.WarnContext(ctx, "chunk write failed; retrying", "op", w.r.op, "bucket", w.r.bucket, "key", w.r.key, "size", k.size, "err", k.err)
	}
	if w.open(ctx, k) != nil {
		return false
	}
	for _, p := range k.frames {
		if err := k.w.Write(stage.Detach(w.ctx), p); err != nil {
			k.fail(err)
			break
		}
	}
	return true
}

// drop ends the work on a chunk, whether it succeeded or not.
func (w *writer) drop(k *chunk) {
	if k.w != nil {
		k.w.Abort()
		k.w = nil
	}
	w.forget(k)
	<-w.slots
}

// dropUnsent drops a chunk of which no chain has frames, so its memory can be reused.
func (w *writer) dropUnsent(k *chunk) {
	w.release(math.MaxInt64)
	k.buffer.release()
	w.drop(k)
}

// forget releases the bytes held for a chunk.
func (w *writer) forget(k *chunk) {
	w.r.c.hold.give(k.charged)
	k.held, k.charged, k.frames, k.memory = false, 0, nil, nil
	k.buffer.abandon()
}

// HoldMemory returns how much of Config.HoldBudget is in use.
func (c *Cluster) HoldMemory() int64 { return c.cfg.HoldBudget - c.hold.left() }

// InflightBytes returns the size of the chunks that uploads in progress have written or reserved, counting one copy of each.
func (c *Cluster) InflightBytes() int64 { return c.inflight.Load() }
