package wal

import (
	"math"
	"sync/atomic"
	"time"
)

// A hard disk does about a hundred syncs a second, whatever they cover, and one at a time. An upload needs three in a row: for
// its content, its seal and its entry. If each began as soon as it had one item, uploads would spread over many small groups, and
// wait for each other's syncs. So on such a disk:
//   - After a group of several items, the log pauses briefly, because their next records arrive together.
//   - After a sync of chunks, the next one lets the log commit twice: the seals, and the entries that follow them.
//
// These waits are bounded, and only decide which items share a sync. The log never waits for chunks.

const (
	// A disk is slow while its last slowRun syncs of the log all took slowSync, which is less than half a turn of a platter.
	// A fast disk has long syncs too while it or the processor is busy, but short ones between them.
	slowSync = 3 * time.Millisecond
	slowRun  = 16
	// groupPause is the pause of the log after a group of several items.
	groupPause = 2 * time.Millisecond
	// Chunks let the log commit yieldCommits times. They wait at most maxYield, and only until it has been idle for yieldIdle.
	yieldCommits = 2
	yieldIdle    = 4 * time.Millisecond
	maxYield     = 40 * time.Millisecond
	// largeSync is the size of chunks that do not wait for others. Writing it takes longer than the rest of their sync.
	largeSync = 4 << 20
)

// pace decides when the syncs of a log begin.
type pace struct {
	began time.Time
	// slowSyncs counts the long syncs since the last short one.
	slowSyncs atomic.Int64
	// commits counts the passes of the writer since chunks were last synced.
	commits atomic.Int32
	// idleSince is when the writer last finished a pass, as a time since began. It is math.MaxInt64 while the writer has work.
	idleSince atomic.Int64
}

// noteSync records the duration of a sync of the log.
func (p *pace) noteSync(took time.Duration) {
	if took >= slowSync {
		p.slowSyncs.Add(1)
	} else {
		p.slowSyncs.Store(0)
	}
}

func (p *pace) isSlow() bool { return p.slowSyncs.Load() >= slowRun }

// beginPass records that the writer has work.
func (p *pace) beginPass() { p.idleSince.Store(math.MaxInt64) }

// endPass records that the writer has committed some items. It returns when the next pass should begin.
func (p *pace) endPass(items int) {
	p.idleSince.Store(int64(time.Since(p.began)))
	p.commits.Add(1)
	if items > 1 && p.isSlow() {
		time.Sleep(groupPause)
	}
}

// noteChunkSync records that chunks are durable. It must precede the queueing of their seals.
func (p *pace) noteChunkSync() {
	p.commits.Store(0)
	p.beginPass()
}

// isLogsTurn reports whether a sync of chunks should still wait for the log.
func (p *pace) isLogsTurn() bool {
	return p.isSlow() && p.commits.Load() < yieldCommits && p.idleSince.Load() > int64(time.Since(p.began)-yieldIdle)
}
