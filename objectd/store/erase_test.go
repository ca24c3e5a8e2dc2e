package store

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/objectd/vfs"
)

// secret begins every 32 bytes of a deleted body.
const secret = "\x93SECRET\x1f"

// erasable is a store in which all bodies with the secret are deleted.
type erasable struct {
	*testing.T
	s   *Store
	rng *rand.Rand
	seq uint64
	// rows and chunks have the live content. lastChunk is the number of the newest chunk.
	rows      map[string]string
	chunks    map[int][]byte
	lastChunk int
}

// body returns bytes that Pebble cannot compress enough to hide the first secret of a block.
func (e *erasable) body(size int, isSecret bool) []byte {
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(e.rng.Uint32())
	}
	for off := 0; isSecret && off < size; off += 32 {
		copy(b[off:], secret)
	}
	return b
}

func (e *erasable) put(key string, body []byte) {
	e.seq++
	commit(e, e.s, ix, entryOf(e.seq, bodyRow(key), body))
	e.rows[key] = "payload:" + string(body)
}

func (e *erasable) delete(key string) {
	e.seq++
	commit(e, e.s, ix, entryOf(e.seq, tablet.Rows{Deletes: [][]byte{[]byte(key)}}, nil))
	delete(e.rows, key)
}

// write writes a chunk without sealing it, and returns a function that does.
func (e *erasable) write(body []byte) (seal func() int) {
	e.lastChunk++
	n, h := e.lastChunk, headerOf(e.lastChunk, len(body))
	require.NoError(e, e.s.Reserve(dt, h))
	sums, err := e.s.WriteFrame(dt, h.ID, 0, body, keepFrame)
	require.NoError(e, err)
	return func() int {
		require.NoError(e, wait(func(done func(error)) { e.s.Seal(dt, h, sums, done) }))
		e.chunks[n] = body
		return n
	}
}

func (e *erasable) remove(chunks ...int) {
	for _, n := range chunks {
		require.NoError(e, appendAll(e.s, Remove(dt, []chain.ChunkID{chunkID(n)})))
		delete(e.chunks, n)
	}
}

func newErasable(t *testing.T, fs vfs.FS, seed uint64) *erasable {
	e := &erasable{T: t, s: open(t, fs), rng: rand.New(rand.NewPCG(seed, 7)), rows: map[string]string{}, chunks: map[int][]byte{}}
	require.NoError(t, appendAll(e.s, created(), CreateReplica(dt, chain.KindData)))
	return e
}

// churn writes and deletes secrets of all sizes between live data, so that segments are freed and reused.
func (e *erasable) churn(rounds int) {
	for round := range rounds {
		var keys []string
		var chunks []int
		for range 1 + e.rng.IntN(8) {
			keys = append(keys, fmt.Sprint("k", e.rng.Uint32()))
			e.put(keys[len(keys)-1], e.body([]int{20, 64, 65, 3000, 40_000}[e.rng.IntN(5)], true))
			chunks = append(chunks, e.write(e.body(1+e.rng.IntN(90_000), true))())
			if round%2 == 1 { // the other rounds leave whole segments empty
				e.put(fmt.Sprint("k", e.rng.Uint32()), e.body(1+e.rng.IntN(200), false))
				e.write(e.body(1+e.rng.IntN(20_000), false))()
			}
		}
		if e.rng.IntN(2) == 0 {
			require.NoError(e, e.s.Maintain())
		}
		for i, key := range keys {
			if i%2 == 0 {
				e.delete(key)
			} else {
				e.put(key, e.body(30, false))
			}
		}
		e.remove(chunks...)
		require.NoError(e, e.s.Maintain())
		require.NoError(e, e.s.Maintain())
	}
}

// reopen opens a store, and applies its pending entries.
func (e *erasable) reopen(fs vfs.FS) *Store {
	s := open(e, fs)
	for _, f := range s.Replicas() {
		for _, entry := range f.Entries {
			rows, err := decodeRows(entry.Body)
			require.NoError(e, err)
			require.NoError(e, applyOne(s, f.Key, entry, after(entry), rows))
		}
	}
	return s
}

