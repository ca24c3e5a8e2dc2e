package store

import (
	"errors"
	"io"
	"log/slog"

	"catena/chain"
	"catena/objectd/store/internal/damage"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/wal"
	"catena/objectd/vfs"
)

// segmentReader reads chunks and payloads from the segments. It verifies all bytes before it returns them, and records the
// damage that it finds, unless a method says otherwise. It is safe for concurrent use.
//
// A method that gets a chunk or a place needs a pin from before its row was read. Otherwise a reused segment could pass for damage.
type segmentReader struct {
	segs     *segment.Dir
	rows     *rowDB
	replicas *replicaTable
	pins     *pins
	status   *status
	damage   *damage.Tracker
	logger   *slog.Logger
	computed computedSums
}

// readFunc is vfs.File.ReadAt or vfs.File.ReadDirect.
type readFunc func(vfs.File, []byte, int64) (int, error)

// sealedChunk looks up a chunk for an operation. It returns ErrGone if there is none.
func (sr *segmentReader) sealedChunk(op string, k Key, id chain.ChunkID) (*sealedChunk, error) {
	if _, err := sr.replicas.find(op, k, chain.KindData); err != nil {
		return nil, err
	}
	c, err := sr.rows.chunkAt(chunkRowKey(k, id))
	if err != nil {
		return nil, sr.status.readError(op, k, err)
	}
	if c == nil {
		return nil, &Error{Kind: ErrGone, Op: op, Key: k, Chunk: id}
	}
	return c, nil
}

// readByID implements Store.ReadChunk. If a repair replaces the chunk during the read, it reads the new copy.
func (sr *segmentReader) readByID(k Key, id chain.ChunkID, p []byte, off uint32, read readFunc) error {
	defer sr.pins.unpin(sr.pins.pin())
	c, err := sr.sealedChunk("read chunk", k, id)
	if err != nil {
		return err
	}
	if uint64(off)+uint64(len(p)) > uint64(c.header.Size) {
		return &Error{Kind: ErrInvalid, Op: "read chunk", Key: k, Chunk: id, Detail: "range is outside the chunk"}
	}
	err = sr.readChunk(k, c, p, off, read)
	if errors.Is(err, ErrDamaged) && sr.rows.isReplaced(k, c) {
		return sr.readByID(k, id, p, off, read)
	}
	return err
}

// readChunk reads and verifies the blocks that contain a range, and copies the range to p. It reads
// whole blocks directly into p.
func (sr *segmentReader) readChunk(k Key, c *sealedChunk, p []byte, off uint32, read readFunc) error {
	if len(p) == 0 {
		return nil
	}
	begin, end := c.offset+off, c.offset+off+uint32(len(p))
	from, to := begin/format.SumBlock*format.SumBlock, min((end+format.SumBlock-1)/format.SumBlock*format.SumBlock, c.extent.N)
	if from == begin && to == end {
		return sr.readBlocks(k, c, p, from, read)
	}
	b := make([]byte, to-from)
	if err := sr.readBlocks(k, c, b, from, read); err != nil {
		return err
	}
	copy(p, b[begin-from:])
	return nil
}

// readBlocks reads and verifies the blocks of an extent that begin at from.
func (sr *segmentReader) readBlocks(k Key, c *sealedChunk, b []byte, from uint32, read readFunc) error {
	damaged := func(why string, err error) error {
		if failed := sr.status.Err(); failed != nil {
			return failed // the data itself may be intact
		}
		err = &Error{Kind: ErrDamaged, Op: "read chunk", Key: k, Chunk: c.header.ID, Detail: segment.Name(c.extent.FileNum) + ": " + why, Err: err}
		if sr.rows.isReplaced(k, c) || sr.damage.Chunks.Note(k, c.header.ID, why) {
			return err // an existing mark may be that of a newer copy
		}
		if !sr.damage.Chunks.WasCounted(k, c.header.ID) {
			sr.damage.Reads.Add()
		}
		sr.logger.Error("chunk damaged", slog.String("object", c.header.Key),
			slog.String("bucket_id", c.header.Bucket.String()), slog.Any("err", err))
		if sr.rows.isReplaced(k, c) {
			sr.damage.Chunks.Forget(k, c.header.ID)
		}
		return err
	}
	g := sr.segs.Get(c.extent.FileNum, c.extent.UseNum)
	if g == nil {
		return damaged("segment is missing", nil)
	}
	n, err := read(g, b, c.extent.Off+int64(from))
	if err != nil && err != io.EOF {
		return damaged("read failed", err)
	}
	clear(b[n:]) // a reused buffer may still have the bytes that a truncated file lacks
	if c.badBlock(b, from) >= 0 {
		return damaged("bad checksum", nil)
	}
	return nil
}

