package store

import (
	"log/slog"
	"slices"

	"catena/chain"
	"catena/objectd/store/internal/wal"
)

// CopyInfo describes a chunk or a row without known damage.
type CopyInfo struct {
	// Origin is the number of the record that first wrote it to this store: see Cursor.Position.
	Origin uint64
	// Verified is set if the call has read it from the disk.
	Verified bool
}

// CheckChunk returns ErrGone for a missing chunk, and ErrDamaged for one with known damage. If verify is set, it reads the
// chunk from the disk to find out.
func (s *Store) CheckChunk(k Key, id chain.ChunkID, verify bool) (info CopyInfo, err error) {
	const op = "check chunk"
	if _, err := s.replicas.find(op, k, chain.KindData); err != nil {
		return info, err
	}
	defer s.pins.unpin(s.pins.pin())
	var c *sealedChunk
	_, err = s.rows.row(chunkRowKey(k, id), func(v []byte) (err error) { c, _, info.Origin, err = parseChunkRow(v); return err })
	switch {
	case err != nil:
		return info, s.status.readError(op, k, err)
	case c == nil:
		return info, &Error{Kind: ErrGone, Op: op, Key: k, Chunk: id}
	case verify:
		info.Verified = true
		return info, s.segReader.readChunkFromDisk(k, c)
	case s.IsDamaged(k, id):
		return info, &Error{Kind: ErrDamaged, Op: op, Key: k, Chunk: id}
	}
	return info, nil
}

// CheckRow is like CheckChunk for a row. It always reads the payload, but only verify bypasses the page cache. It cannot
// verify what is stored in Pebble. If only the page cache has an intact payload, CheckRow rewrites it in the background, because
// the caller's repair would not see the damage.
func (s *Store) CheckRow(k Key, row []byte, verify bool) (CopyInfo, error) {
	const op = "check row"
	r, err := s.Reader(k)
	if err != nil {
		return CopyInfo{}, err
	}
	defer r.Close()
	h, v, ok, err := r.getRow(row)
	if err == nil && !ok {
		err = &Error{Kind: ErrGone, Op: op, Key: k, Detail: describeRow(row)}
	}
	if err != nil || h.tag != tagPlace {
		return CopyInfo{Origin: h.origin}, err
	}
	p, err := parsePlace(v, h.useNum)
	if err != nil {
		return CopyInfo{}, err
	}
	if verify {
		return CopyInfo{Origin: h.origin, Verified: true}, s.verifyAndRepairPayload(k, row, p)
	}
	_, _, err = s.segReader.readPlace(k, row, p)
	return CopyInfo{Origin: h.origin}, err
}

// verifyAndRepairPayload returns the damage of a payload on the disk, and starts a repair from the page cache if that is intact.
func (s *Store) verifyAndRepairPayload(k Key, row []byte, p wal.Place) error {
	cached, damage := s.segReader.readPayloadFromDisk(k, row, p)
	if cached != nil {
		s.RepairPayload(k, slices.Clone(row), cached, func(err error) {
			if err != nil {
				s.cfg.Logger.Error("failed to repair payload", slog.String("replica", k.String()), slog.Any("err", err))
			}
		})
	}
	return damage
}
