package wal

import (
	"time"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
)

// Open prepares an existing log for Replay, or starts an empty one. It makes everything durable
// that Replay will read.
func Open(cfg Config) (*Log, error) {
	l := &Log{cfg: cfg, bulk: newQueue(), ready: newQueue(), pace: pace{began: time.Now()}}
	l.supply.freed, l.supply.urgent = make(chan struct{}, 1), make(chan Item)
	l.supply.spare = lastSegment
	holds := cfg.Segments.DiskHolds()
	if holds >= largeDisk {
		l.supply.spare = ballast
	}
	l.supply.onSmallDisk = holds > 0 && holds < smallDisk
	l.supply.reserved.Store(int64(l.supply.spare))
	for _, f := range cfg.Segments.ByKind(segment.Record) {
		l.segs = append(l.segs, newLogSegment(f))
	}
	if err := l.numberSegments(); err != nil {
		return nil, err
	}
	if cfg.ReadOnly {
		return l, nil
	}
	return l, l.rewriteTail()
}

// numberSegments sets the first record number of each segment from its first batch, and the
// last one from the next segment. It ignores invalid batches; the replay checks them.
func (l *Log) numberSegments() error {
	prev := 0
	for i, g := range l.segs {
		if err := g.readFirst(); err != nil {
			return err
		}
		if g.first == 0 {
			continue
		}
		for ; prev < i; prev++ { // also those without a valid first batch, so that they can be freed
			l.segs[prev].last = g.first - 1
		}
	}
	return nil
}

// readFirst examines the first batch of a segment, unless the catalog describes it.
func (g *logSegment) readFirst() error {
	if g.first = g.First(); g.first != 0 {
		g.afterMark = true // others are not listed
		return nil
	}
	b, err := g.readSkippingErrors(segment.HeaderBytes, format.Block)
	if err != nil {
		return err
	}
	h, ok, err := ReadBatchHeader(b, g.UseNum, segment.HeaderBytes)
	if g.marked = ok && h.Mark; ok && !h.Mark && h.Count > 0 {
		g.first, g.afterMark = h.First, h.AfterMark
	}
	return err
}

// First returns the number of the oldest record in the log, or 1 if the log is empty.
// It skips empty segments with an end mark. An empty segment without one ends the log.
func (l *Log) First() uint64 {
	for _, g := range l.list() {
		if first, _ := g.records(); first != 0 || !g.marked {
			return max(first, 1)
		}
	}
	return 1
}
