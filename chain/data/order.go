package data

import "slices"

// order is the state of a joiner that copies in the order of its source's disk. Older ids are random, so the scan would seek for each
// chunk. A scan that finds many chunks absent therefore stops copying them. It compares the rest of the joiner's own chunks, and
// waits for a pass over the source's disk. Then it continues from SyncedTo.
//
// Invariant: a pass only adds chunks that the scan has yet to compare, and nothing depends on its result. So its pages may be old,
// incomplete or lost, and it abandons a copy at the first difficulty.
type order struct {
	// listed counts the chunks in the source's pages, and absent those of them that need a copy.
	listed, absent int
	// isDue is set while the scan only compares.
	isDue bool
	// hasBegun is set from the first request of the pass on. Each chunk here was then compared with the source's, or came from it.
	hasBegun bool
	// reached is MsgPage.Reached of the last page.
	reached uint64
}

// absentShare is the inverse of the part of the chunks that a joiner must lack for a pass. In a pass, it looks up the row of each
// chunk that it already has, and on a large disk that is a seek too.
const absentShare = 8

// countAbsent decides from a page of the scan whether a pass is due. A store without room needs the scan, which finds what it can delete.
func (r *Replica) countAbsent(theirs []Chunk, isAbsent func(*Chunk) bool) {
	o := &r.join.order
	o.listed += len(theirs)
	for i := range theirs {
		if _, _, canClone := r.shares.find(&theirs[i]); isAbsent(&theirs[i]) && !canClone {
			o.absent++
		}
	}
	isWorthwhile := o.absent >= r.cfg.MinOrdered && (o.absent >= o.listed/absentShare || r.state.PassedTo > 0)
	if isWorthwhile && r.cfg.MinOrdered > 0 && !o.hasBegun && !r.join.lowSpace {
		o.isDue = true
	}
}

func (r *Replica) startPass() {
	r.join.order = order{hasBegun: true}
	r.askOrdered()
}

// askOrdered requests the next page of the pass. That also tells the source that the bytes of the previous page have arrived.
func (r *Replica) askOrdered() {
	r.reqs++
	r.join.scan = scan{phase: scanRemote, req: r.reqs, isOrdered: true, left: r.join.left}
	r.askPage(&r.join.scan, r.up)
}

// handleOrderedPage copies the chunks of a page. The store refuses space for those that it already has.
func (r *Replica) handleOrderedPage(m MsgPage) {
	j := &r.join
	if j.phase != scanRemote || m.Req != j.req {
		return
	}
	if !m.InDiskOrder { // the source runs an older release
		m = MsgPage{}
	}
	j.phase, j.last, j.order.reached = scanCopy, !m.More, m.Reached
	for _, c := range m.Chunks {
		if id := c.Header.ID; id.Compare(r.state.SyncedTo) > 0 && r.copies[id] == nil && r.byChunk[id] == nil {
			added := r.addCopy(c)
			added.page, added.isOrdered = true, true
			j.left++
		}
	}
	r.startCopies()
	r.checkPass()
}

// checkPass requests the next page while the chunks of this one are being synced. After the last page, it continues the scan.
func (r *Replica) checkPass() {
	j := &r.join
	needsBytes := func(c *chunkCopy) bool { return c.isOptional() && c.state != copySealing }
	switch {
	case j.phase != scanCopy || slices.ContainsFunc(r.copyOrder, needsBytes):
	case !j.last && !j.lowSpace:
		if j.order.reached > r.state.PassedTo {
			r.state.PassedTo = j.order.reached
			r.persistState(waitOther)
		}
		r.askOrdered()
	case j.left == 0:
		r.state.PassedTo = 0
		r.startPage()
	}
}

// isOptional reports whether only a pass wants the copy.
func (c *chunkCopy) isOptional() bool { return c.isOrdered && !c.backlog && len(c.clones) == 0 }
