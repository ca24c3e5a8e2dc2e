package cluster

import (
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/stage"
)

// The first piece of a reader is short, so that a client that leaves early causes little work. While reads are quick, later pieces have
// Config.ReadPiece bytes, and one is read ahead. They then stay in the CPU's cache. While reads wait for disks, pieces grow up to a chunk,
// so that each seek brings many bytes, and several are read at once, so that all disks work.
//
// All these pieces are charged to Config.ReadBudget. If a client is slower than fastRate, or the budget is exhausted, the reader
// uses small pieces and reads nothing ahead. So a client that stops reading holds little memory.

const (
	// smallPiece is the size of the pieces for slow clients. It is also the size of the blocks
	// that stores verify.
	smallPiece = 64 << 10
	// firstPiece is the maximum size of the first piece. It exceeds what the kernel accepts for a
	// client that does not read, which is up to 290 KiB. So the second piece is read only for a
	// client that reads. A smaller first piece would save nothing, and cost more reads.
	firstPiece = 320 << 10
	// fastRate is the rate in bytes per second above which a client gets large pieces, and sends
	// large frames.
	fastRate = 1 << 20

	// A read is quick if it takes less than quickSeek, plus the time for its bytes at quickRate. No hard disk achieves that.
	quickSeek = 4 * time.Millisecond
	quickRate = 500 << 20
	// readsCovered is the number of slow reads for whose time the window feeds the client.
	readsCovered = 8
	// maxWindow and maxPiecesAhead limit what one reader reads ahead.
	maxWindow      = 4 * chain.MaxChunk
	maxPiecesAhead = 8
	// maxLinkDelay is the time for which a window may occupy a link. More would make reads late.
	maxLinkDelay = 500 * time.Millisecond
)

// LocalDisks is a Chunks that knows the disks of this process. Its methods must not block.
type LocalDisks interface {
	// IsLocal reports whether reads of an extent are expected to cross no link.
	IsLocal(e tablet.Extent) bool
	// HasSlowDisk reports whether reads wait for a slow disk. The time of a piece is no proof, because busy processors prolong it too.
	HasSlowDisk() bool
}

// isSlow reports whether the caller consumed its last portion at less than fastRate.
func (r *reader) isSlow() bool { return r.perMiB > (1<<20)*time.Second/fastRate }

// window returns how many bytes should be read or in progress beyond the caller's piece. It is Config.ReadPiece times a power of two,
// so that few sizes of buffers are in use. A piece may be as large as the window if mayGrow is set.
func (r *reader) window() (window int64, mayGrow bool) {
	cfg, took := &r.o.req.c.cfg, r.last.took
	window = int64(cfg.ReadPiece)
	if r.taken == 0 || took < quickSeek+time.Duration(r.last.size)*time.Second/quickRate {
		return window, false
	}
	disks, ok := r.o.req.c.chunks.(LocalDisks)
	e, _ := r.content.extent()
	isLocal := ok && disks.IsLocal(e)
	if isLocal && !disks.HasSlowDisk() {
		return window, false
	}
	wanted := int64(readsCovered*took/max(r.perMiB, 1)) << 20
	if !isLocal {
		wanted = min(wanted, r.last.size*int64(maxLinkDelay)/int64(took))
	}
	for 2*window <= min(wanted, maxWindow/2+r.taken, maxWindow, cfg.ReadBudget/4) {
		window, mayGrow = 2*window, isLocal
	}
	return window, mayGrow
}

// readAhead starts pieces in the background until the window is full.
func (r *reader) readAhead() {
	least := int64(r.o.req.c.cfg.ReadPiece)
	if r.isSlow() || r.content.pos == r.end {
		return
	}
	window, _ := r.window()
	if window == least && r.taken < least {
		return
	}
	for r.content.pos < r.end && r.content.pos+least <= r.pos+window && len(r.ahead) < maxPiecesAhead && !r.content.hasFailed {
		p := r.plan(true)
		if p == nil {
			return
		}
		p.done = make(chan struct{})
		r.ahead = append(r.ahead, p)
		go func() {
			defer close(p.done)
			r.fetch(stage.Detach(r.ctx), p)
		}()
	}
}

// plan returns the piece that follows those in progress, and charges it. It returns nil if a piece to read ahead does not fit the budget.
func (r *reader) plan(isAhead bool) *piece {
	part, skip, err := r.content.part(r.ctx)
	if err != nil {
		r.content.hasFailed = true
		return &piece{err: err}
	}
	p := r.choose(min(r.end-r.content.pos, part.Part.Size-skip), isAhead)
	if p != nil {
		r.content.advance(p.size)
	}
	return p
}

// choose is like plan, within the next left bytes of the current part. It returns the largest piece that is worthwhile and fits.
func (r *reader) choose(left int64, isAhead bool) *piece {
	c, whole := r.o.req.c, r.content.nextWhole(left)
	usual := int64(c.cfg.ReadPiece)
	if !r.isSlow() {
		if p := r.largePiece(left, whole); p != nil && c.reads.chargeLarge(p.charged, isAhead) {
			return p
		} else if p != nil && isAhead {
			return nil // a shorter piece would cost a seek, and the current one makes room when it ends
		}
		p := whole.piece()
		if whole.size == 0 || whole.size > usual {
			if r.taken == 0 {
				usual = min(usual, firstPiece)
			}
			p = r.cut(min(left, usual))
		}
		if c.reads.take(p.charged) {
			return p
		}
	}
	if isAhead {
		return nil
	}
	small := min(left, usual, smallPiece)
	p := whole.piece()
	if whole.size == 0 || whole.size > small {
		p = r.cut(small)
	}
	p.charged = 0
	return p
}

// largePiece returns a piece above Config.ReadPiece, or nil if none is worthwhile. Links carry such pieces only as whole chunks, which
// the WholeReader paces.
func (r *reader) largePiece(left int64, whole wholeChunk) *piece {
	usual := int64(r.o.req.c.cfg.ReadPiece)
	if r.taken == 0 || left <= usual && whole.size <= usual {
		return nil
	}
	window, mayGrow := r.window()
	if whole.size > usual && (mayGrow && whole.span(left) <= window || whole.reader.PrefersWhole(whole.extent)) {
		return whole.piece()
	}
	if !mayGrow || whole.size > 0 && whole.size <= usual {
		return nil
	}
	if p := r.cut(min(left, window, chain.MaxChunk)); p.size > usual {
		return p
	}
	return nil
}

// cut returns the next piece of at most n bytes.
func (r *reader) cut(n int64) *piece {
	p := &piece{source: r.content.open()}
	p.size = p.source.span(n)
	p.charged = p.size
	if r.o.req.keys != nil { // the read may hold the ciphertext beside the plaintext
		p.charged *= 2
	}
	return p
}

// readBudget divides Config.ReadBudget among the open readers of chunks.
type readBudget struct {
	budget
	// total and piece are Config.ReadBudget and Config.ReadPiece.
	total, piece int64
	readers      atomic.Int64
}

// chargeLarge charges a piece above Config.ReadPiece to the budget, and reports whether there was room. It leaves a usual piece for
// each open reader, so that large ones do not force others to small ones. Reading ahead also leaves half of the budget.
func (b *readBudget) chargeLarge(size int64, isAhead bool) bool {
	reserve := b.readers.Load() * b.piece
	if isAhead {
		reserve = max(reserve, b.total/2)
	}
	return b.takeAbove(size, reserve)
}
