package index

import (
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// digestOf extends the digest of a log by one entry. Logs with the same digest at a position are
// assumed to be identical up to it.
func digestOf(before uint64, e *Entry) uint64 {
	var b [104]byte
	le.PutUint64(b[0:], before)
	le.PutUint32(b[8:], e.Epoch.Recovery)
	le.PutUint64(b[12:], e.Epoch.N)
	le.PutUint64(b[20:], e.Seq)
	le.PutUint32(b[28:], e.PrevEpoch.Recovery)
	le.PutUint64(b[32:], e.PrevEpoch.N)
	le.PutUint64(b[40:], e.PrevSeq)
	le.PutUint64(b[48:], e.Rev)
	le.PutUint64(b[56:], uint64(e.Time))
	copy(b[64:], e.OpID[:])
	le.PutUint64(b[80:], xxhash.Sum64(e.Body))
	le.PutUint64(b[88:], xxhash.Sum64(e.Payload))
	le.PutUint32(b[96:], uint32(len(e.Body)))
	le.PutUint32(b[100:], uint32(len(e.Payload)))
	return xxhash.Sum64(b[:])
}

// DigestAfter returns the digest of the log up to and including the entry.
func (e *Entry) DigestAfter() uint64 { return digestOf(e.Digest, e) }

// PositionAfter returns the position of the rows after the entry was applied.
func (e *Entry) PositionAfter() Applied { return (&record{e, e.DigestAfter()}).applied() }

// markBefore returns the mark of the log that the entry follows.
func (e *Entry) markBefore() Mark { return Mark{Epoch: e.PrevEpoch, Seq: e.PrevSeq, Digest: e.Digest} }

// record is an entry with the digest of the log up to and including it.
type record struct {
	e      *Entry
	digest uint64
}

// log is the part of a replica's log that is in memory: all entries that are not applied, and some
// that are.
type log struct {
	// base is the position just before recs[0].
	base Mark
	// Invariant: recs[i].e.Seq == base.Seq+1+i, and each entry follows the one before.
	recs  []record
	bytes int64
}

// last returns the mark of the log's end.
func (l *log) last() Mark {
	if len(l.recs) == 0 {
		return l.base
	}
	return l.recs[len(l.recs)-1].mark()
}

// applied returns the position of the rows after this entry was applied.
func (r *record) applied() Applied {
	return Applied{Epoch: r.e.Epoch, Seq: r.e.Seq, Digest: r.digest, Rev: r.e.Rev, Time: r.e.Time}
}

func (r *record) mark() Mark { return Mark{Epoch: r.e.Epoch, Seq: r.e.Seq, Digest: r.digest} }

// mark returns the mark at seq, or false if seq is not in memory.
func (l *log) mark(seq uint64) (Mark, bool) {
	switch {
	case seq == l.base.Seq:
		return l.base, true
	case seq < l.base.Seq || seq > l.last().Seq:
		return Mark{}, false
	}
	return l.recs[seq-l.base.Seq-1].mark(), true
}

// at returns the record at seq, which must be in memory.
func (l *log) at(seq uint64) *record { return &l.recs[seq-l.base.Seq-1] }

// follows reports whether e comes directly after the end of the log.
func (l *log) follows(e *Entry) bool {
	end := l.last()
	return e.Seq == end.Seq+1 && e.PrevSeq == end.Seq && e.PrevEpoch == end.Epoch
}

// append adds an entry that directly follows the log and whose digest matches.
func (l *log) append(e *Entry) {
	l.recs = append(l.recs, record{e: e, digest: digestOf(l.last().Digest, e)})
	l.bytes += int64(e.Size())
}

// truncate removes the entries above seq.
func (l *log) truncate(seq uint64) {
	keep := int(seq - l.base.Seq)
	for _, r := range l.recs[keep:] {
		l.bytes -= int64(r.e.Size())
	}
	clear(l.recs[keep:])
	l.recs = l.recs[:keep]
}

// reset replaces the log by an empty one that starts at base.
func (l *log) reset(base Mark) { *l = log{base: base} }

// trim removes the entries up to and including seq.
func (l *log) trim(seq uint64) {
	n := int(seq - l.base.Seq)
	if n <= 0 {
		return
	}
	for _, r := range l.recs[:n] {
		l.bytes -= int64(r.e.Size())
	}
	l.base = l.recs[n-1].mark()
	if n == len(l.recs) {
		l.recs = l.recs[:0:0]
		return
	}
	// Copy occasionally, so that the array does not retain the removed entries.
	if rest := l.recs[n:]; cap(rest) > 4*len(rest)+64 {
		l.recs = slices.Clone(rest)
	} else {
		clear(l.recs[:n])
		l.recs = rest
	}
}

// size returns the total size of the entries from a position to the end, in bytes.
func (l *log) size(from uint64) int64 {
	var n int64
	for seq := max(from, l.base.Seq+1); seq <= l.last().Seq; seq++ {
		n += int64(l.at(seq).e.Size())
	}
	return n
}

// batch returns the entries from from to to, up to maxBytes but at least one.
func (l *log) batch(from, to uint64, maxBytes int) []*Entry {
	var out []*Entry
	n := 0
	for seq := from; seq <= to; seq++ {
		e := l.at(seq).e
		if n += e.Size(); n > maxBytes && len(out) > 0 {
			break
		}
		out = append(out, e)
	}
	return out
}

// recoverLog rebuilds the log from the store's records and checks that it is contiguous.
func recoverLog(base Mark, older, entries []*Entry) (log, error) {
	var l log
	l.base = base
	if len(older) > 0 {
		l.base = older[0].markBefore()
	}
	for _, e := range slices.Concat(older, entries) {
		if !l.follows(e) {
			return log{}, fmt.Errorf("entry %s/%d does not follow %s/%d", e.Epoch, e.Seq, l.last().Epoch, l.last().Seq)
		}
		if e.Digest != l.last().Digest {
			return log{}, fmt.Errorf("entry %s/%d: digest of the log before it is %x, want %x", e.Epoch, e.Seq, l.last().Digest, e.Digest)
		}
		l.append(e)
	}
	if m, ok := l.mark(base.Seq); !ok || m != base {
		return log{}, fmt.Errorf("the log does not contain the applied position %s/%d", base.Epoch, base.Seq)
	}
	return l, nil
}

// markOf returns the mark of an applied position.
func markOf(a Applied) Mark { return Mark{Epoch: a.Epoch, Seq: a.Seq, Digest: a.Digest} }
