package store

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/objectd/store/internal/identity"
	"catena/objectd/vfs"
)

const familyKeys = 64

func ownerOf(n int) []byte { return chain.OwnerKey(chain.BucketID{1}, fmt.Sprintf("k%02d", n)) }

// rowsOf returns the keys of an object's current row and body row.
func rowsOf(n int) (current, body string) {
	return "\x20" + string(ownerOf(n)), "\x30" + string(ownerOf(n)) + "\x00\x01" + strings.Repeat("b", 16)
}

// ownRow is a row that each replica has for itself.
const ownRow = "\x70own"

// relative is the model of a replica with the objects from start to end.
type relative struct {
	key        Key
	start, end int
	seq        uint64
	rows       map[string]string
}

// family is a store with the descendants of one replica.
type family struct {
	t       *testing.T
	mem     *vfs.Mem
	s       *Store
	members []*relative
	last    chain.ChainID
}

func newFamily(t *testing.T, mem *vfs.Mem, fs vfs.FS) *family {
	f := &family{t: t, mem: mem, s: open(t, fs), last: 100}
	t.Cleanup(func() { require.NoError(t, f.s.Close()) })
	require.NoError(t, appendAll(f.s, CreateReplica(dt, chain.KindData)))
	return f
}

// addRoot creates the first replica, with all objects.
func (f *family) addRoot() *relative {
	r := &relative{key: ix, end: familyKeys, rows: map[string]string{}}
	f.members = append(f.members, r)
	require.NoError(f.t, appendAll(f.s, created(), BeginInstall(ix)))
	for n := range familyKeys {
		f.put(r, n)
	}
	return r
}

func (f *family) put(r *relative, n int) {
	r.seq++
	current, body := rowsOf(n)
	value := fmt.Sprint(r.key, r.seq)
	payload := strings.Repeat(value, 50)
	puts := slices.Concat(putRow(current, value).Puts, putRow(ownRow, value).Puts, bodyRow(body).Puts)
	commit(f.t, f.s, r.key, entryOf(r.seq, tablet.Rows{Puts: puts}, []byte(payload)))
	r.rows[current], r.rows[ownRow], r.rows[body] = value, value, "payload:"+payload
}

func (f *family) delete(r *relative, n int) {
	r.seq++
	current, body := rowsOf(n)
	commit(f.t, f.s, r.key, entryOf(r.seq, tablet.Rows{Deletes: [][]byte{[]byte(current), []byte(body)}}, nil))
	delete(r.rows, current)
	delete(r.rows, body)
}

// cut takes the objects from n on out of a model, and returns their rows.
func (r *relative) cut(n int) map[string]string {
	upper := map[string]string{}
	for ; r.end > n; r.end-- {
		current, body := rowsOf(r.end - 1)
		for _, row := range []string{current, body} {
			if v, ok := r.rows[row]; ok {
				upper[row] = v
			}
			delete(r.rows, row)
		}
	}
	return upper
}

func childAt(k Key, n int, seq uint64) Child {
	return Child{
		Key: k, Start: ownerOf(n), Rows: []index.Row{{Key: []byte(ownRow), Value: []byte("inherited")}},
		Applied: index.Applied{Seq: seq, Rev: seq}, State: []byte("state"),
	}
}

func (f *family) split(r *relative, n int) *relative {
	f.last++
	child := &relative{key: Key{Chain: f.last, Incarnation: 1}, start: n, end: r.end, seq: r.seq}
	require.NoError(f.t, f.s.Split(r.key, childAt(child.key, n, r.seq)))
	require.Equal(f.t, r.rows, readRows(f.t, f.s, r.key), "the parent can still fill a joiner")
	require.NoError(f.t, f.s.Trim(r.key, ownerOf(n)))
	child.rows = r.cut(n)
	child.rows[ownRow] = "inherited"
	f.members = append(f.members, child)
	return child
}

func (f *family) drop(r *relative) {
	require.NoError(f.t, appendAll(f.s, DropReplica(r.key, chain.KindIndex)))
	f.members = slices.DeleteFunc(f.members, func(o *relative) bool { return o == r })
}

