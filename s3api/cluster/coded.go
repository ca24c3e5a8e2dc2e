package cluster

import (
	"context"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/s3api/quota"
	"catena/s3api/space"
	"catena/s3api/stage"
)

// A coded chunk is collected in memory, and then encoded and written in the background while the next one arrives. So a slow
// client reserves no space on disks. A chunk is replicated instead if no group can take it, or if there is no memory for it.

// Coder writes coded chunks. The Chunks interface reads, clones and discards them. It is safe for concurrent use.
type Coder interface {
	// CanCode reports whether some group of a code can take a chunk now.
	CanCode(chain.Code) bool
	// WriteCoded makes one attempt to store p, and returns when all its shards are durable. It sets h.Size. admit is
	// Config.AdmitFrame. After an error, h.ID must not be used again, and p must not be changed. It limits each of its waits for a store.
	WriteCoded(ctx context.Context, code chain.Code, h data.Header, p []byte, admit func(context.Context) func()) (tablet.Extent, error)
	// CanClone reports whether an extent can be cloned now.
	CanClone(tablet.Extent) bool
	// UnreadableGroups returns the groups that lack more than M positions. It must not block.
	UnreadableGroups() []chain.ChainID
}

// codedAttempts is the number of groups that are tried for a chunk.
const codedAttempts = 3

// shouldCode reports whether the next chunk is to be coded, in a body of at least this size.
func (w *writer) shouldCode(bodySize int64) bool {
	return !w.r.code.IsZero() && w.form.plainSize(bodySize) >= w.r.minCoded.Bytes() && w.r.c.cfg.Coder.CanCode(w.r.code)
}

// If the budget is exhausted, a coded chunk waits for memory, because a replicated one has to be written again later. Stalled clients
// may hold all of it, so the chunk waits only while others finish.
const (
	maxMemoryWait  = 10 * time.Second
	maxMemoryStall = time.Second
)

// awaitMemory takes n bytes of the budget, and reports whether it has. After one wait in vain, the request waits no more.
func (w *writer) awaitMemory(n int64) bool {
	c, began := w.r.c, time.Now()
	for progress, finished := began, c.codedChunks.Load(); !w.hasWaitedInVain; {
		if c.hold.take(n) {
			return true
		}
		if now := c.codedChunks.Load(); now != finished {
			progress, finished = time.Now(), now
		}
		w.hasWaitedInVain = time.Since(progress) > maxMemoryStall || time.Since(began) > maxMemoryWait || stage.SleepInSlot(w.ctx, retryPause) != nil
	}
	return false
}

// startCoded is like start for a chunk that has all its bytes. It opens nothing: seal writes the shards.
func (w *writer) startCoded(k *chunk, size int) error {
	if err := quota.FromContext(w.ctx).Reserve(w.ctx, w.form.plainSize(int64(size))); err != nil {
		w.dropUnsent(k)
		return err
	}
	k.size, k.used, k.isCoded = size, size, true
	w.chunks = append(w.chunks, k)
	w.r.c.inflight.Add(int64(size))
	if k.memory == nil {
		w.coalesce(k)
	}
	return nil
}

// tryCoded writes the shards of a chunk, and reports whether it has succeeded.
func (w *writer) tryCoded(ctx context.Context, k *chunk) bool {
	c, began := w.r.c, time.Now()
	for range codedAttempts {
		extent, err := c.cfg.Coder.WriteCoded(ctx, w.r.code, w.headers.next(k.size), k.memory[:k.size], c.cfg.AdmitFrame)
		if err == nil {
			for _, shard := range extent.Stored() {
				space.Hold(ctx, c.space.storesOf(shard.Chain)...)
			}
			c.codedChunks.Add(1)
			k.extent, k.done = extent, true
			return true
		}
		if k.err = err; ctx.Err() != nil || time.Since(began) >= c.cfg.WriteTimeout/2 {
			break
		}
	}
	return false
}
