package gc

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
)

// A client that overwrites one object again and again can fill a small disk between two passes. If it also begins to read
// each version, it can keep the disk full for FullGrace. So a write that is refused asks for a pass at once, and waits if
// that frees space.

const (
	// freeingFor is how long a store usually needs to free the space of removed chunks.
	freeingFor = 5 * time.Second
	// firstScanWait is how long refused writes wait for the first scan for earlier orphans. They wait longer if it finds some.
	firstScanWait = freeingFor / 4
	// roomPause is the minimum time between two passes for refused writes, and roomWait how long they wait for one.
	roomPause = 100 * time.Millisecond
	roomWait  = 3 * time.Second
	// maxKeptForReads is the size of the deleted objects that reads may keep while writes wait for other space. Above it, or if
	// there is no other space, their grace is refusedGrace. That is enough for most reads that do not stall.
	maxKeptForReads = 64 << 20
	refusedGrace    = 2 * time.Second
)

// room connects the callers of MakeRoom to Run.
type room struct {
	// requested holds a token while a pass is requested.
	requested chan struct{}
	// keptForReads is set if the last requested pass found deleted objects that are being read. Their space can be freed.
	keptForReads atomic.Bool

	mu sync.Mutex
	// passDone is closed at the end of the next requested pass.
	passDone chan struct{}
	// freeingUntil is when the space of the last removal should be free.
	freeingUntil time.Time
}

// request requests a pass, and returns a channel that is closed at its end.
func (r *room) request() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	select {
	case r.requested <- struct{}{}:
	default:
	}
	return r.passDone
}

// begin returns the channel to close after a pass that begins now.
func (r *room) begin() chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	passDone := r.passDone
	r.passDone = make(chan struct{})
	return passDone
}

// noteFreeing records that n bytes are being freed. Less than a chunk seldom makes room, so it counts for less time.
func (r *room) noteFreeing(now time.Time, n int64) {
	r.extendRetries(now, freeingFor*time.Duration(min(n, chain.MaxChunk))/chain.MaxChunk)
}

// extendRetries makes refused writes retry for d longer, but for at most freeingFor from now.
func (r *room) extendRetries(now time.Time, d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.freeingUntil = now.Add(min(max(r.freeingUntil.Sub(now), 0)+d, freeingFor))
}

func (r *room) isFreeing(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return now.Before(r.freeingUntil)
}

// IsFreeing reports whether the stores are probably still freeing the space of chunks that were removed. It is safe for
// concurrent use.
func (w *Worker) IsFreeing() bool { return w.room.isFreeing(w.cfg.Now()) }

// MakeRoom asks Run to remove the chunks of deleted objects and earlier orphans now, because a full disk has refused a write.
// It reports whether space is about to be freed, so that the write should be tried again.
// It is safe for concurrent use.
func (w *Worker) MakeRoom(ctx context.Context) bool {
	select {
	case <-w.room.request():
	case <-time.After(roomWait):
	case <-ctx.Done():
		return false
	}
	return w.room.keptForReads.Load() || w.IsFreeing()
}

// makeRoom runs a requested pass, and pauses. It also looks for the orphans of earlier processes if that is due.
func (w *Worker) makeRoom(ctx context.Context) {
	passDone := w.room.begin()
	w.runPass(ctx, w.passForRoom)
	if w.earlier.next.IsZero() && w.isEarlierScanDue() { // the disk may have filled during the pass
		w.room.extendRetries(w.cfg.Now(), firstScanWait)
	}
	close(passDone)
	w.scanEarlier(ctx)
	retry.Pause(ctx, roomPause)
}

// passForRoom is Pass for a full disk. It also ends the grace of objects that are being read, if their space is needed.
func (w *Worker) passForRoom(ctx context.Context) (s Stats, err error) {
	p := &pass{w: w, early: w.cfg.InUse != nil, countsKept: true}
	s, err = p.run(ctx, min(w.cfg.Grace, FullGrace))
	helps := p.kept.Load() >= chain.MaxChunk // less seldom makes room
	w.room.keptForReads.Store(helps)
	if !helps || p.kept.Load() <= maxKeptForReads && w.IsFreeing() {
		return s, err
	}
	p.countsKept = false
	return p.run(ctx, min(w.cfg.Grace, refusedGrace))
}

// countKept adds the chunks of a release row to p.kept.
func (p *pass) countKept(ctx context.Context, item *tablet.ReleaseItem) error {
	size, err := p.w.sizeOf(ctx, item)
	for _, n := range size.all {
		p.kept.Add(n)
	}
	return err
}
