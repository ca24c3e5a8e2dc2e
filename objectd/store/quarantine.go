package store

import (
	"fmt"
	"io"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/store/internal/segment"
)

// The quarantine holds copies that the protocol no longer uses: chunks that a joiner's source
// does not have, and damaged chunks that were replaced. A quarantined copy cannot be read, listed
// or cloned, and its id may be reserved again. Its content is kept until DropQuarantined, even if
// its replica is dropped.
//
// The record that quarantines a chunk contains its complete description. The number of that
// record distinguishes copies with the same id.

// quarantinedCopy describes a quarantined chunk and the reason.
type quarantinedCopy struct {
	chunk *sealedChunk
	why   string
	// since is when the chunk was quarantined, as Unix time in milliseconds. It is 0 in records
	// of older releases.
	since int64
}

// QuarantinedChunk describes a quarantined copy of a chunk.
type QuarantinedChunk struct {
	Key    Key
	Header data.Header
	// No distinguishes copies with the same id. It is the number of the record that
	// quarantined the copy.
	No uint64
	// Why is the reason, for people.
	Why string
	// Since is when the copy was quarantined, or when the store was opened if that is not
	// recorded.
	Since time.Time

	quarantined *quarantinedCopy
}

// maxWhy is the maximum length of a recorded reason, in bytes.
const maxWhy = 512

// quarantine finds and reads the quarantined copies, and completes the records that create them. The copies change only
// through the log.
type quarantine struct {
	rows   *rowDB
	segs   *segment.Dir
	pins   *pins
	status *status
	now    func() time.Time
	// opened stands in for the time of the copies from older releases.
	opened time.Time
}

// Quarantine removes sealed chunks from a data replica, but keeps their content until
// DropQuarantined. Ids that do not exist are ignored. Quarantine calls done as Append does. After
// that the chunks can no longer be read, listed or cloned, and their ids may be reserved again.
func (s *Store) Quarantine(k Key, ids []chain.ChunkID, why string, done func(error)) {
	var recs []Record
	for _, id := range ids {
		recs = append(recs, Record{key: k, content: &quarantineRecord{id, s.quarantine.newCopy(why)}, finalize: s.quarantine.fill})
	}
	s.Append(done, recs...)
}

// newCopy returns a record without a chunk, which fill adds.
func (qu *quarantine) newCopy(why string) *quarantinedCopy {
	return &quarantinedCopy{why: why[:min(len(why), maxWhy)], since: qu.now().UnixMilli()}
}

// fill adds the chunk to a record that quarantines it. It runs in the writer, when
// all earlier records are published.
func (qu *quarantine) fill(r *Record) {
	switch c := r.content.(type) {
	case *chunkRecord:
		c.replaced = qu.withChunk(c.replaced, r.key, c.chunk.header.ID)
	case *quarantineRecord:
		c.copy = qu.withChunk(c.copy, r.key, c.id)
	}
}

// withChunk adds the chunk to q, or returns nil if it does not exist.
func (qu *quarantine) withChunk(q *quarantinedCopy, k Key, id chain.ChunkID) *quarantinedCopy {
	c, err := qu.rows.chunkAt(chunkRowKey(k, id))
	if err != nil {
		_ = qu.status.Fail("quarantine", err) // the next write returns the error
	}
	if c == nil {
		return nil
	}
	q.chunk = c
	return q
}

// quarantined returns the copy that a record quarantines, or nil.
func (r *Record) quarantined() *quarantinedCopy {
	switch c := r.content.(type) {
	case *chunkRecord:
		return c.replaced
	case *quarantineRecord:
		return c.copy
	}
	return nil
}

// DropQuarantined deletes quarantined copies and returns when that is durable. Copies that do
// not exist are ignored.
func (s *Store) DropQuarantined(copies ...QuarantinedChunk) error {
	if len(copies) == 0 {
		return nil
	}
	recs := make([]Record, len(copies))
	for i := range copies {
		q := &copies[i]
		recs[i] = Record{key: q.Key, content: &dropQuarantineRecord{ids: []chain.ChunkID{q.Header.ID}, no: q.No}}
	}
	return s.appender.appendAndWait(recs...)
}

