package store

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/disktest"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// shuffledStore returns a store with n payloads and n chunks, whose keys are in no order.
func shuffledStore(t *testing.T, cfg Config, n, payloadSize, chunkSize int) *Store {
	s, err := Open(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() }) // the test may have closed it
	require.NoError(t, appendAll(s, created(), CreateReplica(dt, chain.KindData)))
	for i, id := range rand.New(rand.NewPCG(1, 0)).Perm(n) {
		commit(t, s, ix, entryOf(uint64(i+1), bodyRow(fmt.Sprint(id+1)), chunkBytes(id+1, payloadSize)))
		require.NoError(t, writeChunk(s, dt, id+1, chunkSize))
	}
	return s
}

func locateRow(t *testing.T, s *Store, key []byte) (l Located, ok bool) {
	_, err := s.rows.row(key, func(v []byte) (err error) { l, ok, err = s.locator.locate(key, v); return err })
	require.NoError(t, err)
	return l, ok
}

func payloadKey(id int) []byte { return append(replicaKey(ix, subRows), fmt.Sprint(id)...) }

// compactLog copies all live records, in the order of their keys.
func compactLog(t *testing.T, s *Store) {
	newest := s.segs.ByKind(segment.Record)
	g := newest[len(newest)-1]
	require.NoError(t, s.RepairSegment(g.FileNum, g.UseNum, true /* hasDamagedRecords */))
	finishRepair(t, s)
}

func TestVerifyAndCheckFollowTheDisk(t *testing.T) {
	const n, payloadSize, chunkSize = 1000, 8 << 10, 16 << 10
	mem := vfs.NewMem()
	disk := disktest.New(mem)
	// Pebble's cache has the rows of so small a store, and background work must not count.
	disk.Ignore = func(op vfs.Op) bool { return !op.Direct && !strings.Contains(op.Name, sortDir) }
	cfg := testConfig(disk)
	cfg.SegmentSize, cfg.forwardFrom = 8<<20, 1000
	s := shuffledStore(t, cfg, n, payloadSize, chunkSize)
	pass := func(sortBytes int) disktest.Counts {
		s.cfg.SortBytes = sortBytes
		disk.Take()
		sum, err := verifyPass(s)
		require.NoError(t, err)
		require.False(t, s.HadDamage())
		counts := disk.Take()
		t.Logf("memory %d: %+v, progress %d of %d", sortBytes, counts, sum.Bytes, s.EstimatePassBytes())
		require.InEpsilon(t, s.EstimatePassBytes(), sum.Bytes, 0.1)
		require.Less(t, counts.ReadBytes, sum.Bytes*5/4, "each byte is read once")
		return counts
	}
	const maxSeeks, hundredth = 40, 2 * n * 90 / 100
	require.Less(t, pass(0).Seeks, maxSeeks)
	spilled := pass(hundredth)
	require.Positive(t, spilled.WrittenBytes)
	require.Less(t, spilled.Seeks, maxSeeks)

	compactLog(t, s)
	for id := 1; id <= n; id += 3 { // as repairs would
		require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(id)})))
		require.NoError(t, writeChunk(s, dt, n+id, chunkSize))
	}
	s.cfg.SortBytes = hundredth
	disk.Take()
	_, err := verifyPass(s)
	require.NoError(t, err)
	require.Less(t, disk.Take().Seeks, maxSeeks)

	require.NoError(t, s.Close())
	disk = disktest.New(mem)
	disk.Ignore = func(op vfs.Op) bool { return !strings.Contains(op.Name, segDir) }
	cfg.FS, cfg.SortBytes = disk, hundredth
	report, err := Check(cfg)
	require.NoError(t, err)
	require.Empty(t, report.Findings)
	require.Less(t, disk.Take().Seeks, maxSeeks)
}

// sectors makes reads of some blocks fail, until they are written again.
type sectors struct {
	mu  sync.Mutex
	bad map[string][]int64
}

