package wal

import (
	"slices"
	"time"

	"catena/objectd/store/internal/segment"
)

// syncChunks moves items from bulk to ready after syncing their chunks.
func (l *Log) syncChunks() {
	defer l.ready.close()
	var spare []Item
	for {
		items, ok := l.bulk.take(spare)
		if !ok {
			return
		}
		items = l.gather(l.gatherCopies(items))
		l.awaitWrites(items)
		err := l.syncContent(items)
		for i := range items {
			if c := items[i].Chunk; c != nil && err == nil && c.Cold {
				c.Segment.Uncache(c.Off, c.N)
			}
			if items[i].Err == nil {
				items[i].Err = err
			}
			items[i].Chunk = nil
		}
		l.ready.put(items...)
		clear(items)
		spare = items
	}
}

// gather adds the items that arrive while the chunks wait for the log: see pace.
func (l *Log) gather(items []Item) []Item {
	for began := time.Now(); l.pace.isLogsTurn() && time.Since(began) < maxYield; {
		if n := chunkBytes(items); n == 0 || n >= largeSync {
			break
		}
		time.Sleep(time.Millisecond)
		items = append(items, l.bulk.poll()...)
	}
	return items
}

// A repair's chunks arrive in bursts. On a slow disk, they wait for each other until copySync bytes have come, or none for copyGap.
const copySync, copyGap, maxCopyWait = 16 << 20, 30 * time.Millisecond, 300 * time.Millisecond

// gatherCopies adds the items that arrive while copies wait for more of them. The chunk of a client ends the wait.
func (l *Log) gatherCopies(items []Item) []Item {
	isAwaited := func(it Item) bool { return it.Chunk != nil && !it.Chunk.IsCopy }
	began := time.Now()
	for last := began; l.pace.isSlow() && time.Since(last) < copyGap && time.Since(began) < maxCopyWait; {
		if n := chunkBytes(items); n == 0 || n >= copySync || slices.ContainsFunc(items, isAwaited) {
			break
		}
		time.Sleep(time.Millisecond)
		if more := l.bulk.poll(); len(more) > 0 {
			items, last = append(items, more...), time.Now()
		}
	}
	return items
}

func chunkBytes(items []Item) (n int64) {
	for i := range items {
		if c := items[i].Chunk; c != nil {
			n += c.N
		}
	}
	return n
}

// awaitWrites waits until the chunks of the items are written, or the store fails. It waits for all of them before
// the first sync, because that covers every chunk in its segment.
func (l *Log) awaitWrites(items []Item) {
	for i := range items {
		if c := items[i].Chunk; c != nil && c.Written != nil {
			select {
			case <-c.Written:
			case <-l.cfg.Failure.Done():
			}
		}
	}
}

// syncContent syncs each segment that has a chunk of the items.
func (l *Log) syncContent(items []Item) error {
	segs := segmentsOf(items)
	if err := l.cfg.Failure.Err(); err != nil || len(segs) == 0 {
		return err
	}
	// If all content is on its way before the first sync, one commit of the file system's journal can serve all segments.
	for i := range items {
		if c := items[i].Chunk; c != nil && c.Written == nil && c.Segment != segs[0] {
			c.Segment.WriteBack(c.Off, c.N)
		}
	}
	for _, g := range segs {
		if err := g.SyncData(); err != nil {
			return l.cfg.Failure.Fail("sync chunks", err)
		}
	}
	l.pace.noteChunkSync()
	return nil
}

// segmentsOf returns the segments of the items' chunks. Those with content in the page cache come first.
func segmentsOf(items []Item) (segs []*segment.File) {
	for i := range items {
		switch c := items[i].Chunk; {
		case c == nil || slices.Contains(segs, c.Segment):
		case c.Written == nil:
			segs = slices.Insert(segs, 0, c.Segment)
		default:
			segs = append(segs, c.Segment)
		}
	}
	return segs
}
