package store

import (
	"maps"

	"catena/chain"
	"catena/chain/codec"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/space"
)

// replicaSizes is the space that the rows and the content of each replica take.
type replicaSizes map[Key]int64

// measured is the result of a scan. It is outdated when a replica was dropped or split after the scan began.
type measured struct {
	chains map[chain.ChainID]int64
	// rest is the size of each replica minus tally.written, which changes between scans.
	rest    replicaSizes
	middles map[Key]Middle
	drops   int64
}

// sizeScan is the state of a scan that measures the replicas.
type sizeScan struct {
	s *Store
	// drops and tallies are those at the start.
	drops   int64
	tallies map[Key]tally
	sizes   replicaSizes
	samples map[Key]*rowSampler
}

func (s *Store) beginSizeScan() *sizeScan {
	return &sizeScan{s: s, drops: s.drops.Load(), tallies: s.tallies(), sizes: replicaSizes{}, samples: map[Key]*rowSampler{}}
}

func (m *sizeScan) result() *measured {
	out := &measured{chains: m.sizes.byChain(), rest: replicaSizes{}, middles: map[Key]Middle{}, drops: m.drops}
	for k, size := range m.sizes {
		out.rest[k] = size - m.tallies[k].written
	}
	for k, sample := range m.samples {
		out.middles[k] = Middle{Bytes: sample.bytes, Key: sample.keys.Middle()}
	}
	return out
}

// ChainSizes returns the space that the replica of each chain takes, without what it has deleted. It is
// nil until the rows were scanned after the newest drop of a replica, and that replica's space is free.
// Otherwise it is as old as the last scan, which is repeated when the log has grown by a quarter. Only a growth
// by new chunks counts at once, because they hardly add to the log.
//
// A full disk may have no space for the flush that precedes the scan. The masters need the sizes to take chains off the
// disk, so the result then is that of the last scan, with the dropped replicas.
func (s *Store) ChainSizes() map[chain.ChainID]int64 {
	m := s.sizes.Load()
	if m == nil || !s.isMeasured() && s.LastFree() > 0 {
		return nil
	}
	out := maps.Clone(m.chains)
	for k, t := range s.tallies() {
		if size := m.rest[k] + t.written; size > out[k.Chain] {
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

// isMeasured reports whether the rows were scanned after the newest drop of a replica.
func (s *Store) isMeasured() bool {
	m := s.sizes.Load()
	return m != nil && m.drops == s.drops.Load()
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
	k, sub, row, ok := m.s.parseOwnedKey(key)
	if !ok {
		return nil // a quarantined chunk belongs to no replica
	}
	size := record + int64(len(key)+len(v)) // the record, and the row itself
	if sub == subChunks {
		e, err := parseChunkExtent(v)
		if err != nil {
			return err
		}
		size += int64(e.N) / int64(max(m.s.space.Refs(e), 1)) // clones share the content
	} else if tablet.IsDivided(row) {
		if m.samples[k] == nil {
			m.samples[k] = &rowSampler{}
		}
		m.samples[k].add(row, size)
	}
	m.sizes[k] += size
	return nil
}

// parseChunkExtent returns the extent in a chunk row. It is cheaper than parseChunkRow, because a scan
// reads every chunk row of a store.
func parseChunkExtent(v []byte) (e space.Extent, err error) {
	if v, err = skipRecord(v); err != nil {
		return e, err
	}
	err = format.Fields(v, func(f codec.Field) error {
		switch f.Num {
		case 15:
			e.Slot = uint32(f.Value)
		case 16:
			e.Inc = f.Value
		case 17:
			e.Off = int64(f.Value)
		case 18:
			e.N = uint32(f.Value)
		}
		return nil
	})
	return e, err
}