// requireLive checks that a store has all live data and no damage.
func (e *erasable) requireLive(s *Store) {
	require.True(e, maps.Equal(e.rows, readRows(e, s, ix)), "the rows differ")
	for n, want := range e.chunks {
		got, err := readChunk(s, dt, chunkID(n), 0, uint32(len(want)))
		require.NoError(e, err)
		require.True(e, bytes.Equal(want, got), "chunk %d", n)
	}
	_, err := verifyPass(s)
	require.NoError(e, err)
	require.Zero(e, s.DamagedReads())
}

// filesWithSecret searches a copy of a disk, in which a power cut has kept some part of the unsynced data.
func filesWithSecret(t *testing.T, mem *vfs.Mem, percent int) (found []string) {
	disk := mem.CrashClone(percent, 1)
	for dirs := []string{"d"}; len(dirs) > 0; dirs = dirs[1:] {
		names, err := disk.List(dirs[0])
		require.NoError(t, err)
		for _, name := range names {
			path := vfs.Join(dirs[0], name)
			info, err := disk.Stat(path)
			require.NoError(t, err)
			if info.Dir {
				dirs = append(dirs, path)
				continue
			}
			b, err := vfs.ReadFile(disk, path, 1<<30)
			require.NoError(t, err)
			if bytes.Contains(b, []byte(secret)) {
				found = append(found, path)
			}
		}
	}
	return found
}

func requireNoSecret(t *testing.T, mem *vfs.Mem) {
	t.Helper()
	require.Empty(t, filesWithSecret(t, mem, 100))
	require.Empty(t, filesWithSecret(t, mem, 0), "after a power cut")
}

// withoutHoles returns a file system that cannot punch holes.
func withoutHoles(fs vfs.FS) vfs.FS {
	return &vfs.Hook{FS: fs, Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpPunch {
			return vfs.ErrUnsupported
		}
		return nil
	}}
}

func TestEraseLeavesDeletedBytesInNoFile(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			if seed >= 3 {
				longtest.Skip(t)
			}
			synctest.Test(t, func(t *testing.T) {
				mem := vfs.NewMem()
				fs := []vfs.FS{mem, withoutHoles(mem), smallDisk{mem}}[seed%3]
				e := newErasable(t, fs, seed)
				e.churn(8)
				e.put("last", e.body(40, true))
				e.delete("last")
				if seed%2 == 1 {
					require.NoError(t, e.s.Close())
					e.s = e.reopen(fs)
				}
				defer e.s.Close()
				require.NotEmpty(t, filesWithSecret(t, mem, 100))
				require.NoError(t, e.s.Erase(t.Context()))
				requireNoSecret(t, mem)
				e.requireLive(e.s)

				withoutRows := mem.CrashClone(0, 1)
				require.NoError(t, withoutRows.RemoveAll("d/rows"))
				rebuilt := e.reopen(withoutRows)
				defer rebuilt.Close()
				e.requireLive(rebuilt)
			})
		})
	}
}

func TestRunningSortKeepsNoErasedBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		e := newErasable(t, mem, 1)
		defer e.s.Close()
		for _, size := range []int{20, 64, 65, 3000, 40_000} {
			e.put(fmt.Sprint(size), e.body(size, true))
			e.write(e.body(size, true))()
		}
		cfg := e.s.SortConfig()
		cfg.Memory = 1
		order := e.s.locator.allInDiskOrder(cfg, nil, nil)
		defer order.Close()
		_, err := order.Next()
		require.NoError(t, err)
		for key := range e.rows {
			e.delete(key)
		}
		e.remove(slices.Sorted(maps.Keys(e.chunks))...)

		require.NoError(t, e.s.Erase(t.Context()))
		require.True(t, e.s.rows.hasFiles(cfg.Dir))
		requireNoSecret(t, mem)
	})
}

func TestEraseKeepsFewExtentsInMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newErasable(t, vfs.NewMem(), 1)
		defer e.s.Close()
		e.churn(8)
		var c chunkEraser
		c.begin(e.s.segs, math.MaxUint64)
		c.maxExtents = 1
		require.Greater(t, len(c.left), 2)
		for steps := 0; len(c.left) > 0; steps++ {
			require.Less(t, steps, 1000)
			_, err := c.step(t.Context(), e.s)
			require.NoError(t, err)
			extents := slices.Concat(slices.Collect(maps.Values(c.found))...)
			require.True(t, len(extents) <= c.maxExtents || len(c.found) == 1, "%d extents of %d segments", len(extents), len(c.found))
		}
		e.requireLive(e.s)
	})
}