// EachQuarantined calls visit for each quarantined copy until visit returns false. The copies are
// ordered by replica, id and time. They include those of dropped replicas.
func (s *Store) EachQuarantined(visit func(QuarantinedChunk) bool) error {
	return s.quarantine.each(allQuarantineKeys(), visit)
}

// ListQuarantined returns up to max quarantined copies of a chain that follow after, which may be nil.
func (s *Store) ListQuarantined(on chain.ChainID, after *QuarantinedChunk, max int) (page []QuarantinedChunk, err error) {
	keys := &pebble.IterOptions{LowerBound: firstQuarantineKey(on), UpperBound: firstQuarantineKey(on + 1)}
	if after != nil {
		keys.LowerBound = quarantineKey(after.Key, after.Header.ID, after.No+1)
	}
	err = s.quarantine.each(keys, func(q QuarantinedChunk) bool {
		page = append(page, q)
		return len(page) < max
	})
	return page, err
}

func allQuarantineKeys() *pebble.IterOptions {
	return &pebble.IterOptions{LowerBound: []byte{keyQuarantine}, UpperBound: []byte{keyQuarantine + 1}}
}

func (qu *quarantine) each(keys *pebble.IterOptions, visit func(QuarantinedChunk) bool) error {
	if err := qu.status.usable(); err != nil {
		return err
	}
	if err := qu.eachRow(keys, visit); err != nil {
		return qu.status.readError("list quarantine", Key{}, err)
	}
	return nil
}

// ReadQuarantined returns the content of a quarantined copy. If it does not match its checksums,
// ReadQuarantined returns both the content and ErrDamaged.
func (s *Store) ReadQuarantined(q QuarantinedChunk) ([]byte, error) { return s.quarantine.read(q) }

func (qu *quarantine) read(q QuarantinedChunk) ([]byte, error) {
	if err := qu.status.usable(); err != nil {
		return nil, err
	}
	defer qu.pins.unpin(qu.pins.pin())
	c := q.quarantined.chunk
	g := qu.segs.Get(c.extent.FileNum, c.extent.UseNum)
	if g == nil {
		return nil, &Error{Kind: ErrGone, Op: "read quarantine", Key: q.Key, Chunk: q.Header.ID, Detail: segment.Name(c.extent.FileNum)}
	}
	b := make([]byte, c.extent.N)
	if _, err := g.ReadAt(b, c.extent.Off); err != nil && err != io.EOF {
		return nil, &Error{Kind: ErrDamaged, Op: "read quarantine", Key: q.Key, Chunk: q.Header.ID, Err: err}
	}
	own := b[c.offset : c.offset+c.header.Size]
	if bad := c.badBlock(b, 0); bad >= 0 {
		return own, &Error{Kind: ErrDamaged, Op: "read quarantine", Key: q.Key, Chunk: q.Header.ID, Detail: fmt.Sprintf("block %d of its extent", bad)}
	}
	return own, nil
}

// find returns an intact quarantined copy of a chunk, and its content.
func (qu *quarantine) find(on chain.ChainID, id chain.ChunkID) (c data.Chunk, content []byte, ok bool) {
	if qu.status.usable() != nil {
		return c, nil, false
	}
	for _, q := range qu.rows.quarantinedCopies(on, id) {
		if b, err := qu.read(q); err == nil {
			return data.Chunk{Header: q.Header, Sums: Sums(b)}, b, true
		}
	}
	return c, nil, false
}

// checkCopy finalizes a quarantine record that is copied forward. If the copy has been
// dropped meanwhile, it replaces the record by one without effect.
func (qu *quarantine) checkCopy(r *Record) {
	found, err := qu.rows.hasRow(quarantineKey(r.key, r.quarantined().chunk.header.ID, r.origin))
	if err != nil || !found {
		r.content, r.origin = &dropQuarantineRecord{}, 0
	}
}

func (qu *quarantine) eachRow(keys *pebble.IterOptions, visit func(QuarantinedChunk) bool) error {
	return eachRow(qu.rows, keys, func(key, v []byte) (bool, error) {
		q, err := parseQuarantineRow(key, v)
		if err == nil && q.quarantined.since == 0 {
			q.Since = qu.opened
		}
		return err == nil && visit(q), err
	})
}
