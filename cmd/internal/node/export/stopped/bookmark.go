package stopped

import (
	"bytes"
	"encoding/binary"
	"slices"

	"catena/chain"
	"catena/chain/codec"
	"catena/chain/tablet"
	"catena/objectd/store"
)

// maxCarried is the size of the largest row in a bookmark. Larger ones belong to large objects, for which a lookup costs little.
const maxCarried = 4 << 10

// position is the number of a directory, and a place in it.
type position struct {
	dir int
	store.Location
}

const positionBytes = 2 + 8 + 8

func (p position) encode() []byte {
	b := binary.BigEndian.AppendUint16(nil, uint16(p.dir))
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, p.Segment), uint64(p.Offset))
}

// bookmark names a version. It carries the rows that a read needs, because looking them up out of order would cost seeks.
type bookmark struct {
	span, source int
	key          string
	// listed has Version.Row.
	listed tablet.Result
	rows   []carriedRow
	chunks []carriedChunk
	note   []byte
}

// carriedRow is a row, or the fact that there is none. For a body row, value is a reference to its payload.
type carriedRow struct {
	key, value []byte
	exists     bool
}

// carriedChunk is a reference to a copy or a shard in a directory.
type carriedChunk struct {
	on  chain.ChainID
	id  chain.ChunkID
	dir int
	ref []byte
}

func bookmarkSchema(v *codec.Visitor, b *bookmark) {
	codec.Int(v, 1, &b.span)
	codec.Int(v, 2, &b.source)
	v.String(3, &b.key)
	codec.Nested(v, 4, &b.listed, tablet.ResultSchema)
	codec.List(v, 5, &b.rows, func(v *codec.Visitor, r *carriedRow) {
		v.Bytes(1, &r.key)
		v.Bytes(2, &r.value)
		v.Bool(3, &r.exists)
	})
	v.Bytes(6, &b.note)
	chunksSchema(v, &b.chunks)
}

func chunksSchema(v *codec.Visitor, chunks *[]carriedChunk) {
	codec.List(v, 7, chunks, func(v *codec.Visitor, c *carriedChunk) {
		codec.Uint(v, 1, &c.on)
		codec.Nested(v, 2, &c.id, codec.ChunkID)
		codec.Int(v, 3, &c.dir)
		v.Bytes(4, &c.ref)
	})
}

// newBookmark returns a bookmark with the rows of a version, or nil if they cannot be read. It also returns the position of the
// body, and the extents that these rows name.
func (s *Set) newBookmark(v *Version) (_ *bookmark, body position, extents []tablet.Extent) {
	rec := &recorder{}
	res, err := v.source.queryThrough(v.query(true), nil, nil, func(rd *store.Reader) tablet.Reader { rec.Reader = rd; return rec })
	if err != nil || res.Object == nil || !v.is(&res.Object.Object) {
		return nil, body, nil
	}
	extents = res.Object.Extents
	for _, part := range res.Object.Resolved {
		extents = append(extents, part.Extents...)
	}
	listed := tablet.Result{Object: &tablet.ObjectResult{Object: *v.Row}}
	mark := &bookmark{source: slices.Index(v.span.replicas(), v.source), key: v.Key, listed: listed, rows: rec.rows}
	return mark, position{slices.Index(s.dirs, v.source.dir), rec.body}, extents
}

// locate returns the copy or the shards that a read of a chunk tries first, and the position in the first directory that has any.
func (s *Set) locate(e tablet.Extent) (first position, chunks []carriedChunk) {
	first.dir = len(s.dirs)
	for _, stored := range e.Stored() {
		for i, d := range s.dirs {
			at, ref := d.LocateChunk(stored.Chain, e.Chunk)
			if ref == nil {
				continue
			}
			if i < first.dir {
				first = position{i, at}
			}
			chunks = append(chunks, carriedChunk{stored.Chain, e.Chunk, i, ref})
			break
		}
	}
	return first, chunks[:min(len(chunks), max(int(e.Code.K), 1))]
}

// reopen returns the version and the note of an encoded bookmark.
func reopen(encoded []byte, spans []*span) (*Version, []byte, error) {
	mark := &bookmark{}
	if err := codec.Decode("bookmark", bytes.Clone(encoded), mark, bookmarkSchema); err != nil {
		return nil, nil, err
	}
	sp := spans[mark.span]
	v := &Version{Key: mark.key, Row: &mark.listed.Object.Object, span: sp, source: sp.replicas()[mark.source], carried: mark.rows, chunks: mark.chunks}
	return v, mark.note, nil
}

// recorder collects the rows that a query reads. It reads no payload.
type recorder struct {
	*store.Reader
	rows []carriedRow
	// body is the position of the last payload.
	body store.Location
}

func (r *recorder) Get(key []byte) ([]byte, bool, error) {
	value, ok, err := r.Reader.Get(key)
	if err == nil && len(value) <= maxCarried && !tablet.IsBucketRow(key) {
		r.rows = append(r.rows, carriedRow{bytes.Clone(key), value, ok})
	}
	return value, ok, err
}

func (r *recorder) Payload(key []byte) (_ []byte, ok bool, err error) {
	var ref []byte
	r.body, ref, err = r.LocatePayload(key)
	r.rows = append(r.rows, carriedRow{bytes.Clone(key), ref, ref != nil})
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
		return r.rows[i].value, r.rows[i].exists, nil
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