// The secrets are in many tables of the last level, and their deletes above it.
func TestEraseRewritesManyTables(t *testing.T) {
	longtest.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		e := newErasable(t, mem, 1)
		defer e.s.Close()
		const keys = 6000
		var deletes tablet.Rows
		for batch := range keys / 100 {
			var puts tablet.Rows
			for i := range 100 {
				key, isSecret := fmt.Sprintf("k%04d", batch*100+i), batch < 30 || i%2 == 0
				puts.Puts = append(puts.Puts, tablet.Put{Key: []byte(key), Value: e.body(200, isSecret)})
				if isSecret {
					deletes.Deletes = append(deletes.Deletes, []byte(key))
				} else {
					e.rows[key] = string(puts.Puts[i].Value)
				}
			}
			e.seq++
			commit(t, e.s, ix, entryOf(e.seq, puts, nil))
		}
		require.NoError(t, e.s.rows.Compact(t.Context(), nil, []byte{0xff}, false))
		require.Greater(t, e.s.rows.Metrics().Levels[6].TablesCount, int64(5))
		commit(t, e.s, ix, entryOf(e.seq+1, deletes, nil))
		require.NoError(t, e.s.Erase(t.Context()))
		requireNoSecret(t, mem)
		e.requireLive(e.s)
	})
}

// beginErase runs Erase in the background. isDone lets a minute pass, and reports whether Erase has succeeded.
func (e *erasable) beginErase() (isDone func() bool) {
	var done atomic.Bool
	s := e.s
	go func() { done.Store(s.Erase(context.Background()) == nil) }()
	synctest.Wait()
	return func() bool {
		time.Sleep(time.Minute)
		return done.Load()
	}
}

func TestEraseKeepsWhatIsWrittenMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		e := newErasable(t, mem, 1)
		defer e.s.Close()
		e.churn(4)
		isDone := e.beginErase()
		for range 60 {
			seal := e.write(e.body(1+e.rng.IntN(20_000), false))
			time.Sleep(300 * time.Millisecond)
			seal()
			e.put(fmt.Sprint("k", e.rng.IntN(20)), e.body(1+e.rng.IntN(9000), false))
			e.remove(slices.Sorted(maps.Keys(e.chunks))[e.rng.IntN(len(e.chunks))])
		}
		require.True(t, isDone())
		requireNoSecret(t, mem)
		e.requireLive(e.s)
	})
}

// switchedDisk is full on demand.
type switchedDisk struct {
	*vfs.Mem
	isFull atomic.Bool
}

func (d *switchedDisk) Usage(name string) (vfs.Usage, error) {
	if d.isFull.Load() {
		return vfs.Usage{Total: 1 << 30}, nil
	}
	return d.Mem.Usage(name)
}