// readChunkFromDisk verifies a chunk, and records damage as any read does. The caller holds a pin.
func (sr *segmentReader) readChunkFromDisk(k Key, c *sealedChunk) error {
	r := c.blocks()
	b := make([]byte, min(verifyPiece, r.to-r.from))
	for from := r.from; from < r.to; from += verifyPiece {
		if err := sr.readBlocks(k, c, b[:min(verifyPiece, r.to-from)], from, vfs.File.ReadDirect); err != nil {
			return err
		}
	}
	return nil
}

// errChecksum means that a payload could be read, but does not match its checksum.
var errChecksum = errors.New("bad checksum")

// payload returns the payload of a row with this head and value. If only the payload is damaged, it
// returns the bytes as read and their crcDiff together with the error, and otherwise no bytes.
func (sr *segmentReader) payload(k Key, row []byte, h rowHead, v []byte) (b []byte, crcDiff uint32, err error) {
	switch h.tag {
	case tagPayload:
		return v, 0, nil
	case tagPlace:
		p, err := parsePlace(v, h.useNum)
		if err != nil {
			return nil, 0, err
		}
		return sr.readPlace(k, row, p)
	}
	return nil, 0, &Error{Kind: ErrInvalid, Op: "read payload", Key: k, Detail: "row has no payload"}
}

// readPlace reads and verifies the payload of a row in a record segment. See payload for its results.
func (sr *segmentReader) readPlace(k Key, row []byte, p wal.Place) (b []byte, crcDiff uint32, err error) {
	b = make([]byte, p.N)
	damaged := func(err error) ([]byte, uint32, error) {
		if failed := sr.status.Err(); failed != nil {
			return nil, 0, failed // the data itself may be intact
		}
		if sr.damage.Reads.IsNew(p) && !sr.rows.wasCopiedDamaged(k, row) {
			sr.damage.Reads.Add()
		}
		return b, p.CRCDiff(b), &Error{Kind: ErrDamaged, Op: "read payload", Key: k, Detail: describeRow(row) + ": " + segment.Name(p.FileNum), Err: err}
	}
	g := sr.segs.Get(p.FileNum, p.UseNum)
	if g == nil {
		return damaged(errors.New("segment is missing or was reused"))
	}
	if _, err := g.ReadAt(b, p.Off); err != nil && err != io.EOF {
		return damaged(err)
	}
	if p.CRCDiff(b) != 0 {
		return damaged(errChecksum)
	}
	return b, 0, nil
}

// readPayloadFromDisk verifies a payload, and records damage as any read does. If it is damaged on the disk but intact in
// the page cache, cached is the intact copy.
func (sr *segmentReader) readPayloadFromDisk(k Key, row []byte, p wal.Place) (cached []byte, damage error) {
	if sr.isPayloadIntact(p) {
		return nil, nil
	}
	cached, _, err := sr.readPlace(k, row, p)
	if err != nil {
		return nil, err
	}
	sr.damage.Reads.Add()
	return cached, &Error{Kind: ErrDamaged, Op: "verify payload", Key: k, Detail: describeRow(row)}
}

func (sr *segmentReader) isPayloadIntact(p wal.Place) bool {
	g := sr.segs.Get(p.FileNum, p.UseNum)
	if g == nil {
		return false
	}
	b := make([]byte, p.N)
	n, _ := g.ReadDirect(b, p.Off) // short after an error
	return n == len(b) && p.CRCDiff(b) == 0
}
