package store

import (
	"bytes"
	"errors"
	"slices"
	"sort"

	"github.com/cockroachdb/pebble/v2"

	"catena/chain"
	"catena/chain/codec"
	"catena/chain/tablet"
	"catena/objectd/store/internal/format"
)

// A split moves no rows. The divided rows of a replica and of all its descendants stay under the prefix of the first one, their
// root. They stay there after the root is dropped.
//
//	              start             end               readEnd
//	parent          |---- owns -----|.... can read .....|
//	child                           |------ owns -------|
//
// Invariant: the replicas with the same root own disjoint ranges. Only its owner writes, copies forward or deletes a row.

// share is the part of its root's rows that a replica owns. It is immutable. A replica without one owns all rows under its prefix.
type share struct {
	root Key
	// start and end are owner keys, as in chain.Tablet.
	start, end []byte
	// readEnd is where scans end. From Split until Trim it includes the child's rows, because joiners need them.
	readEnd []byte
	// readable has the rows from start to readEnd.
	readable []tablet.Span
}

func newShare(root Key, start, end, readEnd []byte) *share {
	return &share{
		root: root, start: bytes.Clone(start), end: bytes.Clone(end), readEnd: bytes.Clone(readEnd),
		readable: tablet.Spans(start, readEnd),
	}
}

// shareOrAll returns the replica's share, or one with all keys if it has none.
func (r *replica) shareOrAll() *share {
	if sh := r.share.Load(); sh != nil {
		return sh
	}
	return &share{root: r.key}
}

// home returns the replica under whose prefix a row of replica k is stored. sh may be nil.
func (sh *share) home(k Key, row []byte) Key {
	if sh != nil && tablet.IsDivided(row) {
		return sh.root
	}
	return k
}

// appendRowKey appends the complete key of a row of replica k. sh may be nil.
func (sh *share) appendRowKey(b []byte, k Key, row []byte) []byte {
	return append(appendReplicaKey(b, sh.home(k, row), subRows), row...)
}

// rowKey returns the complete key of a row.
func (r *replica) rowKey(row []byte) []byte {
	return r.share.Load().appendRowKey(make([]byte, 0, prefixLen+len(row)), r.key, row)
}

// locate returns the complete keys of a span of replica k.
func (sh *share) locate(k Key, rows tablet.Span) tablet.Span {
	prefix := replicaKey(sh.home(k, rows.From), subRows)
	return tablet.Span{From: slices.Concat(prefix, rows.From), To: slices.Concat(prefix, rows.To)}
}

// deleteSpans deletes rows of replica k.
func (sh *share) deleteSpans(b *pebble.Batch, k Key, spans []tablet.Span) (err error) {
	for _, rows := range spans {
		keys := sh.locate(k, rows)
		err = errors.Join(err, b.DeleteRange(keys.From, keys.To, nil))
	}
	return err
}

// shareIndex has the complete keys of the divided rows of each replica with a share, in order.
type shareIndex []ownedSpan

type ownedSpan struct {
	tablet.Span
	owner Key
}

func newShareIndex(shares map[Key]*share) (o shareIndex) {
	for k, sh := range shares {
		for _, rows := range tablet.DividedSpans(sh.start, sh.end) {
			o = append(o, ownedSpan{sh.locate(k, rows), k})
		}
	}
	slices.SortFunc(o, func(a, b ownedSpan) int { return bytes.Compare(a.From, b.From) })
	return o
}

// find returns the replica whose share has a complete key.
func (o shareIndex) find(key []byte) (owner Key, ok bool) {
	i := sort.Search(len(o), func(i int) bool { return bytes.Compare(key, o[i].To) < 0 })
	if i == len(o) || bytes.Compare(key, o[i].From) < 0 {
		return Key{}, false
	}
	return o[i].owner, true
}

// parseOwnedKey is like parseReplicaKey, but returns the owner of a row instead of its root.
func (o shareIndex) parseOwnedKey(key []byte) (k Key, sub byte, rest []byte, ok bool) {
	k, sub, rest, ok = parseReplicaKey(key)
	if owner, isShared := o.find(key); isShared {
		k = owner
	}
	return k, sub, rest, ok
}

// encode returns the fields of a share, or nil if sh is nil.
func (sh *share) encode() []byte {
	if sh == nil {
		return nil
	}
	var e codec.Encoder
	e.Uint(1, uint64(sh.root.Chain))
	e.Uint(2, sh.root.Incarnation)
	e.Bytes(3, sh.start)
	e.Bytes(4, sh.end)
	e.Bytes(5, sh.readEnd)
	return e.B
}

func decodeShare(b []byte) (*share, error) {
	var sh share
	err := format.Fields(b, func(f codec.Field) error {
		switch f.Num {
		case 1:
			sh.root.Chain = chain.ChainID(f.Value)
		case 2:
			sh.root.Incarnation = f.Value
		case 3:
			sh.start = f.Data
		case 4:
			sh.end = f.Data
		case 5:
			sh.readEnd = f.Data
		}
		return nil
	})
	return newShare(sh.root, sh.start, sh.end, sh.readEnd), err
}
