package store

import (
	"errors"
	"io"

	"catena/objectd/store/internal/segment"
)

// ReadVerified returns the verified bytes of a chunk, from the disk, or those of a payload, which may come from the page cache.
// It looks at the row only if that fails, because the bytes may have moved. It returns ErrGone if the row has no such bytes any more.
//
// It records no damage, so it starts no repair.
func (s *Store) ReadVerified(l Located) ([]byte, error) {
	defer s.pins.unpin(s.pins.pin())
	if b, ok := s.segReader.readIntact(l); ok {
		return b, nil
	}
	now, exists, err := s.locator.locateAgain(&l)
	if err = errors.Join(s.status.usable(), err); err != nil {
		return nil, s.status.readError("read", l.Key, err)
	}
	if !exists {
		return nil, &Error{Kind: ErrGone, Op: "read", Key: l.Key, Chunk: l.Header.ID}
	}
	if b, ok := s.segReader.readIntact(now); ok {
		return b, nil
	}
	return nil, &Error{Kind: ErrDamaged, Op: "read", Key: l.Key, Chunk: l.Header.ID}
}

// readIntact reads the bytes at the position of l, and reports whether they match its checksums.
func (sr *segmentReader) readIntact(l Located) ([]byte, bool) {
	fileNum, read := l.place.FileNum, (*segment.File).ReadAt
	if l.chunk != nil {
		fileNum, read = l.chunk.extent.FileNum, (*segment.File).ReadDirect
	}
	g, b := sr.segs.Get(fileNum, l.Segment), make([]byte, l.Size)
	if g == nil {
		return nil, false
	}
	if _, err := read(g, b, l.Offset); err != nil && err != io.EOF {
		return nil, false
	}
	if l.chunk == nil {
		return b, l.place.CRCDiff(b) == 0
	}
	from := l.chunk.blocks().from
	return b[l.chunk.offset-from:][:l.Header.Size], l.chunk.badBlock(b, from) < 0
}
