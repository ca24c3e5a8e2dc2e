package store

import (
	"math"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/vfs"
)

// firstChild is the key that family.split uses first.
var firstChild = Key{Chain: 101, Incarnation: 1}

// slowRead runs a function during the next read of a segment.
type slowRead struct{ during atomic.Pointer[func()] }

func (p *slowRead) on(mem *vfs.Mem) vfs.FS {
	return &vfs.Hook{FS: mem, Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpRead && strings.Contains(op.Name, "seg/") {
			if fn := p.during.Swap(nil); fn != nil {
				(*fn)()
			}
		}
		return nil
	}}
}

// copyGroup copies one group of records forward, and runs fn during its first read.
func (p *slowRead) copyGroup(f *family, fn func()) {
	m := f.s.maintenance
	m.mu.Lock()
	defer m.mu.Unlock()
	p.during.Store(&fn)
	m.copying = &copying{until: math.MaxUint64, next: []byte{keyReplica}}
	require.NoError(f.t, m.copyGroup())
	m.copying = nil
	require.Nil(f.t, p.during.Load())
}

// addNeighbor adds an unrelated replica with one object, which sorts before the root.
func (f *family) addNeighbor() {
	r := &relative{key: Key{Chain: ix.Chain - 1, Incarnation: 1}, end: 1, rows: map[string]string{}}
	require.NoError(f.t, appendAll(f.s, CreateReplica(r.key, chain.KindIndex)))
	f.put(r, 0)
	f.members = append(f.members, r)
}

// Regression: compaction attributed outdated rows of the parent to the child, and wrote them over newer ones.
func TestCompactionDuringARepeatedSplit(t *testing.T) {
	var p slowRead
	mem := vfs.NewMem()
	f := newFamily(t, mem, mem)
	f.addNeighbor()
	root := f.addRoot()
	require.NoError(t, f.s.Maintain())
	f.s.maintenance.mu.Lock()
	f.put(root, 12)
	c := childAt(firstChild, 10, root.seq)
	require.NoError(t, f.s.splitter.prepareChild(&c))
	f.mem = mem.CrashClone(0, 1)
	f.s.maintenance.mu.Unlock()
	require.NoError(t, f.s.Close())
	f.s = open(t, p.on(f.mem))
	p.copyGroup(f, func() {
		f.applyPending()
		f.split(root, 10)
	})
	f.check()
}

// Regression: compaction wrote the rows back. No replica owned them, so their segments were never freed.
func TestCompactionDuringTheDropOfAChild(t *testing.T) {
	var p slowRead
	mem := vfs.NewMem()
	f := newFamily(t, mem, p.on(mem))
	f.addNeighbor()
	root := f.addRoot()
	require.NoError(t, f.s.Split(ix, childAt(firstChild, 10, root.seq)))
	p.copyGroup(f, func() {
		require.NoError(t, appendAll(f.s, DropReplica(firstChild, chain.KindIndex)))
		require.NoError(t, f.s.Trim(ix, ownerOf(10)))
	})
	f.drop(root)
	f.check()
}

func TestASplitPassesMarksOfDamageToTheChild(t *testing.T) {
	mem := vfs.NewMem()
	f := newFamily(t, mem, mem)
	var page index.Page
	for _, n := range []int{5, 20} {
		_, body := rowsOf(n)
		page.Rows = append(page.Rows, index.Row{Key: []byte(body), Payload: make([]byte, 500), Flaw: 1})
	}
	require.NoError(t, appendAll(f.s, created(), BeginInstall(ix)))
	require.NoError(t, wait(func(done func(error)) { f.s.InstallPage(ix, page, done) }))
	commit(t, f.s, ix, entryOf(1, tablet.Rows{}, nil))
	require.NoError(t, f.s.Split(ix, childAt(firstChild, 10, 1)))
	for _, rebuild := range []bool{false, true} {
		found := f.restartOn(mem, rebuild)
		require.Equal(t, [][]byte{page.Rows[0].Key}, found[ix].DamagedRows)
		require.Equal(t, [][]byte{page.Rows[1].Key}, found[firstChild].DamagedRows)
	}
}

func TestASplitWithoutRoomWritesNothing(t *testing.T) {
	mem := vfs.NewMem()
	f := newFamily(t, mem, mem)
	c := childAt(firstChild, 10, f.addRoot().seq)
	c.Rows[0].Value = make([]byte, 4<<20)
	mem.SetCapacity(mem.Used() + 1<<20)
	before := f.s.log.Grown()
	require.ErrorIs(t, f.s.Split(ix, c), ErrFull)
	require.Equal(t, before, f.s.log.Grown())
}
