package store

import (
	"cmp"
	"slices"

	"catena/chain/index"
)

// retain keeps an applied entry, which a neighbor may need when it rejoins. If the entries
// exceed the limit, those with the lowest record numbers are dropped, over all replicas.
func (rp *replayer) retain(r *Record) {
	e := r.entry()
	cloneEntry(e)
	rep := r.rep
	if n := len(rep.retained); n > 0 && rep.retained[n-1].entry.Seq+1 != e.Seq {
		rep.retained = nil
	}
	rep.retained = append(rep.retained, pendingEntry{no: r.no, at: r.at, entry: e})
	rp.retained += entrySize(e)
	if rp.retained > 2*rp.retainBytes {
		rp.retained = rp.replicas.trimRetained(rp.retainBytes)
	}
}

// entrySize returns the approximate size of an entry in memory.
func entrySize(e *index.Entry) int64 { return int64(len(e.Body)+len(e.Payload)) + 200 }

// trimRetained drops the oldest retained entries beyond limit bytes. It returns the size of the
// others.
func (t *replicaTable) trimRetained(limit int64) int64 {
	var all []pendingEntry
	for _, r := range t.byKey {
		all = append(all, r.retained...)
	}
	slices.SortFunc(all, func(a, b pendingEntry) int { return cmp.Compare(b.no, a.no) })
	var left int64
	oldest := uint64(0)
	for _, p := range all {
		n := entrySize(p.entry)
		if left+n > limit {
			oldest = p.no + 1
			break
		}
		left += n
	}
	for _, r := range t.byKey {
		i := 0
		for i < len(r.retained) && r.retained[i].no < oldest {
			i++
		}
		r.retained = slices.Clone(r.retained[i:])
	}
	return left
}