// restartOn opens the store on a crashed disk and applies the pending entries.
func (f *family) restartOn(mem *vfs.Mem, rebuild bool) map[Key]Recovered {
	require.NoError(f.t, f.s.Close())
	if rebuild {
		require.NoError(f.t, vfs.WriteFile(mem, "d", damagedRowsFile, nil))
	}
	f.mem, f.s = mem, open(f.t, mem)
	return f.applyPending()
}

// applyPending applies the entries that Open has found. Children go first, because they do not wait for their parents.
func (f *family) applyPending() map[Key]Recovered {
	found := map[Key]Recovered{}
	for _, r := range slices.Backward(f.s.Replicas()) {
		found[r.Key] = r
		for _, e := range r.Entries {
			require.NoError(f.t, applyOne(f.s, r.Key, e, after(e), mustRows(f.t, e)))
		}
	}
	return found
}

// check compares each replica with its model, and checks that the store has no other rows.
func (f *family) check() {
	f.t.Helper()
	want, stored := 0, 0
	for _, r := range f.members {
		require.Empty(f.t, diffRows(r.rows, readRows(f.t, f.s, r.key)), r.key)
		want += len(r.rows)
	}
	require.NoError(f.t, f.s.rows.eachPointer(f.s.rows, []byte{keyReplica}, func(_, _ []byte, _ uint64, _ int64) (bool, error) { stored++; return true, nil }))
	require.Equal(f.t, want, stored)
}

// compact copies the live records forward, and frees the older segments.
func (f *family) compact() {
	for range 3 {
		fill(f.t, f.s)
		require.NoError(f.t, f.s.Maintain())
	}
}

func (f *family) step(rng *rand.Rand) {
	r := f.members[rng.IntN(len(f.members))]
	switch n, roll := r.start+rng.IntN(r.end-r.start), rng.IntN(100); {
	case roll < 12 && n > r.start:
		f.split(r, n)
	case roll < 14 && n > r.start:
		require.NoError(f.t, f.s.Trim(r.key, ownerOf(n)))
		r.cut(n)
	case roll < 20 && len(f.members) > 2:
		f.drop(r)
	case roll < 25:
		f.compact()
	case roll < 35:
		f.restartOn(f.mem.CrashClone(rng.IntN(101), rng.Uint64()), rng.IntN(2) == 0)
	case roll < 55:
		f.delete(r, n)
	default:
		f.put(r, n)
	}
}

func TestRelativesKeepTheirRows(t *testing.T) {
	longtest.Skip(t)
	seeds := uint64(20)
	if longtest.Short() {
		seeds = 4
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			mem, rng := vfs.NewMem(), rand.New(rand.NewPCG(seed, 0))
			f := newFamily(t, mem, mem)
			f.addRoot()
			for range 80 {
				f.step(rng)
				f.check()
			}
		})
	}
}

func TestSplitMovesNoRows(t *testing.T) {
	mem := vfs.NewMem()
	f := newFamily(t, mem, mem)
	root := f.addRoot()
	require.NoError(t, f.s.Maintain())
	middle, written := f.s.Middle(ix), f.s.log.Written()
	require.Contains(t, [][]byte{ownerOf(31), ownerOf(32), ownerOf(33)}, middle.Key)
	child := f.split(root, familyKeys/4)
	require.LessOrEqual(t, f.s.log.Written()-written, int64(6*vfs.BlockSize))
	require.NoError(t, f.s.Maintain())
	require.InEpsilon(t, middle.Bytes*3/4, f.s.Middle(child.key).Bytes, 0.05)
	require.ErrorIs(t, appendAll(f.s, BeginInstall(ix)), ErrInvalid)
	require.ErrorIs(t, f.s.Split(ix, childAt(Key{Chain: 7, Incarnation: 1}, familyKeys/2, 1)), ErrInvalid)
	id, _, err := identity.Read(mem, "d")
	require.NoError(t, err)
	require.True(t, id.HasShares)
}

