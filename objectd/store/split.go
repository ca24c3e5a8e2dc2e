package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"catena/chain"
	"catena/chain/codec"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store/internal/directory"
	"catena/objectd/store/internal/format"
)

// Child describes the replica that Split creates.
type Child struct {
	Key Key
	// Start is its first owner key.
	Start []byte
	// Rows are its rows that are not divided.
	Rows    []index.Row
	Applied index.Applied
	State   []byte
}

// splitPageRows is the number of a child's rows in one write. Other writes wait for it.
const splitPageRows = 2048

// splitter writes the records of splits and trims. Before each, it makes sure that the disk has room and that older releases
// refuse the store.
type splitter struct {
	cfg      *Config
	dir      *directory.Dir
	appender *appender
	replicas *replicaTable
	rows     *rowDB
	free     *diskSpace
}

// Split creates a child of an index replica, and returns when that is durable. The parent can still read the child's rows until
// Trim. After a crash, the child is either complete or has no state; Split can then be called again with the same rows.
//
// The parent must have applied all its entries that change these rows. Calls of Split and Trim for it must not overlap.
func (s *Store) Split(parent Key, c Child) error {
	r, err := s.replicas.find("split", parent, chain.KindIndex)
	if err != nil {
		return err
	}
	old := r.shareOrAll()
	if !old.canEndAt(c.Start) {
		return &Error{Kind: ErrInvalid, Op: "split", Key: parent, Detail: "key is outside the replica's range"}
	}
	if err := s.splitter.prepareShorten(c.Rows); err != nil {
		return err
	}
	if err := s.splitter.prepareChild(&c); err != nil {
		return err
	}
	return s.splitter.shorten(r, &shortenRecord{
		share: newShare(old.root, old.start, c.Start, old.end), childKey: c.Key,
		child: &imageRecord{of: chain.KindIndex, state: c.State, applied: c.Applied, share: newShare(old.root, c.Start, old.end, old.end)},
	})
}

func (sh *share) canEndAt(key []byte) bool {
	return (&chain.Tablet{Start: sh.start, End: sh.end}).CanSplitAt(key)
}

// prepareShorten marks the store. It returns ErrFull unless there is room for a flush and for a child's rows. They may use the
// reserve, because no object of the child can be deleted until the split ends.
func (sp *splitter) prepareShorten(rows []index.Row) error {
	need := int64(sp.cfg.MemTableBytes)
	for i := range rows {
		need += int64(RowSize(&rows[i]))
	}
	if sp.free.exact() < need && sp.free.last.Load().left() < need {
		return &Error{Kind: ErrFull, Op: "narrow replica"}
	}
	return sp.dir.Identity.MarkShares()
}

// prepareChild creates a replica that has only c.Rows. An earlier attempt may have written some of them. It must not be undone
// by BeginInstall: a rebuild would then discard the child's copies of its parent's older rows too.
func (sp *splitter) prepareChild(c *Child) error {
	if _, err := sp.replicas.find("split", c.Key, chain.KindIndex); err != nil {
		if err := sp.appender.appendAndWait(CreateReplica(c.Key, chain.KindIndex)); err != nil {
			return err
		}
	}
	for rows := range slices.Chunk(c.Rows, splitPageRows) {
		if err := sp.appender.appendAndWait(pageRecords(c.Key, rows, sp.cfg.SegmentSize)...); err != nil {
			return err
		}
	}
	return nil
}

// Trim shrinks an index replica's range to the owner keys below end. It deletes the other rows, unless a child has them.
// It does nothing if the replica was trimmed before, or if end is empty. The conditions of Split apply.
func (s *Store) Trim(k Key, end []byte) error {
	r, err := s.replicas.find("trim", k, chain.KindIndex)
	if err != nil {
		return err
	}
	old := r.shareOrAll()
	hasChild := bytes.Equal(old.end, end) && !bytes.Equal(old.readEnd, end)
	if !hasChild && !old.canEndAt(end) {
		return nil
	}
	if err := s.splitter.prepareShorten(nil); err != nil {
		return err
	}
	return s.splitter.shorten(r, &shortenRecord{share: newShare(old.root, old.start, end, end)})
}

// shorten writes a shortenRecord. Afterwards the replica must never apply its earlier entries again, because they change rows
// that it no longer owns. The flush prevents that in a replay, and the position in the record prevents it in a rebuild.
func (sp *splitter) shorten(r *replica, c *shortenRecord) error {
	current, err := sp.replicas.find("applied", r.key, chain.KindIndex)
	if err != nil {
		return err
	}
	c.applied = current.position()
	if err := sp.rows.Flush(); err != nil {
		return err
	}
	err = sp.appender.appendAndWait(Record{key: r.key, content: c, finalize: func(rec *Record) {
		_, childErr := sp.replicas.find("split", c.childKey, chain.KindIndex)
		if r.dropPublished || c.child != nil && errors.Is(childErr, ErrGone) { // write a record without effect
			rec.content = &pageRecord{}
		}
	}})
	if err == nil && r.share.Load() != c.share {
		err = &Error{Kind: ErrGone, Op: "narrow", Key: r.key}
	}
	return err
}

