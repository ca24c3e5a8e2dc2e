package store

import (
	"encoding/binary"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"catena/chain/codec"
)

// A scan of all rows takes minutes on a large disk. So the rows keep the result of the last one, and a start goes on from there.
// The result only schedules work and estimates sizes. Segments are freed on the result of a new scan alone.

// lastScan is the value of keyLastScan.
type lastScan struct {
	// replicas is the result of hashReplicas when the scan began.
	replicas uint64
	sizes    []scannedReplica
	// live has all live records. scanned and dead are those of maintenance.
	live    liveness
	scanned int
	dead    int64
	took    time.Duration
}

type scannedReplica struct {
	key Key
	// rest is the result of measured.rest.
	rest   int64
	middle Middle
}

func lastScanSchema(v *codec.Visitor, s *lastScan) {
	codec.Uint(v, 1, &s.replicas)
	codec.List(v, 2, &s.sizes, scannedReplicaSchema)
	codec.Int(v, 3, &s.live.count)
	codec.Int(v, 4, &s.live.bytes)
	codec.Int(v, 5, &s.live.rows)
	codec.Int(v, 6, &s.scanned)
	codec.Int(v, 7, &s.dead)
	codec.Int(v, 8, &s.took)
}

func scannedReplicaSchema(v *codec.Visitor, r *scannedReplica) {
	codec.Uint(v, 1, &r.key.Chain)
	codec.Uint(v, 2, &r.key.Incarnation)
	codec.Int(v, 3, &r.rest)
	codec.Int(v, 4, &r.middle.Bytes)
	v.Bytes(5, &r.middle.Key)
}

// hashReplicas identifies the replicas of the store with their shares.
func (s *scanStart) hashReplicas() uint64 {
	var b []byte
	for _, k := range slices.SortedFunc(maps.Keys(s.tallies), Key.Compare) {
		b = appendReplicaKey(b, k, subMeta)
		if sh := s.shares[k]; sh != nil {
			b = append(binary.AppendUvarint(b, uint64(len(sh.end))), sh.end...)
		}
	}
	return xxhash.Sum64(b)
}

// saveScan stores the result of the last scan, unless a start can repeat that in no time. The caller holds mu.
func (m *maintenance) saveScan() {
	last := m.sizes.last.Load()
	if last == nil || m.rows.areFew() {
		return
	}
	saved := lastScan{replicas: last.hashReplicas(), live: m.live, scanned: m.scanned, dead: m.dead.Load(), took: m.scanTook}
	for k := range last.sizes {
		saved.sizes = append(saved.sizes, scannedReplica{k, last.rest(k), last.middles[k]})
	}
	b := m.rows.NewBatch()
	defer b.Close()
	if b.Set([]byte{keyLastScan}, codec.Append(nil, &saved, lastScanSchema), nil) == nil {
		_ = m.rows.Commit(b, nil) // after an error the store has failed, or closes
	}
}

// loadScan takes the stored result in place of a scan. It reports whether that is still about the same replicas. The caller holds mu.
func (m *maintenance) loadScan() bool {
	if m.rows.areFew() {
		return false
	}
	var saved lastScan
	found, err := m.rows.row([]byte{keyLastScan}, func(v []byte) error {
		return codec.Decode("result of the last scan", slices.Clone(v), &saved, lastScanSchema)
	})
	if err != nil {
		m.cfg.Logger.Warn("cannot read the sizes of the replicas; measuring them again", slog.Any("err", err))
	}
	scan := m.beginSizeScan()
	if !found || saved.replicas != scan.hashReplicas() {
		return false
	}
	for _, r := range saved.sizes {
		scan.sizes[r.key], scan.middles[r.key] = r.rest+scan.tallies[r.key].Written, r.middle
	}
	m.sizes.last.Store(scan.result())
	m.scanAt, m.scanned = saved.scanned+1, saved.scanned
	m.dead.Store(saved.dead)
	m.noteScan(saved.live, saved.took)
	return true
}
