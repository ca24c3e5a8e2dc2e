package segment

import "slices"

// The oldest record segments are freed, so the log may begin at any record, and a start reads only its end. Header.Follows
// tells a freed segment from a lost one. Invariant: it names an absent segment only if that was lost.

// LacksBeginning reports whether the oldest record segments were lost.
func (d *Dir) LacksBeginning() bool {
	log := d.Oldest(Record, 1)
	return len(log) > 0 && d.isAfterGap(log, 0)
}

// HasBeginning reports whether the header of the oldest record segment proves that the log begins there.
func (d *Dir) HasBeginning() bool {
	log := d.Oldest(Record, 1)
	d.mu.RLock()
	defer d.mu.RUnlock()
	return len(log) > 0 && log[0].begins
}

// HasGap reports whether any record segment before the newest one was lost.
func (d *Dir) HasGap() bool {
	log := d.ByKind(Record)
	for i := range log {
		if d.isAfterGap(log, i) {
			return true
		}
	}
	return false
}

// FollowsGap reports whether the record segment before g was lost.
func (d *Dir) FollowsGap(g *File) bool {
	log := d.ByKind(Record)
	return d.isAfterGap(log, slices.Index(log, g))
}

// isAfterGap reports whether the predecessor of log[i] is absent.
func (d *Dir) isAfterGap(log []*File, i int) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	follows := log[i].follows
	return follows != 0 && (i == 0 || log[i-1].UseNum != follows)
}

// AvoidUsedFileNums keeps new files from using any name that an earlier one may have had, so that an operator can restore a
// lost file. No file number exceeds the highest use number.
func (d *Dir) AvoidUsedFileNums() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lastAvoided = uint32(d.lastUseNum)
}

// AdvanceBeginning makes the second record segment the beginning of the log, durably. It must be called before the oldest
// one is freed. oldestLive is the oldest use number to which a row refers. A gap stays visible until all older segments
// are freed and no row refers to the lost one.
func (d *Dir) AdvanceBeginning(oldestLive uint64) error {
	log := d.Oldest(Record, 2)
	if len(log) < 2 || oldestLive < log[0].UseNum || d.isAfterGap(log, 1) {
		return nil
	}
	g := log[1]
	g.headerMu.Lock()
	defer g.headerMu.Unlock()
	h := Header{Kind: Record, Size: d.cfg.Size, Store: d.cfg.Store, FileNum: g.FileNum, UseNum: g.UseNum, Floor: g.floor, Begins: true}
	return d.replaceHeader(g, h, func() { g.follows, g.begins = 0, true })
}
