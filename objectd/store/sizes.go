package store

import (
	"bytes"
	"maps"
	"sync/atomic"

	"catena/chain"
	"catena/chain/codec"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store/internal/counts"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/space"
)

// sizeTracker holds the result of the last scan of the rows, and tracks whether it is outdated.
type sizeTracker struct {
	// last is nil before the first scan.
	last atomic.Pointer[measured]
	// drops counts the replicas that were dropped or have deleted a range, and splits those that have passed one to a child.
	drops, splits atomic.Int64
}

// isMeasured reports whether the rows were scanned after the newest drop or split of a replica.
func (t *sizeTracker) isMeasured() bool {
	m := t.last.Load()
	return m != nil && m.drops == t.drops.Load() && m.splits == t.splits.Load()
}

// replicaSizes is the space that the rows and the content of each replica take.
type replicaSizes map[Key]int64

// measured is the result of a scan. It is outdated when a replica was dropped or split after the scan began.
type measured struct {
	scanStart
	sizes   replicaSizes
	middles map[Key]Middle
}

// rest returns the size of a replica minus tally.Written, which changes between scans.
func (m *measured) rest(k Key) int64 {
	size, ok := m.sizes[k]
	if !ok {
		return 0
	}
	return size - m.tallies[k].Written
}

// scanStart is the state of the store when a scan began.
type scanStart struct {
	drops, splits int64
	shares        map[Key]*share
	tallies       map[Key]counts.Tally
}

// sizeScan is the state of a scan that measures the replicas.
type sizeScan struct {
	space *space.Space
	measured
	// owners indexes the shares at the start. The index of the store lags behind them during a split.
	owners  shareIndex
	samples map[Key]*rowSampler
}

func (m *maintenance) beginSizeScan() *sizeScan {
	start := scanStart{drops: m.sizes.drops.Load(), splits: m.sizes.splits.Load(), shares: m.replicas.shares(), tallies: m.replicas.tallies()}
	return &sizeScan{m.space, measured{start, replicaSizes{}, map[Key]Middle{}}, newShareIndex(start.shares), map[Key]*rowSampler{}}
}

func (m *sizeScan) result() *measured {
	for k, sample := range m.samples {
		m.middles[k] = Middle{Bytes: sample.bytes, Key: sample.keys.Middle()}
	}
	return new(m.measured)
}

// measureSplits updates the sizes of the parents and children of new splits. A scan of all rows for each split would make the
// growth of a bucket quadratic. It returns false if that scan is needed anyway: after a drop or an error.
func (m *maintenance) measureSplits() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	last := m.sizes.last.Load()
	if last == nil || last.drops != m.sizes.drops.Load() {
		return false
	}
	if last.splits == m.sizes.splits.Load() {
		return true
	}
	scan := m.beginSizeScan()
	scan.drops, scan.tallies, scan.sizes, scan.middles = last.drops, last.tallies, maps.Clone(last.sizes), maps.Clone(last.middles)
	for k, sh := range scan.shares {
		if old := last.shares[k]; old != nil && bytes.Equal(old.end, sh.end) {
			continue
		}
		if err := m.rescan(scan, k, sh); err != nil {
			return false
		}
	}
	m.sizes.last.Store(scan.result())
	m.saveScan()
	return true
}

// rescan replaces the measurement of a replica with a share.
func (m *maintenance) rescan(scan *sizeScan, k Key, sh *share) error {
	delete(scan.sizes, k)
	delete(scan.middles, k)
	for _, rows := range tablet.Spans(sh.start, sh.end) {
		keys := sh.locate(k, rows)
		err := m.scan(m.rows, keys.From, func(key, v []byte, _ uint64, size int64) (bool, error) {
			if bytes.Compare(key, keys.To) >= 0 {
				return false, nil
			}
			return true, scan.add(key, v, size)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// ChainSizes returns the space that the replica of each chain takes, without what it has deleted. It is
// nil until the rows were scanned after the newest drop of a replica, and that replica's space is free.
// Otherwise it is as old as the last scan, which is repeated when the log has grown by a quarter. Only a growth
// by new chunks counts at once, because they hardly add to the log.
//
// A full disk may have no space for the flush that precedes the scan. The masters need the sizes to take chains off the
// disk, so the result then is that of the last scan, with the dropped replicas.
func (s *Store) ChainSizes() map[chain.ChainID]int64 {
	m := s.sizes.last.Load()
	if m == nil || !s.sizes.isMeasured() && s.LastFree() > 0 {
		return nil
	}
	out := m.sizes.byChain()
	for k, t := range s.replicas.tallies() {
		if size := m.rest(k) + t.Written; size > out[k.Chain] {
			out[k.Chain] = size
		}
	}
	return out
}

// RowSize returns the approximate number of bytes that a snapshot row adds to the size of its replica.
func RowSize(r *index.Row) int {
	const head = 8 // a typical rowHead
	return 2*(prefixLen+len(r.Key)+head+len(r.Value)) + len(r.Payload)
}

// byChain returns the size of the largest replica of each chain.
func (z replicaSizes) byChain() map[chain.ChainID]int64 {
	out := map[chain.ChainID]int64{}
	for k, size := range z {
		out[k.Chain] = max(out[k.Chain], size)
	}
	return out
}

// add adds a row. record is the length of its record in the log.
func (m *sizeScan) add(key, v []byte, record int64) error {
	k, sub, row, ok := m.owners.parseOwnedKey(key)
	if !ok {
		return nil // a quarantined chunk belongs to no replica
	}
	size := record + int64(len(key)+len(v)) // the record, and the row itself
	if sub == subChunks {
		var c sealedChunk
		if err := c.parseSizes(v); err != nil {
			return err
		}
		size += int64(c.extent.N) / int64(m.space.Refs(c.extent)) // clones share the content
	} else if tablet.CountsForSplit(row) {
		if m.samples[k] == nil {
			m.samples[k] = &rowSampler{}
		}
		m.samples[k].add(row, size)
	}
	m.sizes[k] += size
	return nil
}

// parseSizes sets only the extent, the size and the clone flag from a chunk row. It is cheaper than parseChunkRow, because a scan
// reads every chunk row of a store.
func (c *sealedChunk) parseSizes(v []byte) (err error) {
	if v, err = skipRecord(v); err != nil {
		return err
	}
	e := &c.extent
	return format.Fields(v, func(f codec.Field) error {
		switch f.Num {
		case 14:
			c.header.Size = uint32(f.Value)
		case 15:
			e.FileNum = uint32(f.Value)
		case 16:
			e.UseNum = f.Value
		case 17:
			e.Off = int64(f.Value)
		case 18:
			e.N = uint32(f.Value)
		case 21:
			c.clone = true
		}
		return nil
	})
}