func (b *sectors) check(op vfs.Op) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	isHit := func(off int64) bool { return op.Off < off+format.Block && off < op.Off+op.N }
	if op.Kind == vfs.OpWrite {
		b.bad[op.Name] = slices.DeleteFunc(b.bad[op.Name], isHit)
	}
	if op.Kind == vfs.OpRead && slices.ContainsFunc(b.bad[op.Name], isHit) {
		return vfs.ErrIO
	}
	return nil
}

// scrubbedStore is a store, and the truth about its rows.
type scrubbedStore struct {
	*Store
	t       *testing.T
	rng     *rand.Rand
	mem     *vfs.Mem
	sectors sectors
	// keys has the rows of all chunks and payloads. isDamaged has those that a pass must report, unless isRemoved has them too.
	keys                 [][]byte
	isDamaged, isRemoved map[string]bool
	hasDamagedLog        bool
}

func newScrubbedStore(t *testing.T, seed uint64) *scrubbedStore {
	const n, chunkSize = 80, 130_000
	d := &scrubbedStore{t: t, rng: rand.New(rand.NewPCG(seed, 0)), mem: vfs.NewMem(), isDamaged: map[string]bool{}, isRemoved: map[string]bool{}}
	d.sectors.bad = map[string][]int64{}
	cfg := testConfig(&vfs.Hook{FS: d.mem, Before: d.sectors.check})
	cfg.SegmentSize, cfg.forwardFrom, cfg.SortBytes, cfg.rereadsAtOnce = 2<<20, 1000, 2000, true
	d.Store = shuffledStore(t, cfg, n, 50_000, chunkSize)
	for id := 1; id <= n; id++ {
		offset := d.rng.IntN(chunkSize)
		require.NoError(t, cloneChunk(t, d.Store, headerOf(n+id, 1+d.rng.IntN(chunkSize-offset)), 1+d.rng.IntN(n/4), uint32(offset)))
		d.keys = append(d.keys, payloadKey(id), chunkRowKey(dt, chunkID(id)), chunkRowKey(dt, chunkID(n+id)))
	}
	return d
}

func (d *scrubbedStore) pick() (key []byte, l Located, exists bool) {
	key = d.keys[d.rng.IntN(len(d.keys))]
	l, exists = locateRow(d.t, d.Store, key)
	return key, l, exists
}

// damageBytes changes a byte of a chunk or payload, or makes its sector unreadable.
func (d *scrubbedStore) damageBytes() {
	_, hit, _ := d.pick()
	name := "d/" + segmentFile(d.segs.Views(hit.Segment, hit.Segment, 1, segment.Record, segment.Chunk)[0].FileNum)
	off, size := hit.Offset+d.rng.Int64N(int64(hit.Size)), int64(1)
	if d.rng.IntN(2) == 0 {
		invertByte(d.t, d.mem, name, func([]byte) int { return int(off) })
	} else {
		off, size = off-off%format.Block, format.Block
		d.sectors.mu.Lock()
		d.sectors.bad[name] = append(d.sectors.bad[name], off)
		d.sectors.mu.Unlock()
	}
	d.hasDamagedLog = d.hasDamagedLog || hit.chunk == nil
	for _, key := range d.keys {
		if l, _ := locateRow(d.t, d.Store, key); l.Segment == hit.Segment && l.Offset < off+size && off < l.Offset+int64(l.Size) {
			d.isDamaged[string(key)] = true
		}
	}
}

// damageRow makes a row point at other bytes, or at none.
func (d *scrubbedStore) damageRow() {
	key, l, _ := d.pick()
	fileNum, useNum, off := &l.place.FileNum, &l.place.UseNum, &l.place.Off
	if l.chunk != nil {
		fileNum, useNum, off = &l.chunk.extent.FileNum, &l.chunk.extent.UseNum, &l.chunk.extent.Off
	}
	switch d.rng.IntN(4) {
	case 0:
		*fileNum++
	case 1:
		*useNum += 1000
	case 2:
		*off += format.Block
	case 3:
		*off += d.cfg.SegmentSize
	}
	value := appendPlace(appendRowHead(nil, rowHead{tag: tagPlace, useNum: *useNum}), l.place)
	if l.chunk != nil {
		value = appendChunk(binary.AppendUvarint([]byte{1}, 1), l.chunk)
	}
	require.NoError(d.t, d.rows.Set(key, value, pebble.NoSync))
	d.isDamaged[string(key)] = true
}

