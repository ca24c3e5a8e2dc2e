package wal

import (
	"slices"
	"sync"

	"catena/objectd/store/internal/segment"
)

// logSegment is a record segment. The fields from end on are written by its current owner:
// Open, Replay and Finish, or the writer for the active segment.
type logSegment struct {
	*segment.File
	// useNum is a copy of UseNum that stays when the segment is freed.
	useNum uint64

	mu sync.Mutex // guards first and last, which the recycler reads
	// first and last are the record numbers in the segment. first is 0 if it is empty.
	first, last uint64

	// end is the offset of the next batch. index holds the offsets of some batches.
	end   int64
	index []indexEntry
	// zeroed is the offset up to which zeroAhead has written the file.
	zeroed int64
	// marked is set if the replay found the end mark.
	marked bool
	// afterMark is set if Open found that flag in the first batch.
	afterMark bool
	// unreadable lists the offsets of the blocks that the disk could not read.
	unreadable []int64
}

type indexEntry struct {
	off   int64
	first uint64
}

func newLogSegment(f *segment.File) *logSegment {
	return &logSegment{File: f, useNum: f.UseNum, end: segment.HeaderBytes}
}

func (g *logSegment) records() (first, last uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.first, g.last
}

func (g *logSegment) endsBefore(no uint64) bool {
	_, last := g.records()
	return last != 0 && last < no
}

// list returns the segments of the log, oldest first. The caller must not change the slice.
func (l *Log) list() []*logSegment {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clip(l.segs)
}

// noteBatch updates the record numbers and the index of a segment after a batch.
func (g *logSegment) noteBatch(h BatchHeader, off, size int64) {
	if h.Mark || h.Count == 0 {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.first == 0 {
		g.first = h.First
	}
	g.last = h.First + uint64(h.Count) - 1
	if n := len(g.index); n == 0 || off-g.index[n-1].off >= size/indexEntries {
		g.index = append(g.index, indexEntry{off: off, first: h.First})
	}
}
