package index

type writeKind uint8

const (
	writeEntry writeKind = iota
	writeState
	writeOther
)

// write is a write that is not durable yet.
type write struct {
	token uint64
	kind  writeKind
	seq   uint64
}

// writeQueue assigns tokens, and tracks the writes that are not durable yet.
//
// Invariant: pending is in the order of its tokens, and none of them is above last.
type writeQueue struct {
	last    uint64
	pending []write
}

// newToken returns a token that is greater than all earlier ones.
func (q *writeQueue) newToken() uint64 {
	q.last++
	return q.last
}

// add adds a write and returns its token. seq is that of an entry.
func (q *writeQueue) add(kind writeKind, seq uint64) uint64 {
	token := q.newToken()
	q.pending = append(q.pending, write{token: token, kind: kind, seq: seq})
	return token
}

// complete removes the writes up to a token. It returns their number, and the highest entry among them, or 0.
func (q *writeQueue) complete(token uint64) (n int, seq uint64) {
	for ; n < len(q.pending) && q.pending[n].token <= token; n++ {
		if w := q.pending[n]; w.kind == writeEntry {
			seq = max(seq, w.seq)
		}
	}
	q.pending = append(q.pending[:0], q.pending[n:]...)
	return n, seq
}

// ignoreAbove keeps complete from returning entries above seq. These entries were removed from the log.
func (q *writeQueue) ignoreAbove(seq uint64) {
	for i := range q.pending {
		if w := &q.pending[i]; w.kind == writeEntry && w.seq > seq {
			w.kind = writeOther
		}
	}
}
