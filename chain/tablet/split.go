package tablet

import (
	"bytes"

	"catena/chain"
	"catena/chain/codec"
	"catena/chain/index"
)

// A split takes two entries in the parent's log. The first gives up the child's keys, and the second ends the split.
// ../SPLIT.md describes the protocol.
//
// Invariant: between these entries, no entry changes a row that the child takes over or inherits. So every replica derives
// the same child, whenever it does so.

// Range is the key range of a tablet according to its own log. It is immutable.
type Range struct {
	chain.Tablet
	// Child is nil unless a split is pending. Its keys are no longer part of Tablet.
	Child *chain.Tablet
	// Since has the seq, rev and time of the entry that set the range. A child's log continues from there.
	Since index.Applied
	// AwaitsRecords is set in a system tablet that was given up, until the records of the buckets are back: see loss.go.
	AwaitsRecords bool
	// Fences has one for each code that the cluster has left: see leave.go. Each later range of the same keys keeps them.
	Fences []CodeFence
}

// accepts reports whether a tablet serves a request. The request may name an older generation, because the tablet has kept the key.
func accepts(t *chain.Tablet, id chain.TabletID, generation uint64, owner []byte) bool {
	return id == t.ID && generation > 0 && generation <= t.Generation && t.Contains(owner)
}

// SetRange is a command that a head sends to itself. It has no opID.
type SetRange struct {
	to Range
	// firstRev is set only for the first entry after a loss.
	firstRev uint64
}

// NextCommand returns the command that brings the range up to date with a map, or nil if none is due. The map may be outdated.
// The command is valid only for r, so the caller must propose it before the replica handles another event.
func (r *Range) NextCommand(m *chain.Map) *SetRange {
	t := m.TabletOn(r.Chain)
	child, shouldSplit := m.Splits[r.Chain]
	if loss := m.Losses.Of(r.Chain); t != nil && loss != nil && r.Since.Seq == 0 {
		return &SetRange{to: Range{Tablet: *t, AwaitsRecords: loss.IsSystem()}, firstRev: loss.Rev}
	}
	switch {
	case t == nil || t.Generation < r.Generation:
	case !bytes.Equal(t.End, r.End) && !r.CanSplitAt(t.End): // a range never grows, because the rows beyond it may be gone
	case t.Generation > r.Generation: // a forced start has lost a split
		return &SetRange{to: Range{Tablet: *t}}
	case r.Child != nil && m.Started[r.Child.Chain]:
		return &SetRange{to: Range{Tablet: *t}}
	case r.Child == nil && shouldSplit:
		return &SetRange{to: Range{Tablet: t.AfterSplit(&child), Child: &child}}
	case t.Generation > 1 && r.Since.Seq == 0: // after a forced start, only the map had the range
		return &SetRange{to: Range{Tablet: *t}}
	}
	return nil
}

// SplitStep is the work that a range requires of a replica.
type SplitStep uint8

// The steps. A replica skips those that it has already taken.
const (
	// StepWait requires nothing yet.
	StepWait SplitStep = iota
	// StepChild creates the child's replica, and then reports it to the masters.
	StepChild
	// StepTrim deletes the rows beyond the range.
	StepTrim
)

// NextStep returns the work that is due at a replica. The map may be outdated.
func (r *Range) NextStep(m *chain.Map, self chain.ReplicaID, s *index.Status) SplitStep {
	switch cfg := m.Chains[r.Chain]; {
	case r.Since.Seq == 0 || s.Applied.Seq < r.Since.Seq:
		return StepWait
	case cfg.Position(self) < 0 || s.Installing: // a joiner may have copied rows that the child has changed
		return StepWait
	case r.Child == nil:
		return StepTrim
	case m.TabletOn(r.Child.Chain) == nil:
		return StepChild
	}
	return StepWait
}

// Range returns the range after the last entry of the log, which may be pending.
func (m *Machine) Range() *Range { return m.keys }

func (m *Machine) setRange(c *SetRange, at index.Position) index.Evaluation {
	to := c.to
	to.Fences = m.keys.Fences
	to.Since = index.Applied{Seq: at.Seq, Rev: m.rev + 1, Time: m.time}
	if c.firstRev != 0 { // gateways learn no time of zero, and would keep that of the lost log
		to.Since.Rev, to.Since.Time = max(to.Since.Rev, c.firstRev), max(m.time, at.WallMs)
	}
	body := encodeRows(&Rows{Puts: []Put{{Key: rangeKey(), Value: encRange(&to)}}})
	return index.Evaluation{Entry: &index.Entry{Rev: to.Since.Rev, Time: to.Since.Time, Body: body}, Answer: Answer{Status: StatusOK}}
}

// confirmBucket answers a SetBucket that changes nothing during a split. The answer covers the child, which inherits the row.
// It therefore has no time: that of the parent is invalid for the child.
func (m *Machine) confirmBucket(dependsOn uint64) index.Evaluation {
	h := m.header(0)
	h.End = m.keys.Child.End
	return index.Evaluation{Answer: Answer{Status: StatusOK, ResponseHeader: h}, DependsOn: dependsOn}
}

// ReadRange returns the range in the rows, or nil if no entry has set one.
func ReadRange(r Reader) (*Range, error) {
	v, ok, err := r.Get(rangeKey())
	if err != nil || !ok {
		return nil, err
	}
	return decRange(v)
}

