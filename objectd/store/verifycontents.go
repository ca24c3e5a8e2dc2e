package store

import (
	"io"
	"math"
	"slices"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/wal"
)

// This file has the phase of Verify that follows the rows to their chunks and payloads, in the order of the disk.
//
// The payloads are in the log, so the phase also verifies the batches that it passes. It leaves them to the next phase from the
// first one that seems damaged, because the repair of the log must not begin before that of the payloads.

const (
	// verifyPiece is the size of one read, and so the most that a client's read waits behind.
	verifyPiece = 32 * format.SumBlock
	// verifyRows limits the rows of a step that need no read, such as those of clones.
	verifyRows = 1 << 14
)

// DamagedPayload is a row whose payload is damaged on the disk.
type DamagedPayload struct {
	Key Key
	Row []byte
	// Cached is the intact payload if the page cache still had it, and otherwise nil.
	Cached []byte
	Err    error
}

// blockRange is the part of an extent with the blocks of a chunk.
type blockRange struct {
	from, to uint32
}

func (c *sealedChunk) blocks() blockRange {
	end := c.offset + c.header.Size
	return blockRange{c.offset / format.SumBlock * format.SumBlock, min((end+format.SumBlock-1)/format.SumBlock*format.SumBlock, c.extent.N)}
}

// contentWalk is what this phase keeps in memory between steps. Without it, a step sorts the rows again.
type contentWalk struct {
	// order is nil once the walk is closed.
	order        *DiskOrder
	bulkVerifier bulkVerifier
	// steps is the Cursor.steps that the walk belongs to.
	steps int
	// next is the next chunk or payload, or nil if it is still in order. After the last one, it is the end of the log.
	next           *Located
	isAtEnd        bool
	hasLogProblems bool
}

func (v *verifier) verifyContents() (more bool, err error) {
	c := &v.Cursor
	if c.walk == nil || c.walk.order == nil || c.walk.steps != c.steps {
		c.Close()
		after := appendPosition(nil, c.Next, c.Offset)
		c.walk = &contentWalk{order: v.s.locator.allInDiskOrder(v.s.SortConfig(), after, c.Pace), bulkVerifier: bulkVerifier{segs: v.s.segs}}
	}
	c.steps++
	c.walk.steps = c.steps
	more = true
	for n := 0; more && err == nil && n < verifyRows && v.Bytes < verifyBytes && v.reads < verifyReads; n++ {
		more, err = v.verifyNext(c.walk)
	}
	if !more || err != nil {
		c.Close()
	}
	return more, err
}

// verifyNext verifies the next chunk or payload, or else the batches before it.
func (v *verifier) verifyNext(w *contentWalk) (more bool, err error) {
	if w.next == nil {
		l, err := w.order.Next()
		if w.isAtEnd = err == io.EOF; w.isAtEnd {
			l = Located{Segment: v.s.segs.Newest(), Offset: math.MaxInt64}
		} else if err != nil {
			return false, err
		}
		w.next = &l
	}
	l := w.next
	if !w.hasLogProblems && v.verifyLogBefore(w, l) {
		return true, nil
	}
	if w.isAtEnd {
		return false, nil
	}
	w.next, v.Cursor.Next, v.Cursor.Offset = nil, l.Segment, l.Offset
	if !v.isNeeded(l.Key) {
		return true, nil
	}
	before := w.bulkVerifier.chunkBytes
	isIntact := w.bulkVerifier.verify(l)
	v.Bytes += w.bulkVerifier.chunkBytes - before
	if l.chunk == nil && w.hasLogProblems {
		v.Bytes += int64(l.Size)
	}
	if isIntact {
		return true, nil
	}
	return true, v.verifySuspect(l)
}

// verifyLogBefore verifies the next batches, and reports whether any are left that begin before l.
func (v *verifier) verifyLogBefore(w *contentWalk, l *Located) bool {
	c := &v.Cursor
	if c.LogNext > l.Segment || c.LogNext == l.Segment && c.LogOffset > l.Offset {
		return false
	}
	views := v.s.segs.Views(c.LogNext, l.Segment, 1, segment.Record)
	if len(views) == 0 {
		return false
	}
	g := w.bulkVerifier.through(views[0])
	next, offset, damage := v.verifyBatches(g, c.LogNext, c.LogOffset, verifyPiece)
	if w.hasLogProblems = damage != nil && v.s.segs.IsCurrent(g); !w.hasLogProblems {
		c.LogNext, c.LogOffset = next, offset
	}
	return true
}

// verifySuspect reads what the bulkVerifier has not found intact, as its row is now, and records damage. Each clone comes here, because
// each needs its own repair.
func (v *verifier) verifySuspect(was *Located) error {
	s := v.s
	defer s.pins.unpin(s.pins.pin())
	v.reads++
	l, exists, err := s.locator.locateAgain(was)
	switch {
	case err != nil || !exists:
		return err
	case l.chunk != nil:
		_ = s.segReader.readChunkFromDisk(l.Key, l.chunk) // Damaged lists it
	case l.place == was.place || s.rows.wasCopiedDamaged(l.Key, l.Row): // compaction has verified what else it has moved
		if cached, damage := s.segReader.readPayloadFromDisk(l.Key, l.Row, l.place); damage != nil {
			v.DamagedPayloads = append(v.DamagedPayloads, DamagedPayload{Key: l.Key, Row: slices.Clone(l.Row), Cached: cached, Err: damage})
		}
	}
	return nil
}

// parseRowPlace returns the location of a row's payload. ok is false if the row has none in a segment.
func parseRowPlace(value []byte) (p wal.Place, ok bool, err error) {
	h, rest, err := parseRowHead(value)
	if err != nil || h.tag != tagPlace {
		return p, false, err
	}
	p, err = parsePlace(rest, h.useNum)
	return p, err == nil, err
}
