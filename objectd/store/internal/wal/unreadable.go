package wal

import (
	"errors"
	"slices"

	"catena/objectd/store/internal/format"
	"catena/objectd/vfs"
)

// readSkippingErrors is like ReadBlocks, but returns zeros for the blocks that the disk cannot read. It never tries these
// again, so that all passes over the segment see the same content. off must be aligned.
func (g *logSegment) readSkippingErrors(off, n int64) ([]byte, error) {
	return g.readInto(make([]byte, max(min(n, g.Length()-off), 0)), off)
}

// readInto is readSkippingErrors with the caller's buffer.
func (g *logSegment) readInto(b []byte, off int64) ([]byte, error) {
	n := min(int64(len(b)), g.Length()-off)
	if n <= 0 {
		return nil, nil
	}
	b = b[:n]
	if !g.hasUnreadable(off, off+n) {
		if _, err := g.ReadAt(b, off); !errors.Is(err, vfs.ErrIO) {
			return b, err
		}
	}
	for block := range slices.Chunk(b, format.Block) {
		if err := g.readBlock(block, off); err != nil {
			return nil, err
		}
		off += format.Block
	}
	return b, nil
}

func (g *logSegment) readBlock(block []byte, off int64) error {
	if slices.Contains(g.unreadable, off) {
		clear(block)
		return nil
	}
	if _, err := g.ReadAt(block, off); !errors.Is(err, vfs.ErrIO) {
		return err
	}
	clear(block)
	g.unreadable = append(g.unreadable, off)
	return nil
}

// hasUnreadable reports whether readSkippingErrors skipped a block in [from, to).
func (g *logSegment) hasUnreadable(from, to int64) bool {
	return slices.ContainsFunc(g.unreadable, func(off int64) bool { return from <= off && off < to })
}