func TestEraseWaits(t *testing.T) {
	// Each case begins something that Erase must wait for, and returns the function that ends it.
	cases := map[string]func(*erasable, *switchedDisk) (end func()){
		"for a reader": func(e *erasable, _ *switchedDisk) func() {
			e.put("read", e.body(40, true))
			r, err := e.s.Reader(ix)
			require.NoError(e, err)
			e.delete("read")
			return func() { require.NoError(e, r.Close()) }
		},
		"for a snapshot, whose table has both the value and its delete": func(e *erasable, _ *switchedDisk) func() {
			e.put("read", e.body(40, true))
			snap := e.s.rows.Snapshot()
			e.delete("read")
			require.NoError(e, e.s.Maintain())
			require.NoError(e, e.s.rows.Compact(e.Context(), nil, []byte{0xff}, false))
			return func() { require.NoError(e, snap.Close()) }
		},
		"for an iterator": func(e *erasable, _ *switchedDisk) func() {
			e.put("read", e.body(40, true))
			require.NoError(e, e.s.Maintain())
			it, err := e.s.rows.NewIter(nil)
			require.NoError(e, err)
			e.delete("read")
			return func() { require.NoError(e, it.Close()) }
		},
		"for a pending delete": func(e *erasable, _ *switchedDisk) func() {
			e.put("pending", e.body(40, true))
			rows := tablet.Rows{Deletes: [][]byte{[]byte("pending")}}
			del := entryOf(e.seq+1, rows, nil)
			require.NoError(e, appendAll(e.s, Entry(ix, del)))
			delete(e.rows, "pending")
			return func() { require.NoError(e, applyOne(e.s, ix, del, after(del), rows)) }
		},
		"for an open chunk": func(e *erasable, _ *switchedDisk) func() {
			seal := e.write(e.body(100, false))
			return func() { seal() }
		},
		"for space": func(e *erasable, d *switchedDisk) func() {
			d.isFull.Store(true)
			time.Sleep(time.Second)
			return func() {
				require.True(e, e.s.EraseProgress().IsFull)
				d.isFull.Store(false)
			}
		},
		"for the files of a salvage": func(e *erasable, d *switchedDisk) func() {
			const name = "00000099.seg.1.damaged"
			require.NoError(e, vfs.WriteFile(d, "d/seg", name, e.body(100, true)))
			return func() {
				require.Equal(e, []string{"d/seg/" + name}, e.s.EraseProgress().SetAside)
				require.NoError(e, d.Remove("d/seg/"+name))
			}
		},
	}
	for name, begin := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := &switchedDisk{Mem: vfs.NewMem()}
				e := newErasable(t, d, 1)
				defer e.s.Close()
				e.churn(2)
				end := sync.OnceFunc(begin(e, d))
				defer end()
				isDone := e.beginErase()
				require.False(t, isDone())
				end()
				require.True(t, isDone())
				requireNoSecret(t, d.Mem)
				e.requireLive(e.s)
			})
		})
	}
}

func TestEraseKeepsClonesAndQuarantineButNoBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		e := newErasable(t, mem, 1)
		defer e.s.Close()
		e.s.KeepBacklog(ix, true)
		body := e.body(10_000, false)
		source, quarantined := e.write(body)(), e.write(body)()
		require.NoError(t, wait(func(done func(error)) {
			require.NoError(t, e.s.Clone(dt, headerOf(1000, 100), chunkID(source), 7, done))
		}))
		require.NoError(t, wait(func(done func(error)) { e.s.Quarantine(dt, []chain.ChunkID{chunkID(quarantined)}, "test", done) }))
		e.remove(source, quarantined)
		e.chunks[1000] = body[7:107]
		e.churn(2)
		require.True(t, e.beginErase()())
		requireNoSecret(t, mem)
		e.requireLive(e.s)
		_, got, _ := e.s.quarantine.find(dt.Chain, chunkID(quarantined))
		require.Equal(t, body, got)
	})
}

// The power is cut before each change that Erase makes. Nothing is lost, and the next one completes the work.
func TestPowerCutsDuringErase(t *testing.T) {
	longtest.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		var mu sync.Mutex
		var cuts []*vfs.Mem
		var isArmed atomic.Bool
		e := newErasable(t, &vfs.Hook{FS: mem, Before: func(op vfs.Op) error {
			if op.Kind&vfs.OpMutating != 0 && isArmed.Load() && !strings.Contains(op.Name, "log.end") {
				mu.Lock()
				defer mu.Unlock()
				cuts = append(cuts, mem.CrashClone([]int{0, 50, 100}[len(cuts)%3], uint64(len(cuts))))
			}
			return nil
		}}, 5)
		e.churn(4)
		isArmed.Store(true)
		require.NoError(t, e.s.Erase(t.Context()))
		isArmed.Store(false)
		require.NoError(t, e.s.Close())
		t.Log("power cuts:", len(cuts))
		for _, disk := range cuts {
			func() {
				s := e.reopen(disk)
				defer s.Close()
				require.NoError(t, s.Erase(t.Context()))
				requireNoSecret(t, disk)
				e.requireLive(s)
			}()
		}
	})
}

func TestCloseEndsErase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newErasable(t, vfs.NewMem(), 1)
		defer e.s.Close()
		require.NoError(t, appendAll(e.s, Entry(ix, entryOf(1, putRow("k", "v"), nil))))
		time.AfterFunc(time.Minute, e.s.BeginClose)
		require.ErrorIs(t, e.s.Erase(t.Context()), ErrClosed)
	})
}
