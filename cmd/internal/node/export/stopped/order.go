package stopped

import (
	"context"
	"encoding/binary"
	"errors"
	"math"

	"catena/chain"
	"catena/chain/codec"
	"catena/chain/tablet"
	"catena/objectd/disksort"
)

// Versions are listed in the order of their keys, the rows of chunks lie in the order of their ids, and the bytes in the order of
// writing. Rows that fit no cache cost a seek each unless they are read in their own order. So three sorts follow each other:
//
//  1. Each wantedChunk, by chain and id. In this order they are looked up.
//  2. The results and the bookmarks, by version. These records have the number of the version, the index of the chunk or
//     bookmarkIndex, a position, and some fields of a bookmark. The fields of a version are concatenated.
//  3. The whole bookmarks, by position. These records have the position, the number of the version, and the fields.
//
// The position is that of the first chunk or the body, in the first directory that has some of it. The others were filled at the
// same time, so they have nearly the same order.

const (
	// maxCarriedChunks bounds the size of a record. Later chunks belong to large objects, for which a lookup costs little.
	maxCarriedChunks = 64
	// bookmarkIndex follows the indexes of all chunks.
	bookmarkIndex = math.MaxUint8
	numberBytes   = 8
)

// ErrNoScratch means that a sort has lost its records. It cannot ask for them again, because a listing may have side effects.
var ErrNoScratch = errors.New("the folder has no room for the list of objects, or cannot be written")

// wantedChunk is a record of the first sort. Its fields are stored in this order, big-endian.
type wantedChunk struct {
	Chain   chain.ChainID
	ID      chain.ChunkID
	Code    chain.Code
	Version uint64
	Index   uint8
}

// Postpone adds a version to a sort, with a note for its visit. It returns false if the rows of the version cannot be read.
type Postpone func(v *Version, note []byte) bool

// diskOrder is the state of InDiskOrder.
type diskOrder struct {
	set *Set
	// byChunk, byVersion and byPosition add a record to the three sorts.
	byChunk, byVersion, byPosition func(record []byte)
	// versions counts the postponed versions, and spans has their spans.
	versions uint64
	spans    []*span
	// joined is the record for byPosition of which byVersion has returned the beginning.
	joined []byte
}

// InDiskOrder calls list once, and then visits the versions that it has postponed, in the order of the disks. Describe and Copy
// need no lookup for these, unless something is damaged or missing.
func (s *Set) InDiskOrder(ctx context.Context, cfg disksort.Config, list func(Postpone) error, visit func(v *Version, note []byte) error) error {
	o := &diskOrder{set: s}
	sort := func(add *func([]byte), fill func() error, next func(record []byte) error) error {
		scan := func(to func([]byte)) error {
			if *add != nil {
				return ErrNoScratch
			}
			*add = to
			return fill()
		}
		return disksort.Each(cfg, scan, func(record []byte) error {
			if err := ctx.Err(); err != nil {
				return err
			}
			return next(record)
		})
	}
	listAll := func() error { return list(o.postpone) }
	locateAll := func() error { return sort(&o.byChunk, listAll, o.locate) }
	joinAll := func() error { return sort(&o.byVersion, locateAll, o.join) }
	return sort(&o.byPosition, joinAll, func(record []byte) error {
		v, note, err := reopen(record[positionBytes+numberBytes:], o.spans)
		if err != nil {
			return err
		}
		return visit(v, note)
	})
}

func (o *diskOrder) postpone(v *Version, note []byte) bool {
	mark, at, extents := o.set.newBookmark(v)
	if mark == nil {
		return false
	}
	if len(o.spans) == 0 || o.spans[len(o.spans)-1] != v.span {
		o.spans = append(o.spans, v.span)
	}
	mark.span, mark.note = len(o.spans)-1, note
	o.versions++
	if len(extents) == 0 {
		o.byPosition(codec.Append(binary.BigEndian.AppendUint64(at.encode(), o.versions), mark, bookmarkSchema))
		return true
	}
	for i, e := range extents[:min(len(extents), maxCarriedChunks)] {
		record, _ := binary.Append(nil, binary.BigEndian, wantedChunk{e.Chain, e.Chunk, e.Code, o.versions, uint8(i)}) // all fields have a fixed size
		o.byChunk(record)
	}
	o.byVersion(codec.Append(versionRecord(o.versions, bookmarkIndex, at), mark, bookmarkSchema))
	return true
}

func versionRecord(version uint64, index uint8, at position) []byte {
	return append(append(binary.BigEndian.AppendUint64(nil, version), index), at.encode()...)
}

// locate takes a record of the first sort.
func (o *diskOrder) locate(record []byte) error {
	var w wantedChunk
	if _, err := binary.Decode(record, binary.BigEndian, &w); err != nil {
		return err
	}
	if at, chunks := o.set.locate(tablet.Extent{Chain: w.Chain, Chunk: w.ID, Code: w.Code}); len(chunks) > 0 {
		o.byVersion(codec.Append(versionRecord(w.Version, w.Index, at), &chunks, chunksSchema))
	}
	return nil
}

// join takes a record of the second sort.
func (o *diskOrder) join(record []byte) error {
	number, index, rest := record[:numberBytes], record[numberBytes], record[numberBytes+1:]
	if len(o.joined) == 0 {
		o.joined = append(append(o.joined, rest[:positionBytes]...), number...)
	}
	o.joined = append(o.joined, rest[positionBytes:]...)
	if index == bookmarkIndex {
		o.byPosition(o.joined)
		o.joined = o.joined[:0]
	}
	return nil
}
