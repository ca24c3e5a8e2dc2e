package data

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
func (j *joiner) countAbsent(theirs []Chunk, isAbsent func(*Chunk) bool) {
	o := &j.order
	o.listed += len(theirs)
	for i := range theirs {
		if isAbsent(&theirs[i]) && !j.copier.hasBytesOf(&theirs[i]) {
			o.absent++
		}
	}
	isWorthwhile := o.absent >= j.cfg.MinOrdered && (o.absent >= o.listed/absentShare || j.disk.state.PassedTo > 0)
	if isWorthwhile && j.cfg.MinOrdered > 0 && !o.hasBegun && !j.copier.lowSpace {
		o.isDue = true
	}
}

func (j *joiner) startPass() {
	j.order = order{hasBegun: true}
	j.askOrdered()
}

// askOrdered requests the next page of the pass. That also tells the source that the bytes of the previous page have arrived.
func (j *joiner) askOrdered() { j.scan.startOrderedPage(j.disk.state.PassedTo) }

// handleOrderedPage copies the chunks of a page. The store refuses space for those that it already has.
func (j *joiner) handleOrderedPage(m MsgPage) {
	if j.scan.phase != scanRemote || m.Req != j.scan.req {
		return
	}
	if !m.InDiskOrder { // the source runs an older release
		m = MsgPage{}
	}
	j.scan.phase, j.scan.last, j.order.reached = scanCopy, !m.More, m.Reached
	for _, c := range m.Chunks {
		if id := c.Header.ID; id.Compare(j.disk.state.SyncedTo) > 0 && j.copier.get(id) == nil && j.ops.creating(id) == nil {
			added := j.copier.add(c)
			added.page, added.isOrdered = true, true
			j.scan.left++
		}
	}
	j.copier.start()
	j.checkPass()
}

// checkPass requests the next page while the chunks of this one are being synced. After the last page, it continues the scan.
func (j *joiner) checkPass() {
	switch {
	case j.scan.phase != scanCopy || j.copier.passNeedsBytes():
	case !j.scan.last && !j.copier.lowSpace:
		if j.order.reached > j.disk.state.PassedTo {
			j.disk.state.PassedTo = j.order.reached
			j.disk.saveState(waitOther)
		}
		j.askOrdered()
	case j.scan.left == 0:
		j.disk.state.PassedTo = 0
		j.startPage()
	}
}

// isOptional reports whether only a pass wants the copy.
func (c *chunkCopy) isOptional() bool { return c.isOrdered && !c.backlog && len(c.clones) == 0 }
