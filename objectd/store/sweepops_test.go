package store

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store/internal/identity"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

const (
	// sweptChunk is the size of the chunks that exist at the start. From sweptDirect on, writes bypass the page cache.
	sweptChunk  = 70_000
	sweptDirect = 100_000
)

var sweptOperations = []sweptOperation{
	{name: "put", prepare: closedStore(), online: sweepPut},
	{name: "delete", prepare: closedStore(), online: sweepDelete},
	{name: "clone", prepare: closedStore(), online: sweepClone},
	{name: "compaction", prepare: storeWithDeadLog, online: sweepCompaction},
	{name: "recovery", prepare: crashedStore, offline: sweepRecovery},
	{name: "recovery without rows", prepare: closedStore(loseRows), offline: sweepRecovery},
	{name: "snapshot", prepare: closedStore(), online: sweepSnapshot},
	{name: "scrub", prepare: closedStore(), online: sweepScrub},
	{name: "chunk repair", prepare: closedStore(flipChunk), online: sweepChunkRepair, isRepair: true},
	{name: "payload repair", prepare: closedStore(flipPayload), online: sweepPayloadRepair, isRepair: true},
	{name: "segment repair", prepare: storeWithDamagedLog, online: sweepSegmentRepair, isRepair: true},
	{name: "rebuild of rows", prepare: closedStore(loseRows, loseHeaders), offline: sweepRebuild, isRepair: true},
	{name: "rebuild of log", prepare: storeWithDamagedLog, offline: sweepRebuild, isRepair: true},
	{
		name: "salvage", prepare: func(t *testing.T, _ *model) *vfs.Mem { return storeWithGaps(t) },
		offline: sweepRebuild, isRepair: true, check: checkSweptSalvage,
	},
}

// populatedStore returns a store with entries 1 to 3, and chunks 1 to 4 in two segments.
func populatedStore(t *testing.T, m *model) (*vfs.Mem, *Store) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, errors.Join(m.create(s, ix, chain.KindIndex), m.create(s, dt, chain.KindData),
		m.commit(s, 1, putRow("a", "victim"), nil), m.commit(s, 2, bodyRow("b"), verifiedPayload), m.commit(s, 3, bodyRow("c"), []byte("tiny"))))
	for n := 1; n <= 4; n++ {
		require.NoError(t, m.writeChunk(s, n, sweptChunk))
	}
	return mem, s
}

// closedStore returns a function that closes a populated store and then damages it.
func closedStore(damages ...func(*testing.T, *vfs.Mem, *Store)) func(*testing.T, *model) *vfs.Mem {
	return func(t *testing.T, m *model) *vfs.Mem {
		mem, s := populatedStore(t, m)
		require.NoError(t, s.Close())
		for _, damage := range damages {
			damage(t, mem, s)
		}
		return mem.CrashClone(100, 1)
	}
}

func loseRows(t *testing.T, mem *vfs.Mem, _ *Store) { require.NoError(t, mem.RemoveAll("d/rows")) }

func flipPayload(t *testing.T, mem *vfs.Mem, _ *Store) { damagePayload(t, mem, verifiedPayload) }

func flipChunk(t *testing.T, mem *vfs.Mem, s *Store) {
	name, _ := readOldest(t, s, segment.Chunk)
	invertByte(t, mem, name, func([]byte) int { return segment.HeaderBytes })
}

func loseHeaders(t *testing.T, mem *vfs.Mem, s *Store) {
	name, _ := readOldest(t, s, segment.Chunk)
	zeroBytes(t, mem, name, 0, segment.HeaderBytes)
	zeroBytes(t, mem, "d/"+identity.FileName, 0, 4)
}

// storeWithDeadLog returns a store whose log has a few live records, followed by segments of dead ones.
func storeWithDeadLog(t *testing.T, m *model) *vfs.Mem {
	mem, s := populatedStore(t, m)
	state := strings.Repeat("s", 50_000)
	for range 12 {
		require.NoError(t, m.append(s, &mop{kind: recState, state: state}, State(dt, chain.KindData, []byte(state))))
	}
	require.NoError(t, m.append(s, &mop{kind: recState, state: "s"}, State(dt, chain.KindData, []byte("s"))))
	require.NoError(t, s.Close())
	return mem
}

// storeWithDamagedLog returns a store with a damaged record in a segment that Open does not read.
func storeWithDamagedLog(t *testing.T, m *model) *vfs.Mem {
	mem := storeWithDeadLog(t, m)
	damagePayload(t, mem, []byte("victim"))
	return mem
}

func crashedStore(t *testing.T, m *model) *vfs.Mem {
	mem, s := populatedStore(t, m)
	defer s.Close()
	require.NoError(t, errors.Join(s.Maintain(), m.remove(s, chunkID(1)), putObjects(s, m)))
	return mem.CrashClone(50, 1)
}

