package store

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/objectd/vfs"
)

var (
	crashSeqs = flag.Int("store.crashes", 100, "number of random crash sequences")
	crashSeed = flag.Uint64("store.seed", 1, "seed of the first crash sequence")
)

// TestCrashSequences runs random operations and cuts the power at a random call to the file
// system, possibly while Open recovers. It opens the store again, compares it with the model,
// and continues. Some rounds also delete the rows.
//
// cmd/sim runs this test as a campaign, and reads the names of its subtests.
func TestCrashSequences(t *testing.T) {
	longtest.SkipRace(t)
	for i := range uint64(*crashSeqs) {
		seed := *crashSeed + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) { crashSequence(t, seed) })
	}
}

func crashSequence(t *testing.T, seed uint64) {
	r := &run{t: t, rng: rand.New(rand.NewPCG(seed, 1)), m: newModel(), openSegments: []int{0, 1, 3}[seed%3], upgradeAt: []int{0, 0, 0, 1, 3}[seed%5]}
	mem := vfs.NewMem()
	for round := range 3 {
		mem = r.round(mem, []int{0, 25, 50, 100}[seed%4], round)
		if found, _ := exists(mem, "d/rows"); r.rng.IntN(4) == 0 && found {
			t.Log("rows lost")
			require.NoError(t, mem.RemoveAll("d/rows"))
			require.NoError(t, mem.SyncDir("d"))
		}
	}
	s, err := Open(catalogConfig(t, mem))
	require.NoError(t, err)
	r.m.verify(t, s)
	_, err = verifyPass(s)
	require.NoError(t, err)
	require.Zero(t, s.DamagedReads(), "the last scrub has found damage")
	require.NoError(t, s.Close())
}

// smallDisk is small enough for Log.IsSmallOnSmallDisk, but is never full.
type smallDisk struct{ vfs.FS }

func (smallDisk) Usage(string) (vfs.Usage, error) {
	return vfs.Usage{Total: 31 * MinSegmentSize, Available: 30 * MinSegmentSize}, nil
}

// round opens the store, verifies it, and applies operations. It returns the file system after
// a crash.
func (r *run) round(mem *vfs.Mem, percent, round int) *vfs.Mem {
	t := r.t
	var crashed *vfs.Mem
	var known *model
	left := int64(1 + r.rng.IntN(25)*r.rng.IntN(25))
	clean := r.rng.IntN(6) == 0
	seed := r.rng.Uint64()
	var mu sync.Mutex
	opened, verifying := false, false
	hook := &vfs.Hook{FS: mem, Before: func(op vfs.Op) error {
		if op.Kind&vfs.OpMutating == 0 || clean {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		if verifying { // it changes the model
			return nil
		}
		if left--; left == 0 {
			t.Logf("power cut before %s (open done: %v)", op, opened)
			known = r.m.snapshot()
			crashed = mem.CrashClone(percent, seed)
		}
		return nil
	}}
	if seed%4 == 0 {
		hook.FS = smallDisk{mem}
	}
	cfg := catalogConfig(t, hook)
	cfg.openSegments, cfg.minDirect = r.openSegments, 45_000
	if seed>>8%2 == 0 {
		cfg.fewRows = 1 // the start relies on the stored counts
	}
	s, err := Open(cfg)
	require.NoError(t, err)
	if round >= r.upgradeAt {
		s.SetFeature(chain.FeatureCatalog)
	}
	r.s = s
	mu.Lock()
	opened, verifying = true, true
	again := crashed
	mu.Unlock()
	t.Logf("round %d, last record %d", round, s.positions.completed.Load())
	if again != nil {
		// Power was cut during Open. The next Open must recover the same state.
		require.NoError(t, s.Close())
		return again
	}
	r.m.verify(t, s)
	requireCounted(t, s)
	require.Zero(t, s.Stats().DamagedReads, "a power cut is no reason to replace a disk")
	mu.Lock()
	verifying = false
	mu.Unlock()
	for range 5 + r.rng.IntN(60) {
		mu.Lock()
		done := crashed != nil
		mu.Unlock()
		if done || t.Failed() {
			break
		}
		r.step()
	}
	if clean || r.rng.IntN(2) == 0 {
		r.wg.Wait()
	}
	mu.Lock()
	if crashed == nil && !clean {
		known = r.m.snapshot()
		crashed = mem.CrashClone(percent, seed)
		left = 0
	}
	mu.Unlock()
	r.wg.Wait()
	require.NoError(t, s.Close())
	if clean {
		return mem
	}
	r.m = known
	return crashed
}

func exists(f vfs.FS, name string) (bool, error) {
	_, err := f.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
