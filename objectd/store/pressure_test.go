package store

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// pressureObject fills whole blocks of the log, so that padding adds no dead bytes.
const pressureDisk, pressureObject = 128 << 20, 64<<10 - 200

// pressureTest is a store with objects in its log.
type pressureTest struct {
	*Store
	t    *testing.T
	reg  *prometheus.Registry
	seq  uint64
	body []byte
}

func withPressure(t *testing.T, run func(*testing.T, *pressureTest)) {
	synctest.Test(t, func(t *testing.T) {
		p := &pressureTest{t: t, reg: prometheus.NewRegistry(), body: make([]byte, pressureObject)}
		cfg := testConfig(newDisk(pressureDisk))
		cfg.SegmentSize, cfg.copyBytes, cfg.Registerer = 1040<<10, 64<<10, p.reg
		cfg.ReplayBytes, cfg.fewRows = cfg.SegmentSize, 1
		var err error
		p.Store, err = Open(cfg)
		require.NoError(t, err)
		defer p.Close()
		require.NoError(t, appendAll(p.Store, created()))
		run(t, p)
	})
}

func (p *pressureTest) write(object int) {
	p.seq++
	commit(p.t, p.Store, ix, entryOf(p.seq, bodyRow(fmt.Sprint(object)), p.body))
	time.Sleep(50 * time.Millisecond)
}

// deleteTenths deletes some tenths of the first n objects, from all segments. It returns their size.
func (p *pressureTest) deleteTenths(n, tenths int) float64 {
	var rows tablet.Rows
	for i := range n {
		if i%10 < tenths {
			rows.Deletes = append(rows.Deletes, fmt.Append(nil, i))
		}
	}
	p.seq++
	commit(p.t, p.Store, ix, entryOf(p.seq, rows, nil))
	return float64(len(rows.Deletes) * pressureObject)
}

func (p *pressureTest) metric(name string) float64 { return metric(p.t, p.reg, "catena_store_"+name) }

// churn fills some percent of the disk with objects, and then overwrites half as many. It calls check after each overwrite,
// and returns the bytes that compaction has copied for each overwritten byte.
func (p *pressureTest) churn(percent int, check func()) float64 {
	objects := pressureDisk * percent / 100 / pressureObject
	live := float64(objects * pressureObject)
	for i := range objects {
		p.write(i)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	var peak float64
	for range objects / 2 {
		p.write(rng.IntN(objects))
		peak = max(peak, float64(p.Stats().Used)/live)
		check()
	}
	cost := p.metric("compaction_bytes_total") / (live / 2)
	p.t.Logf("at most %.3f times the live bytes, %.1f bytes copied per byte", peak, cost)
	require.Less(p.t, peak, 1.3)
	return cost
}

// Regression: dead records grew until the disk was nearly full.
func TestOverwritesDoNotFillAStoreThatIsTwoThirdsFull(t *testing.T) {
	longtest.Skip(t)
	withPressure(t, func(t *testing.T, p *pressureTest) {
		require.Less(t, p.churn(60, func() { require.False(t, p.NearlyFull()) }), float64(maxCopyCost))
	})
}

// With the reserve and the dead records that maxCopyCost allows, this store is nearly full at times.
func TestOverwritesAtSeventyPercentStayWithinTheirSpace(t *testing.T) {
	longtest.Skip(t)
	withPressure(t, func(t *testing.T, p *pressureTest) {
		require.Less(t, p.churn(70, func() { require.Positive(t, p.FreeNow()) }), float64(maxCopyCost))
	})
}

// Regression: compaction stopped as soon as a tenth of the disk was free.
func TestSpaceReturnsAfterAStoreWasFull(t *testing.T) {
	longtest.Skip(t)
	withPressure(t, func(t *testing.T, p *pressureTest) {
		objects := 0
		for ; p.FreeNow() > 0; objects++ {
			p.write(objects)
		}
		require.EqualValues(t, 1, p.metric("nearly_full"))
		require.Positive(t, p.metric("kept_bytes"))
		deleted := p.deleteTenths(objects, 4)
		time.Sleep(scanEvery)
		st, copied := p.Stats(), p.metric("compaction_bytes_total")
		require.Less(t, float64(st.Used-st.Kept)/(float64(objects*pressureObject)-deleted), 1.1)
		require.Positive(t, copied)
		require.Less(t, copied, 2*deleted)
		time.Sleep(2 * scanEvery)
		require.Equal(t, copied, p.metric("compaction_bytes_total"), "compaction has ended")
	})
}

// Regression: large rows were scanned only when the log had grown by a quarter. Without new objects, deletes freed nothing.
func TestDeletesAloneFreeTheLogOfALargeIndex(t *testing.T) {
	withPressure(t, func(t *testing.T, p *pressureTest) {
		const objects = 300
		for i := range objects {
			p.write(i)
		}
		deleted := p.deleteTenths(objects, 4)
		time.Sleep(scanEvery)
		require.InEpsilon(t, deleted, p.metric("dead_bytes"), 0.25)
		require.Less(t, p.metric("compaction_bytes_total"), deleted/10, "only images are written while most records are live")
		before := p.Stats().Used
		deleted = p.deleteTenths(objects, 9)
		time.Sleep(scanEvery)
		require.Less(t, p.Stats().Used, before/2)
		require.Less(t, p.metric("compaction_bytes_total"), deleted)
	})
}

// Regression: the end of a segment that was too short for another chunk kept its blocks until all chunks were removed.
func TestTheUnusedEndOfAChunkSegmentIsFreed(t *testing.T) {
	const size, end = 232 << 10, 56 << 10
	cfg := testConfig(vfs.NewOS()) // holes free nothing in memory
	cfg.Dir, cfg.SegmentSize = t.TempDir()+"/d", segment.HeaderBytes+2*size+end
	s, err := Open(cfg)
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, appendAll(s, CreateReplica(dt, chain.KindData)))
	require.NoError(t, writeChunk(s, dt, 1, size))
	require.NoError(t, writeChunk(s, dt, 2, size))
	require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(1)})))
	require.NoError(t, s.Maintain())
	allocated, err := s.segs.AllocatedBytes(s.segs.ByKind(segment.Chunk)[0])
	require.NoError(t, err)
	require.Less(t, allocated, int64(size+end))
	require.NoError(t, writeChunk(s, dt, 3, 100))
	require.Equal(t, 2, s.Stats().ChunkSegments, "a full disk may have no blocks for a write to a hole")
	got, err := readChunk(s, dt, chunkID(2), 0, size)
	require.NoError(t, err)
	require.Equal(t, chunkBytes(2, size), got)
}