func TestSplitMeasuresOnlyParentAndChild(t *testing.T) {
	mem := vfs.NewMem()
	f := newFamily(t, mem, mem)
	require.Eventually(t, f.s.sizes.isMeasured, time.Minute, time.Millisecond, "the scan at the start could undo the mark below")
	root := f.addRoot()
	sibling := f.split(root, familyKeys/2)
	require.NoError(t, f.s.Maintain())
	f.s.maintenance.mu.Lock()
	f.s.maintenance.scanAt = 1000 // the growth of the log must not cause a scan
	marked := *f.s.sizes.last.Load()
	marked.sizes = maps.Clone(marked.sizes)
	marked.sizes[sibling.key]++ // a scan of the sibling would undo this
	f.s.sizes.last.Store(&marked)
	f.s.maintenance.mu.Unlock()

	f.split(root, familyKeys/4)
	require.True(t, f.s.maintenance.measureSplits())
	sizes, middles := f.s.ChainSizes(), f.s.sizes.last.Load().middles
	sizes[sibling.key.Chain]--
	require.NoError(t, f.s.Maintain())
	require.Equal(t, f.s.ChainSizes(), sizes)
	require.Equal(t, f.s.sizes.last.Load().middles, middles)
}

// A pending entry of another replica makes the replay begin before the parent was created.
func TestReplayOfADroppedParentSparesItsChild(t *testing.T) {
	for _, rebuild := range []bool{false, true} {
		mem, stuck := vfs.NewMem(), Key{Chain: 9, Incarnation: 1}
		f := newFamily(t, mem, mem)
		require.NoError(t, appendAll(f.s, CreateReplica(stuck, chain.KindIndex), Entry(stuck, entryOf(1, tablet.Rows{}, nil))))
		root := f.addRoot()
		f.put(f.split(root, 10), 20)
		f.drop(root)
		require.NoError(t, f.s.Maintain())
		f.restartOn(mem.CrashClone(0, 1), rebuild)
		f.check()
	}
}

// The record that created the child is freed, so a later one must name its root.
func TestRebuildFindsTheRowsThatADroppedChildPassedOn(t *testing.T) {
	mem := vfs.NewMem()
	f := newFamily(t, mem, mem)
	child := f.split(f.addRoot(), 10)
	created := f.s.positions.completed.Load()
	for f.s.log.First() <= created {
		f.compact()
	}
	f.put(child, 15)
	f.put(child, 30)
	f.delete(child, 31)
	f.split(child, 20)
	f.drop(child)
	for range 4 {
		f.restartOn(f.mem.CrashClone(0, 1), true)
		f.check()
		f.compact()
	}
}

func TestSplitIsCompleteOrRepeatableAfterAPowerCut(t *testing.T) {
	var armed atomic.Bool
	var mu sync.Mutex
	var crashes []*vfs.Mem
	mem := vfs.NewMem()
	f := newFamily(t, mem, &vfs.Hook{FS: mem, Before: func(op vfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind == vfs.OpSync && armed.Load() {
			crashes = append(crashes, mem.CrashClone(0, 1), mem.CrashClone(50, 2), mem.CrashClone(100, 3))
		}
		return nil
	}})
	root := f.addRoot()
	armed.Store(true)
	child := f.split(root, 10)
	mu.Lock()
	armed.Store(false)
	mu.Unlock()
	outcomes, rows := map[bool]int{}, child.rows
	for i, crashed := range crashes {
		isComplete := len(f.restartOn(crashed, i%2 == 0)[child.key].State) > 0
		if outcomes[isComplete]++; !isComplete {
			require.NoError(t, f.s.Split(ix, childAt(child.key, 10, root.seq)))
		}
		require.NoError(t, f.s.Trim(ix, ownerOf(10)))
		child.seq, child.rows = root.seq, maps.Clone(rows)
		f.put(child, 20)
		f.compact()
		f.restartOn(f.mem.CrashClone(0, 1), true)
		f.check()
	}
	require.Len(t, outcomes, 2)
}