// change sometimes removes a chunk or compacts the log.
func (d *scrubbedStore) change() {
	if key, l, _ := d.pick(); l.chunk != nil && d.rng.IntN(4) == 0 {
		require.NoError(d.t, appendAll(d.Store, Remove(dt, []chain.ChunkID{l.Header.ID})))
		require.NoError(d.t, d.Maintain())
		d.isRemoved[string(key)] = true
	}
	if d.rng.IntN(100) == 0 {
		compactLog(d.t, d.Store)
	}
}

// pass returns the rows that a pass reports. It saves and loads some cursors, as a crash would. during runs before each row.
func (d *scrubbedStore) pass(during func()) (reported []string) {
	for step := (Step{}); !step.Done; {
		at := step.Cursor
		if d.rng.IntN(2) == 0 {
			saved, err := json.Marshal(at)
			require.NoError(d.t, err)
			at.Close()
			at = Cursor{}
			require.NoError(d.t, json.Unmarshal(saved, &at))
		}
		var err error
		step, err = d.Verify(at, func(Key) bool { during(); return true })
		require.NoError(d.t, err)
		for _, p := range step.DamagedPayloads {
			reported = append(reported, string(append(replicaKey(p.Key, subRows), p.Row...)))
		}
	}
	for _, c := range d.Damaged() {
		reported = append(reported, string(chunkRowKey(c.Key, c.ID)))
	}
	return reported
}

func TestVerifyReportsExactlyTheDamagedRows(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			d, during := newScrubbedStore(t, seed), func() {}
			for range 6 {
				d.damageBytes()
			}
			switch seed % 3 {
			case 0:
				during = d.change
			case 1:
				d.mem.SetCapacity(d.mem.Used())
				fallthrough
			default:
				for range 6 {
					d.damageRow()
				}
			}
			lastRepair := d.damage.LogRepair.BeganAt()
			reported := d.pass(during)
			for _, key := range d.keys {
				isReported, isDamaged := slices.Contains(reported, string(key)), d.isDamaged[string(key)]
				require.True(t, isReported == isDamaged || isDamaged && d.isRemoved[string(key)], "%q: reported: %t", key, isReported)
			}
			if seed%3 != 0 {
				require.Equal(t, d.hasDamagedLog, d.damage.LogRepair.BeganAt() != lastRepair)
			}
		})
	}
}

// Release 0.4 saves only Key in this phase, and drops the fields that it does not know.
func TestVerifyContinuesTheCursorsOfBothOrders(t *testing.T) {
	d := newScrubbedStore(t, 1)
	step, err := d.Verify(Cursor{Phase: 2, Key: d.keys[0]}, func(Key) bool { return true })
	require.NoError(t, err)
	step.Cursor.Close()
	require.Equal(t, d.keys[0], step.Cursor.Key, "0.4 continues where it was")
	require.Positive(t, step.Cursor.LogNext)
	invertByte(t, d.mem, segmentPath(d.Store, segment.Record), func([]byte) int { return segment.HeaderBytes + 65 })
	for step.Cursor.LogNext, step.Cursor.LogOffset = 0, 0; !step.Done; {
		step, err = d.Verify(step.Cursor, func(Key) bool { return true })
		require.NoError(t, err)
	}
	require.EqualValues(t, 1, d.DamagedReads(), "the log is verified from its beginning")
}

func TestVerifyCanPauseAndStopWhileItSorts(t *testing.T) {
	s := shuffledStore(t, testConfig(vfs.NewMem()), 1, 1000, 1000)
	b := s.rows.NewBatch()
	for i := range rowsForEachIterator {
		require.NoError(t, b.Set(payloadKey(i+2), appendRowHead(nil, rowHead{}), nil))
	}
	require.NoError(t, b.Commit(pebble.NoSync))
	_, err := s.Verify(Cursor{Phase: 2, Pace: func(int64) error {
		require.True(t, s.pins.isClear(s.pins.retire()))
		return io.ErrNoProgress
	}}, func(Key) bool { return true })
	require.ErrorIs(t, err, io.ErrNoProgress)
}
