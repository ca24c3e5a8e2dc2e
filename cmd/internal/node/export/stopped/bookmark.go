package stopped

import (
	"bytes"
	"encoding/binary"
	"slices"

	"catena/chain/codec"
	"catena/chain/tablet"
	"catena/objectd/store"
)

// maxCarried is the size of the largest row in a bookmark. Larger ones belong to large objects, for which a lookup costs little.
const maxCarried = 4 << 10

// positionBytes is the size of the directory's number and of the store.Spot, with which a bookmark begins.
const positionBytes = 2 + 8 + 8

// bookmark names a version. It carries the rows that a read needs, because looking them up out of order would cost seeks.
type bookmark struct {
	span, source int
	key          string
	// listed has Version.Row.
	listed tablet.Result
	rows   []carriedRow
}

// carriedRow is a row. For a body row, value is a reference to its payload.
type carriedRow struct{ key, value []byte }

func bookmarkSchema(v *codec.Visitor, b *bookmark) {
	codec.Int(v, 1, &b.span)
	codec.Int(v, 2, &b.source)
	v.String(3, &b.key)
	codec.Nested(v, 4, &b.listed, tablet.ResultSchema)
	codec.List(v, 5, &b.rows, func(v *codec.Visitor, r *carriedRow) {
		v.Bytes(1, &r.key)
		v.Bytes(2, &r.value)
	})
}

// Bookmark returns bytes from which Reopen makes the version again, or nil if its rows cannot be read. Bookmarks sort by the position
// of the content in the first directory that has some of it. The others were filled at the same time, so they have nearly the same order.
func (s *Set) Bookmark(b *Bucket, v *Version) []byte {
	rec := &recorder{}
	res, err := v.source.queryThrough(v.query(true), nil, nil, func(rd *store.Reader) tablet.Reader { rec.Reader = rd; return rec })
	if err != nil || res.Object == nil || !v.is(&res.Object.Object) {
		return nil
	}
	dir, at, extents := slices.Index(s.dirs, v.source.dir), rec.body, res.Object.Extents
	if len(res.Object.Resolved) > 0 {
		extents = res.Object.Resolved[0].Extents
	}
	if len(extents) > 0 {
		dir, at = s.locate(extents[0])
	}
	position := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint16(nil, uint16(dir)), at.Segment)
	position = binary.BigEndian.AppendUint64(position, uint64(at.Offset))
	listed := tablet.Result{Object: &tablet.ObjectResult{Object: *v.Row}}
	mark := bookmark{slices.Index(b.spans, v.span), slices.Index(v.span.replicas(), v.source), v.Key, listed, rec.rows}
	return codec.Append(position, &mark, bookmarkSchema)
}

// locate returns the first directory with a copy or a shard of a chunk, and the position there.
func (s *Set) locate(e tablet.Extent) (dir int, at store.Spot) {
	for i, d := range s.dirs {
		for _, stored := range e.Stored() {
			if at, ok := d.LocateChunk(stored.Chain, e.Chunk); ok {
				return i, at
			}
		}
	}
	return 0, at
}

// Reopen returns the version of a Bookmark of this Set, for Describe and Copy.
func (s *Set) Reopen(b *Bucket, encoded []byte) (*Version, error) {
	var mark bookmark
	if err := codec.Decode("bookmark", bytes.Clone(encoded[positionBytes:]), &mark, bookmarkSchema); err != nil {
		return nil, err
	}
	sp := b.spans[mark.span]
	return &Version{Key: mark.key, Row: &mark.listed.Object.Object, span: sp, source: sp.replicas()[mark.source], carried: mark.rows}, nil
}

// recorder collects the rows that a query reads. It reads no payload.
type recorder struct {
	*store.Reader
	rows []carriedRow
	// body is the position of the last payload.
	body store.Spot
}

func (r *recorder) Get(key []byte) ([]byte, bool, error) {
	value, ok, err := r.Reader.Get(key)
	if ok && len(value) <= maxCarried && !tablet.IsBucketRow(key) {
		r.rows = append(r.rows, carriedRow{bytes.Clone(key), value})
	}
	return value, ok, err
}

func (r *recorder) Payload(key []byte) (_ []byte, ok bool, err error) {
	var ref []byte
	r.body, ref, err = r.LocatePayload(key)
	r.rows = append(r.rows, carriedRow{bytes.Clone(key), ref})
	return nil, ref != nil, err
}

// replayer prefers the rows of a recorder.
type replayer struct {
	*store.Reader
	rows []carriedRow
}

func (r replayer) find(key []byte) int {
	return slices.IndexFunc(r.rows, func(row carriedRow) bool { return bytes.Equal(row.key, key) })
}

func (r replayer) Get(key []byte) ([]byte, bool, error) {
	if i := r.find(key); i >= 0 {
		return r.rows[i].value, true, nil
	}
	return r.Reader.Get(key)
}

func (r replayer) Payload(key []byte) ([]byte, bool, error) {
	if i := r.find(key); i >= 0 {
		b, err := r.PayloadAt(key, r.rows[i].value)
		return b, err == nil, err
	}
	return r.Reader.Payload(key)
}