// inOrder runs steps until one fails.
func inOrder(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// putObjects writes enough to begin new segments of both kinds.
func putObjects(s *Store, m *model) error {
	for n := 5; n < 10; n++ {
		if err := m.writeChunk(s, n, sweptDirect/2*(1+n%2)); err != nil {
			return err
		}
		if err := m.commit(s, uint64(n-1), bodyRow(fmt.Sprint(n)), chunkBytes(n, 55_000)); err != nil {
			return err
		}
	}
	return nil
}

func sweepPut(s *Store, m *model) error {
	return inOrder(func() error { return putObjects(s, m) }, s.Maintain)
}

// sweepDelete frees a part of one segment, and all of another.
func sweepDelete(s *Store, m *model) error {
	return inOrder(
		func() error { return m.commit(s, 4, tablet.Rows{Deletes: [][]byte{[]byte("a"), []byte("b")}}, nil) },
		func() error { return m.remove(s, chunkID(2), chunkID(4)) },
		s.Maintain, s.Maintain)
}

// sweepClone also removes the source, whose space must stay in use.
func sweepClone(s *Store, m *model) error {
	const offset, size = 1000, sweptChunk - 2000
	clone := func() error {
		return wait(func(done func(error)) {
			if err := s.Clone(dt, headerOf(5, size), chunkID(4), offset, done); err != nil {
				done(err)
			}
		})
	}
	o := &mop{kind: recClone, id: chunkID(5), bytes: chunkBytes(4, sweptChunk)[offset:][:size]}
	return inOrder(func() error { return m.do(dt, o, clone) }, func() error { return m.remove(s, chunkID(4)) }, s.Maintain, s.Maintain)
}

func sweepCompaction(s *Store, _ *model) error {
	oldest := oldestUse(s)
	return maintainUntil(s, func() bool { return oldestUse(s) > oldest })
}

func maintainUntil(s *Store, isDone func() bool) error {
	for range 20 {
		if err := s.Maintain(); err != nil || isDone() {
			return err
		}
	}
	return errors.New("compaction has stalled")
}

func sweepRecovery(cfg Config) error {
	s, err := Open(cfg)
	if err != nil {
		return err
	}
	return s.Close()
}

// sweepSnapshot reads a snapshot of ix, and installs it in ix2.
func sweepSnapshot(s *Store, m *model) error {
	page, err := s.ReadPage(ix, nil, 100, 1<<20)
	for _, row := range page.Rows {
		err = cmp.Or(err, row.Damage)
	}
	if err != nil {
		return err
	}
	source := m.replicas[ix].after(m.replicas[ix].acked)
	install := func() error { return wait(func(done func(error)) { s.InstallPage(ix2, page, done) }) }
	end := func() error { return s.EndInstall(ix2, index.Applied{Epoch: chain.Epoch{N: 1}, Seq: 3, Rev: 3}) }
	return inOrder(
		func() error { return m.create(s, ix2, chain.KindIndex) },
		func() error { return m.append(s, &mop{kind: recTruncate}, BeginInstall(ix2)) },
		func() error { return m.do(ix2, &mop{kind: recPage, page: source.rowsAt(3)}, install) },
		func() error { return m.do(ix2, &mop{kind: recEndInstall, seq: 3}, end) },
		s.Maintain)
}

func sweepScrub(s *Store, _ *model) error {
	_, err := verifyPass(s)
	return errors.Join(err, s.SaveScrubState([]byte("state")))
}

// sweepChunkRepair cannot restore a chunk that is gone. So the damaged copy must stay until the new one is durable.
func sweepChunkRepair(s *Store, _ *model) error {
	_, err := readChunk(s, dt, chunkID(1), 0, sweptChunk)
	if errors.Is(err, ErrDamaged) {
		err = writeChunk(s, dt, 1, sweptChunk)
	}
	if err != nil {
		return err
	}
	replaced, err := allQuarantined(s)
	if err != nil || len(replaced) == 0 {
		return err
	}
	return inOrder(func() error { return s.DropQuarantined(replaced...) }, s.Maintain)
}

func sweepPayloadRepair(s *Store, _ *model) error {
	repair := func(done func(error)) { s.RepairPayload(ix, []byte("b"), verifiedPayload, done) }
	return inOrder(func() error { return wait(repair) }, s.Maintain)
}

func sweepSegmentRepair(s *Store, _ *model) error {
	if _, err := verifyPass(s); err != nil {
		return err
	}
	return maintainUntil(s, func() bool { return !s.IsRepairingLog() })
}

// sweepRebuild always allows a salvage. A failed call must not cause one.
func sweepRebuild(cfg Config) error {
	_, err := Rebuild(cfg, keepAll)
	return err
}

// checkSweptSalvage is like requireSalvaged, but the destroyed chunk may remain: a salvage keeps what it cannot read.
func checkSweptSalvage(t *testing.T, mem *vfs.Mem) {
	s := open(t, mem)
	_, err := readChunk(s, dt, chunkID(102), 0, 1000)
	require.Error(t, err)
	require.NoError(t, appendAll(s, Remove(dt, []chain.ChunkID{chunkID(102)})))
	require.NoError(t, s.Close())
	requireSalvaged(t, mem)
}