// InheritedRows returns the rows that the child of a pending split gets as copies: its range, bucket rows and op rows. The parent
// must have applied Since. Usage rows are not inherited, because both tablets count again.
func (r *Range) InheritedRows(parent Reader) ([]index.Row, error) {
	rows := []index.Row{{Key: rangeKey(), Value: encRange(&Range{Tablet: *r.Child, Since: r.Since, Fences: r.Fences})}}
	for _, s := range []Span{
		{bucketKey(chain.BucketID(r.Child.Start)), []byte{byte(kindBucket) + 1}},
		{[]byte{byte(kindOp)}, opKey(r.Since.Time+1, chain.OpID{})},
	} {
		err := parent.Scan(s.From, s.To, func(key, value []byte) bool {
			rows = append(rows, index.Row{Key: bytes.Clone(key), Value: bytes.Clone(value)})
			return true
		})
		if err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// Span is the row keys from From up to but not including To.
type Span struct{ From, To []byte }

// IsDivided reports whether a split assigns a row to one of the two tablets, by its owner. Each tablet has its own copy
// of the other rows.
func IsDivided(row []byte) bool {
	return len(row) > 0 && rowKind(row[0]).isDivided()
}

// CountsForSplit reports whether a row adds to the size at which its tablet splits. Change rows do not: they are temporary, tablets
// never merge, and each half would get a bound of its own.
func CountsForSplit(row []byte) bool { return IsDivided(row) && !rowKind(row[0]).isChange() }

func (k rowKind) isDivided() bool { return k >= kindRecord && k < kindOp || k.isChange() }

// DividedSpans returns the divided rows whose owners are in [start, end), in order. An empty end means no upper bound.
func DividedSpans(start, end []byte) []Span {
	return appendDivided(nil, kindRecord, endOfChanges, start, end)
}

// appendDivided appends the result of DividedSpans for the kinds in [first, last).
func appendDivided(spans []Span, first, last rowKind, start, end []byte) []Span {
	for k := first; k < last; k++ {
		if k.isKnown() && k.isDivided() {
			from, to := span(k, &chain.Tablet{}, start, end)
			spans = append(spans, Span{from, to})
		}
	}
	return spans
}

// Spans is like DividedSpans, but includes the rows that are not divided.
func Spans(start, end []byte) []Span {
	spans := []Span{{nil, []byte{byte(kindRecord)}}}
	spans = appendDivided(spans, kindRecord, kindOp, start, end)
	spans = append(spans, Span{[]byte{byte(kindOp)}, []byte{byte(kindChange)}})
	spans = appendDivided(spans, kindChange, endOfChanges, start, end)
	return append(spans, Span{[]byte{byte(endOfChanges)}, []byte{0xFF}})
}

func rangeKey() []byte { return []byte{byte(kindRange)} }

func encRange(r *Range) []byte {
	e := newValue()
	e.msg(1, func(e *enc) { encTablet(e, &r.Tablet) })
	if r.Child != nil {
		e.msg(2, func(e *enc) { encTablet(e, r.Child) })
	}
	e.Uint(3, r.Since.Seq)
	e.Uint(4, r.Since.Rev)
	e.Sint(5, r.Since.Time)
	e.Bool(6, r.AwaitsRecords)
	for i := range r.Fences {
		e.msg(7, r.Fences[i].fields)
	}
	return e.value()
}

func decRange(b []byte) (*Range, error) {
	r := &Range{}
	err := decodeValue("range row", b, MaxValue, func(f codec.Field) error {
		switch f.Num {
		case 1:
			return decTablet(&r.Tablet, f)
		case 2:
			r.Child = &chain.Tablet{}
			return decTablet(r.Child, f)
		case 3:
			return f.Uint(&r.Since.Seq)
		case 4:
			return f.Uint(&r.Since.Rev)
		case 5:
			return f.Sint(&r.Since.Time)
		case 6:
			return f.Bool(&r.AwaitsRecords)
		case 7:
			r.Fences = append(r.Fences, CodeFence{})
			return f.Fields(r.Fences[len(r.Fences)-1].field)
		}
		return nil
	})
	if err == nil && r.Child != nil && (len(r.End) < len(chain.BucketID{}) || !bytes.Equal(r.End, r.Child.Start)) {
		err = codec.Errorf("range row", "tablet %d does not start at the end of its parent", r.Child.ID)
	}
	return r, err
}

func encTablet(e *enc, t *chain.Tablet) {
	e.Uint(1, uint64(t.ID))
	e.Uint(2, uint64(t.Chain))
	e.Uint(3, t.Generation)
	e.Bytes(4, t.Start)
	e.Bytes(5, t.End)
}

func decTablet(t *chain.Tablet, f codec.Field) error {
	return codec.Fields("range row", f.Data, func(f codec.Field) error {
		switch f.Num {
		case 1:
			return f.Uint((*uint64)(&t.ID))
		case 2:
			return f.Uint((*uint64)(&t.Chain))
		case 3:
			return f.Uint(&t.Generation)
		case 4:
			return f.Bytes(&t.Start, maxText)
		case 5:
			return f.Bytes(&t.End, maxText)
		}
		return nil
	})
}
