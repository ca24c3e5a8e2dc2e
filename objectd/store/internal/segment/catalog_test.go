package segment

import (
	"encoding/hex"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

func openWith(t *testing.T, fs vfs.FS, useCatalog bool) *Dir {
	t.Helper()
	d, err := Open(Config{FS: fs, Path: "d/seg", Store: store, Size: 2 * HeaderBytes, MaxOpen: 2, UseCatalog: useCatalog,
		Floor: func() uint64 { return 7 }, Failure: storeerr.NewFailure("d", func(*storeerr.Error) {})})
	require.NoError(t, err)
	return d
}

func describe(d *Dir) map[uint32]string {
	all := map[uint32]string{}
	for fileNum, g := range d.byFileNum {
		all[fileNum] = fmt.Sprint(g.Kind, g.UseNum, g.floor, g.follows, g.begins, g.Length())
	}
	return all
}

func changeRandomly(d *Dir, rng *rand.Rand) (err error) {
	kind := Record + Kind(rng.IntN(2))
	oldest := d.Oldest(kind, 1)
	switch x := rng.IntN(14); {
	case x < 3 || len(oldest) == 0:
		var g *File
		if g, err = d.Take(kind, 0); err == nil {
			g.SetFirst(1)
		}
	case x < 6:
		err = d.Free(oldest[0], rng.IntN(3))
	case x < 7:
		err = oldest[0].Truncate(HeaderBytes)
	case x < 9:
		err = d.AdvanceBeginning(math.MaxUint64)
	case x < 10:
		_, err = d.RemoveFree()
	default:
		err = d.SaveCatalog()
	}
	return err
}

// The power is cut before each change of the disk. The catalog is also saved in the middle of other changes, finds the disk
// full, and loses writes that the next process can still read.
func TestTheCatalogMatchesTheHeadersAfterAnyCrash(t *testing.T) {
	relied := 0
	seeds := uint64(50)
	if longtest.Short() {
		seeds = 4
	}
	for seed := range seeds {
		rng, mem := rand.New(rand.NewPCG(seed, 0)), vfs.NewMem()
		require.NoError(t, mem.MkdirAll("d/seg"))
		mem = mem.CrashClone(100, 0)
		var d *Dir
		fs := &vfs.Hook{FS: mem, Before: func(op vfs.Op) error {
			if op.Kind&vfs.OpMutating == 0 {
				return nil
			}
			cut := mem.CrashClone(50, rng.Uint64())
			listed := openWith(t, cut, true)
			require.Equal(t, describe(openWith(t, cut, false)), describe(listed), "seed %d, before %s", seed, op)
			if listed.ReliesOnCatalog() {
				relied++
			}
			switch isCatalog := op.Name == "d/"+CatalogFile; {
			case isCatalog && op.Kind == vfs.OpWrite && rng.IntN(20) == 0:
				return vfs.ErrNoSpace
			case isCatalog && op.Kind == vfs.OpSyncData && rng.IntN(5) == 0:
				require.NoError(t, mem.FailWriteBack(op.Name))
				return vfs.ErrIO
			case d != nil && len(d.catalog.token) == 0 && rng.IntN(8) == 0:
				d.outdated[0] = true
				_ = d.SaveCatalog() // an error ends the round
			}
			return nil
		}}
		for range 6 {
			d = nil
			d = openWith(t, fs, true)
			for i := 0; i < 15 && d.cfg.Failure.Err() == nil; i++ {
				if err := changeRandomly(d, rng); err != nil {
					require.ErrorIs(t, err, vfs.ErrIO)
				}
			}
		}
	}
	require.Greater(t, relied, 200)
}

func TestTheLargestPageFitsAndBelongsToItsPlace(t *testing.T) {
	var p page
	for i := range p {
		p[i] = entry{Record, true, math.MaxUint32, math.MaxUint64, math.MaxUint64, math.MaxUint64, math.MaxUint64}
	}
	b := p.encode(store, 3)
	require.Equal(t, p, decodePage(b, store, 3))
	require.Zero(t, decodePage(b, store, 4))
	require.Zero(t, decodePage(b, chain.StoreID{2}, 3))
}

func TestGoldenPage(t *testing.T) {
	const sample = "434154454e41435415000000a06d91e0080122110805100218092007280830013864408020"
	b := make([]byte, format.Block)
	_, err := hex.Decode(b, []byte(sample))
	require.NoError(t, err)
	want := page{5: {kind: Record, useNum: 9, floor: 7, follows: 8, begins: true, first: 100, allocated: 4096}}
	require.Equal(t, want, decodePage(b, store, 3))
}

func FuzzPage(f *testing.F) {
	p := page{1: {kind: Chunk, useNum: 2}}
	b := p.encode(store, 0)
	f.Add(b)
	f.Add(b[16 : 16+b[8]])
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, p := range []page{decodePage(b, store, 0), decodePageFields(b)} {
			require.Equal(t, p, decodePage(p.encode(store, 0), store, 0))
		}
	})
}
