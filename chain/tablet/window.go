package tablet

import (
	"maps"

	"catena/chain"
)

// window is the set of opIDs that have op rows, including pending ones. Each entry puts one op row
// (time, opID, answer) and deletes a few expired ones. The set can therefore be rebuilt from the
// rows after a restart, is part of every snapshot, and is inherited by both children of a split.
// Only the time of each opID is in memory; the answers stay in the rows.
type window struct {
	marks map[chain.OpID]opMark
	// order contains the marks by time. Those before head were dropped.
	order []opAt
	head  int
	// free is the number of places before head that were dropped by committed entries and cannot be
	// restored by undo. Invariant: free <= head <= len(order).
	free int
	// peak is the largest size of marks at a commit since it was allocated.
	peak int
}

type opMark struct {
	time int64
	seq  uint64 // of the entry while it is pending; unused afterwards
}

type opAt struct {
	time int64
	id   chain.OpID
}

// windowChange records what an entry changed in the window, so that truncating it can be undone.
type windowChange struct {
	// added is the opID that the entry put, if hasAdded is set. replaced is its earlier mark, if
	// hasReplaced is set.
	added       chain.OpID
	hasAdded    bool
	replaced    opMark
	hasReplaced bool
	dropped     []droppedMark
}

type droppedMark struct {
	id    chain.OpID
	mark  opMark
	moved int // by how much head moved
}

func newWindow() window { return window{marks: map[chain.OpID]opMark{}} }

// put adds the mark of an op row.
func (w *window) put(id chain.OpID, time int64, seq uint64, c *windowChange) {
	c.added, c.hasAdded = id, true
	c.replaced, c.hasReplaced = w.marks[id]
	w.marks[id] = opMark{time: time, seq: seq}
	w.order = append(w.order, opAt{time, id})
}

// drop removes the mark of an op row that was deleted.
func (w *window) drop(id chain.OpID, time int64, c *windowChange) {
	m, ok := w.marks[id]
	if !ok || m.time != time {
		return
	}
	delete(w.marks, id)
	d := droppedMark{id: id, mark: m}
	for w.head < len(w.order) && !w.live(w.order[w.head]) {
		w.head++
		d.moved++
	}
	c.dropped = append(c.dropped, d)
}

func (w *window) live(o opAt) bool {
	m, ok := w.marks[o.id]
	return ok && m.time == o.time
}

// undo reverts the changes of one entry. Entries must be undone newest first.
func (w *window) undo(c *windowChange) {
	for i := len(c.dropped) - 1; i >= 0; i-- {
		d := &c.dropped[i]
		w.marks[d.id] = d.mark
		w.head -= d.moved
	}
	if !c.hasAdded {
		return
	}
	w.order = w.order[:len(w.order)-1]
	if c.hasReplaced {
		w.marks[c.added] = c.replaced
	} else {
		delete(w.marks, c.added)
	}
}

// commit releases the places of an entry whose changes will not be undone.
func (w *window) commit(c *windowChange) {
	for i := range c.dropped {
		w.free += c.dropped[i].moved
	}
	if w.free > 1024 && w.free > len(w.order)/2 {
		w.order = append([]opAt(nil), w.order[w.free:]...)
		w.head, w.free = w.head-w.free, 0
	}
	if w.peak = max(w.peak, len(w.marks)); w.peak > 1024 && len(w.marks) < w.peak/8 { // a map never shrinks
		w.marks, w.peak = maps.Collect(maps.All(w.marks)), len(w.marks)
	}
}

// lookup returns the mark of an opID that is in the window at time now.
func (w *window) lookup(id chain.OpID, now int64) (opMark, bool) {
	m, ok := w.marks[id]
	return m, ok && m.time >= now-Window
}

// expiryOf returns the time at which the oldest n op rows have left the window. ok is false if there are fewer.
func (w *window) expiryOf(n int) (at int64, ok bool) {
	if w.head+n > len(w.order) {
		return 0, false
	}
	return w.order[w.head+n-1].time + Window + 1, true
}

// expired returns the keys of up to max op rows that have left the window at time now.
func (w *window) expired(now int64, max int) [][]byte {
	var keys [][]byte
	for i := w.head; i < len(w.order) && len(keys) < max; i++ {
		o := w.order[i]
		if o.time >= now-Window {
			break
		}
		if w.live(o) {
			keys = append(keys, opKey(o.time, o.id))
		}
	}
	return keys
}
