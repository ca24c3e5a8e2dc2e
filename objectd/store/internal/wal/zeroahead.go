package wal

// A file system marks preallocated blocks as unwritten. The sync after the first write to one must therefore commit the journal
// too, which costs a hard disk a second seek and a second flush. So the log writes zeros ahead of its end, and one commit of the
// journal serves many groups. That writes these bytes twice, so it happens only for small groups on a slow disk.

const (
	// zeroStep takes a hard disk about as long as one flush. It saves at least seven.
	zeroStep       = 1 << 20
	maxZeroedGroup = zeroStep / 8
)

// zeroAhead writes zeros after a group of this size, if that has reached the end of the earlier ones. The group's sync covers them.
func (l *Log) zeroAhead(groupBytes int64) error {
	g, segs := l.tail.seg, l.cfg.Segments
	// A file system that copies on write needs new blocks for the zeros, which a disk that is low on space cannot spare.
	if g.end < g.zeroed || groupBytes > maxZeroedGroup || !l.pace.isSlow() || segs.IsLowOnSpace() {
		return nil
	}
	g.zeroed = min(g.end+zeroStep, segs.Writable(g.File))
	l.tail.hasZeros = true
	defer l.calls.Begin()()
	if _, err := g.WriteAt(make([]byte, g.zeroed-g.end), g.end); err != nil {
		return l.cfg.Failure.Fail("write log", err)
	}
	return nil
}

// uncacheZeros drops zeros from the page cache once they are synced. Linux may keep them in large pages, and would count
// a whole one as written for each small group.
func (l *Log) uncacheZeros() {
	if t := &l.tail; t.hasZeros {
		t.seg.Uncache(t.seg.end, t.seg.zeroed-t.seg.end)
		t.hasZeros = false
	}
}