// storedRange returns the range in a replica's rows, or nil. It ignores read errors, which the replica reports on load.
func (s *Store) storedRange(k Key) *tablet.Range {
	rd, err := s.Reader(k)
	if err != nil {
		return nil
	}
	defer rd.Close()
	keys, err := tablet.ReadRange(rd)
	if err != nil {
		return nil
	}
	return keys
}

// shortenRecord shortens the range of a replica. The rows beyond it pass to a child, or are deleted if there is none.
type shortenRecord struct {
	share *share
	// applied is a position that the replica's rows have durably reached.
	applied  index.Applied
	childKey Key
	child    *imageRecord
	// losesRows is set when the record is staged, unless it only changes share.readEnd.
	losesRows bool
}

// shorten changes the shares in memory too, because a drop in the same batch must see them.
func (st *stager) shorten(r *Record, c *shortenRecord) error {
	b, old := st.batch(r), r.rep.shareOrAll()
	defer st.replicas.indexShares()
	r.rep.share.Store(c.share)
	c.losesRows = !bytes.Equal(c.share.end, old.end)
	if err := b.Set(metaKey(r.key, metaShare), c.share.encode(), nil); err != nil || !c.losesRows {
		return err
	}
	if c.child == nil {
		return old.deleteSpans(b, r.key, tablet.DividedSpans(c.share.end, old.end))
	}
	return errors.Join(st.completeChild(c.childKey, c.child), st.passDamageMarks(r.key, c.childKey, c.share.end))
}

// completeChild sets the share, position and state of a child. Nothing uses it before Split has returned.
func (st *stager) completeChild(k Key, c *imageRecord) error {
	child := st.replicas.get(k)
	if child == nil {
		return &Error{Kind: ErrGone, Op: "split", Key: k}
	}
	child.mu.Lock()
	defer child.mu.Unlock()
	child.applied, child.state = c.applied, slices.Clone(c.state)
	child.share.Store(c.share)
	child.cache.reset()
	return errors.Join(
		st.b.Set(metaKey(k, metaShare), c.share.encode(), nil),
		st.b.Set(metaKey(k, metaApplied), appendApplied(nil, c.applied), nil),
		st.b.Set(metaKey(k, metaState), c.state, nil))
}

// dropShare deletes a replica with a share, and leaves the rows of its relatives.
func (st *stager) dropShare(r *Record, sh *share) error {
	return errors.Join(
		st.b.DeleteRange(replicaKey(r.key, subMeta), replicaKey(r.key, subRows), nil),
		sh.deleteSpans(st.b, r.key, tablet.Spans(sh.start, sh.end)),
		st.b.Set([]byte{keyDropped}, binary.AppendUvarint(nil, r.no), nil))
}

func (*shortenRecord) kind() recordKind  { return recShorten }
func (*shortenRecord) chain() chain.Kind { return chain.KindIndex }

func (c *shortenRecord) size() int {
	n := 128 + len(c.share.encode())
	if c.child != nil {
		n += c.child.size()
	}
	return n
}

func (c *shortenRecord) encode(e *codec.Encoder, useNum uint64, off int64) {
	e.Bytes(10, c.share.encode())
	e.Bytes(11, appendApplied(nil, c.applied))
	if c.child != nil {
		var image codec.Encoder
		c.child.encode(&image, useNum, off)
		e.Uint(12, uint64(c.childKey.Chain))
		e.Uint(13, c.childKey.Incarnation)
		e.Bytes(14, image.B)
	}
}

func decodeShorten(b []byte) (*shortenRecord, error) {
	c := &shortenRecord{}
	err := format.Fields(b, func(f codec.Field) (err error) {
		switch f.Num {
		case 10:
			c.share, err = decodeShare(f.Data)
		case 11:
			c.applied, err = decodeApplied(f.Data)
		case 12:
			c.childKey.Chain = chain.ChainID(f.Value)
		case 13:
			c.childKey.Incarnation = f.Value
		case 14:
			c.child, err = decodeImage(f.Data)
		}
		return err
	})
	isMissing := func(sh *share) bool { return sh == nil || len(sh.encode()) == 0 }
	if err == nil && (isMissing(c.share) || c.child != nil && isMissing(c.child.share)) {
		err = format.ErrFields
	}
	return c, err
}
