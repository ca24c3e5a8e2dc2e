package wal

// Items are committed in groups. Before the log writes a group that does not begin with an item of maintenance, it
// makes sure that the active segment and the next one have room for it. So such a group never needs the last free
// segment. This works because a group is much smaller than a segment, or a single record.

// maxGroup returns the maximum size of a group of several records.
func (l *Log) maxGroup() int64 { return l.cfg.Segments.SegmentSize() / 8 }

// roomFor returns the room in the active segment that is enough for a group of this size. It includes the headers and
// the padding of the batches, and the end mark.
func (l *Log) roomFor(size int64) int64 { return 2 * max(size, l.maxGroup()) }

// size returns an upper bound of the size of records.
func size(records []Encoder) (n int64) {
	for _, r := range records {
		n += r.Size()
	}
	return n
}

// split divides an item into parts that fit in a group. The last one has its Done function.
func (l *Log) split(it Item) (parts []Item) {
	if it.Err != nil {
		return []Item{it}
	}
	part, from := it, 0
	for i, r := range it.Records {
		n := r.Size()
		if i > from && part.size+n > l.maxGroup() {
			part.Records, part.Done = it.Records[from:i], nil
			parts = append(parts, part)
			part, from = Item{Done: it.Done, Bulk: it.Bulk, BlocksReads: it.BlocksReads}, i
		}
		part.size += n
	}
	part.Records = it.Records[from:]
	return append(parts, part)
}

// group returns how many of the items to commit together, and their size, which is 0 if nothing will be written. An
// item with Prepare begins a group, so that everything before it is published.
func (l *Log) group(items []Item) (n int, size int64) {
	for i := range items {
		it := &items[i]
		if i > 0 && (it.Prepare != nil || size+it.size > l.maxGroup()) {
			return i, size
		}
		size += it.size
	}
	return len(items), size
}

// writeItems commits the items in the ready queue. While it writes and syncs one group, the
// queue collects the next.
func (l *Log) writeItems() {
	var spare []Item
	for {
		items, ok := l.ready.take(spare)
		if !ok {
			return
		}
		l.pace.beginPass()
		for rest := items; len(rest) > 0; {
			rest = l.writeGroup(rest)
		}
		clear(items)
		l.pace.endPass(len(items))
		spare = items
	}
}

// writeGroup commits the first items, or waits until there is room for them. It returns the items that are left.
func (l *Log) writeGroup(items []Item) (rest []Item) {
	n, size := l.group(items)
	var full error
	if size > 0 {
		full = l.ensureRoom(size)
	}
	switch {
	case full == nil:
		l.commit(items[:n])
		return items[n:]
	case items[0].urgent:
		l.commit(items[:1]) // the others wait
		return l.awaitRoom(items[1:], 0, full, true /* lent */)
	}
	return l.awaitRoom(items, size, full, false /* lent */)
}
