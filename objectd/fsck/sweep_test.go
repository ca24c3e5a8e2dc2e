package fsck

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/disksort"
	"catena/objectd/erasure"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// addObjects adds n objects of each kind: small, with copies, and with shards. Each store writes them in another random order, as
// after repairs that have kept none.
func (f *fixture) addObjects(n int) {
	var keys []string
	for i := range n {
		key := string([]byte{'0', 'A' + byte(i/26), 'A' + byte(i%26)})
		keys = append(keys, key)
		for kind, l := range map[string]tablet.Layout{
			"1": {Kind: tablet.LayoutExtents, Extents: []tablet.Extent{{Chain: 2, Chunk: chunkOf(key + "1"), Length: objectSize}}},
			"2": {Kind: tablet.LayoutExtents, Extents: []tablet.Extent{{Chain: group, Chunk: chunkOf(key + "2"), Length: objectSize, Code: groupCode, ShardSize: shardSize}}},
		} {
			f.do(key+kind, &tablet.PutObject{Object: tablet.Object{Size: objectSize, Layout: l}})
		}
		l := tablet.Layout{Kind: tablet.LayoutInline, Blob: chunkOf(key).Blob}
		f.do(key, &tablet.PutObject{Object: tablet.Object{Size: objectSize, Layout: l}, Bytes: content("z")})
	}
	shards, err := erasure.Encode(groupCode, slices.Concat(shardOf("v"), shardOf("w")), func(size int) []byte { return make([]byte, size) })
	require.NoError(f.t, err)
	random, rows := rand.New(rand.NewPCG(1, 2)), f.rows()
	for i, st := range f.stores {
		for _, k := range random.Perm(n) {
			f.setChunk(keys[k]+"1", content("y"), i)
			f.setShard(keys[k]+"2", shards[i], i)
		}
		f.append(i, store.BeginInstall(indexKey))
		for _, k := range random.Perm(len(rows)) {
			f.wait(func(done func(error)) { st.InstallPage(indexKey, index.Page{Rows: rows[k : k+1]}, done) })
		}
		require.NoError(f.t, st.EndInstall(indexKey, f.tablet.Applied))
	}
}

// refuseSweeps makes some stores behave like those of an older release.
func (f *fixture) refuseSweeps(stores ...byte) {
	f.before = func(q Request) error {
		if q.Op == OpSweep && slices.Contains(stores, q.Replica.Store[0]) {
			return errors.New("no such replica")
		}
		return nil
	}
}

// cost runs a check, and returns its report, with the most seeks and the most bytes of any disk.
func (f *fixture) cost(c *Checker) (r Report, seeks int, read int64) {
	for _, d := range f.heads {
		d.Take()
	}
	r = c.Run(f.t.Context())
	for _, d := range f.heads {
		counts := d.Take()
		seeks, read = max(seeks, counts.Seeks), max(read, counts.ReadBytes)
	}
	return r, seeks, read
}

// segments returns the most segments of any store.
func (f *fixture) segments() (most int) {
	for _, d := range f.disks {
		names, err := d.List("/s/seg")
		require.NoError(f.t, err)
		most = max(most, len(names))
	}
	return most
}

// The stores sort about three rows at once, and the checker about four signatures.
func TestACheckReadsEachDiskOnceAndInOrder(t *testing.T) {
	withGroup(t, func(f *fixture) {
		const n = 200
		f.addObjects(n)
		c := f.check(50, twoDays)
		c.cfg.Sort = disksort.Config{FS: vfs.NewMem(), Dir: "/sort", Memory: 256}
		r, seeks, read := f.cost(c)
		require.Empty(f.t, append(summary(r.Findings), r.Unchecked...))
		const stored = n * (2*objectSize + shardSize)
		require.InEpsilon(f.t, stored, read, 0.05)
		require.LessOrEqual(f.t, seeks, f.segments())

		f.refuseSweeps(0, 1, 2)
		byKey, seeksByKey, _ := f.cost(f.check(50, twoDays))
		require.Equal(f.t, byKey, r)
		require.Greater(f.t, seeksByKey, 2*n)
		f.t.Logf("%d seeks by position, %d by key", seeks, seeksByKey)
	})
}

func TestWhatNoSweepCoversIsStillRead(t *testing.T) {
	for name, hinder := range map[string]func(*fixture, *Checker){
		"nothing":           func(*fixture, *Checker) {},
		"an older release":  func(f *fixture, _ *Checker) { f.refuseSweeps(1) },
		"no room to sort":   func(_ *fixture, c *Checker) { c.cfg.Sort.Memory = 100 },
		"a store that ends": func(f *fixture, _ *Checker) { f.before = failAfterFirstPage(1 << 30) },
		"a short outage":    func(f *fixture, _ *Checker) { f.before = failAfterFirstPage(5) },
		"expired cursors": func(f *fixture, _ *Checker) {
			f.before = func(q Request) error {
				if q.Op == OpSweep {
					time.Sleep(2 * keepSweep)
				}
				return nil
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withGroup(t, func(f *fixture) {
				f.addObjects(5)
				f.setShard("s", bytes.Repeat([]byte("x"), shardSize), 2)
				f.damage("a", 1)
				f.damage("i", 1)
				c := f.check(1, twoDays)
				hinder(f, c)
				r := c.Run(f.t.Context())
				require.Equal(f.t, "damaged_row i [1], wrong_parity s [0 1 2], damaged_chunk a [1]", strings.Join(summary(r.Findings), ", "))
				require.Empty(f.t, r.Unchecked)
			})
		})
	}
}

func failAfterFirstPage(times int64) func(Request) error {
	var failures atomic.Int64
	return func(q Request) error {
		if q.Op == OpSweep && q.Sweep.After != nil && q.Replica.Store == storeID(1) && failures.Add(1) <= times {
			return errors.New("no answer")
		}
		return nil
	}
}

func TestAnAbsentPositionLeavesTheOthersInOrder(t *testing.T) {
	withGroup(t, func(f *fixture) {
		f.addObjects(60)
		cfg := f.m.Chains[group]
		cfg.Serving = []chain.ReplicaID{}
		f.m.Chains[group] = cfg
		r, seeks, _ := f.cost(f.check(0, twoDays))
		require.Len(f.t, r.Unchecked, 1)
		require.LessOrEqual(f.t, seeks, f.segments())
	})
}

func TestThePositionsOfAGroupLookUpTheirRowsAtOnce(t *testing.T) {
	withGroup(t, func(f *fixture) {
		var running atomic.Int64
		var haveMet atomic.Bool
		f.before = func(q Request) error {
			if q.Op == OpCopies && q.Shards {
				if running.Add(1) == int64(groupCode.Width()) {
					haveMet.Store(true)
				}
				time.Sleep(time.Second)
				running.Add(-1)
			}
			return nil
		}
		require.Empty(f.t, f.check(0, twoDays).Run(f.t.Context()).Unchecked)
		require.True(f.t, haveMet.Load())
	})
}
