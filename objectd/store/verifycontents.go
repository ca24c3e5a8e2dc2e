package store

import (
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/space"
	"catena/objectd/store/internal/wal"
	"catena/objectd/vfs"
)

// This file has the phase of Verify that follows the rows to their chunks and payloads.

const (
	// verifyPiece is the size of one read of a chunk, and so the most that a client's read waits behind.
	verifyPiece = 16 * format.SumBlock
	// maxIntact bounds Cursor.intact. Beyond it, clones are read again.
	maxIntact = 1 << 16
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
	extent   space.Extent
	from, to uint32
}

func (c *sealedChunk) blocks() blockRange {
	end := c.offset + c.header.Size
	return blockRange{c.extent, c.offset / format.SumBlock * format.SumBlock, min((end+format.SumBlock-1)/format.SumBlock*format.SumBlock, c.extent.N)}
}

func (v *verifier) verifyContents() (more bool, err error) {
	defer v.s.pins.unpin(v.s.pins.pin())
	it, err := v.s.rows.NewIter(&pebble.IterOptions{LowerBound: []byte{keyReplica}, UpperBound: []byte{keyReplica + 1}})
	if err != nil {
		return false, err
	}
	for more = it.SeekGE(v.Cursor.Key); more && err == nil && v.Bytes < verifyBytes && v.reads < verifyReads; more = it.NextPrefix() {
		v.Bytes += int64(len(it.Key()) + len(it.Value()))
		switch k, sub, row, _ := v.s.replicas.parseOwnedKey(it.Key()); sub {
		case subChunks:
			err = v.verifyChunk(k, it.Value())
		case subRows:
			err = v.verifyPayload(k, row, it.Value())
		}
	}
	if more {
		v.Cursor.Key = slices.Clone(it.Key())
	}
	return more, errors.Join(err, it.Error(), it.Close())
}

// verifyChunk verifies the chunk in a row. Damaged blocks are read for each clone, because each needs its own repair.
func (v *verifier) verifyChunk(k Key, value []byte) error {
	c, _, _, err := parseChunkRow(value)
	if err != nil || !v.isNeeded(k) || v.Cursor.intact[c.blocks()] {
		return err
	}
	v.reads++
	v.Bytes += int64(c.header.Size)
	if v.s.readChunkFromDisk(k, c) == nil && v.s.space.Refs(c.extent) > 1 {
		if v.Cursor.intact == nil || len(v.Cursor.intact) == maxIntact {
			v.Cursor.intact = map[blockRange]bool{}
		}
		v.Cursor.intact[c.blocks()] = true
	}
	return nil
}

// readChunkFromDisk verifies a chunk, and records damage as any read does. The caller holds a pin.
func (s *Store) readChunkFromDisk(k Key, c *sealedChunk) error {
	r := c.blocks()
	b := make([]byte, min(verifyPiece, r.to-r.from))
	for from := r.from; from < r.to; from += verifyPiece {
		if err := s.readBlocks(k, c, b[:min(verifyPiece, r.to-from)], from, vfs.File.ReadDirect); err != nil {
			return err
		}
	}
	return nil
}

func (v *verifier) verifyPayload(k Key, row, value []byte) error {
	p, ok, err := parseRowPlace(value)
	if err != nil || !ok || !v.isNeeded(k) {
		return err
	}
	v.reads++
	v.Bytes += int64(p.N)
	if cached, damage := v.s.readPayloadFromDisk(k, row, p); damage != nil {
		v.DamagedPayloads = append(v.DamagedPayloads, DamagedPayload{Key: k, Row: slices.Clone(row), Cached: cached, Err: damage})
	}
	return nil
}

// parseRowPlace returns the location of a row's payload. ok is false if the row has none in a segment.
func parseRowPlace(value []byte) (p wal.Place, ok bool, err error) {
	h, rest, err := parseRowHead(value)
	if err != nil || h.tag != tagPlace {
		return p, false, err
	}
	p, err = parsePlace(rest, h.inc)
	return p, err == nil, err
}

// readPayloadFromDisk verifies a payload, and records damage as any read does. If it is damaged on the disk but intact in
// the page cache, cached is the intact copy.
func (s *Store) readPayloadFromDisk(k Key, row []byte, p wal.Place) (cached []byte, damage error) {
	if s.isPayloadIntact(p) {
		return nil, nil
	}
	cached, _, err := s.readPlace(k, row, p)
	if err != nil {
		return nil, err
	}
	s.damagedReads.Add()
	return cached, &Error{Kind: ErrDamaged, Op: "verify payload", Key: k, Detail: describeRow(row)}
}

func (s *Store) isPayloadIntact(p wal.Place) bool {
	g := s.segs.Get(p.Slot, p.Inc)
	if g == nil {
		return false
	}
	b := make([]byte, p.N)
	n, _ := g.ReadDirect(b, p.Off) // short after an error
	return n == len(b) && p.Flaw(b) == 0
}
