package disksort

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/objectd/vfs"
)

// input is a Scan that counts its calls.
type input struct {
	records [][]byte
	scans   int
}

func newInput(rnd *rand.Rand, n int) *input {
	in := &input{}
	for _, i := range rnd.Perm(n) {
		in.records = append(in.records, fmt.Appendf(nil, "%d%s", i, bytes.Repeat([]byte{'-'}, rnd.IntN(40))))
	}
	return in
}

func (in *input) scan(add func([]byte)) error {
	in.scans++
	for _, r := range in.records {
		add(r)
	}
	return nil
}

func (in *input) sorted() [][]byte {
	return slices.SortedFunc(slices.Values(in.records), bytes.Compare)
}

func drain(t *testing.T, s *Sorter) (out [][]byte) {
	for {
		record, err := s.Next()
		if err == io.EOF {
			return out
		}
		require.NoError(t, err)
		out = append(out, slices.Clone(record))
	}
}

func TestTheOrderHoldsWhateverTheScratchDiskDoes(t *testing.T) {
	for seed := range uint64(300) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		in := newInput(rnd, 1+rnd.IntN(1500))
		if seed%3 == 0 {
			in.records = in.sorted()
		}
		mem := vfs.NewMem()
		require.NoError(t, mem.MkdirAll("sort"))
		failing := []vfs.OpKind{0, 0, vfs.OpCreate, vfs.OpWrite, vfs.OpRead}[rnd.IntN(5)]
		calls := rnd.IntN(6)
		cfg := Config{Dir: "sort", Memory: 200 + rnd.IntN(4000), FS: &vfs.Hook{FS: mem, Before: func(op vfs.Op) error {
			if op.Kind == failing {
				if calls--; calls < 0 {
					return vfs.ErrIO
				}
			}
			return nil
		}}}
		if rnd.IntN(3) == 0 {
			cfg.HasRoom = func(int64) bool { return rnd.IntN(5) > 0 }
		}
		want := in.sorted()
		var after []byte
		if skip := rnd.IntN(len(want)); skip%2 == 1 {
			after, want = want[skip-1], want[skip:]
		}
		require.Equal(t, want, drain(t, New(cfg, in.scan, after)), "seed %d", seed)
		left, err := mem.List("sort")
		require.NoError(t, err)
		require.Empty(t, left, "seed %d", seed)
	}
}

func TestScansGrowOnlyWithWhatDoesNotFit(t *testing.T) {
	const memory, runs = 4 << 10, 100
	for _, c := range []struct{ room, maxScans int }{{runs * 2, 1}, {runs / 4, 10}, {0, 3 * runs}} {
		in := newInput(rand.New(rand.NewPCG(1, 0)), runs*memory/32)
		mem := vfs.NewMem()
		cfg := Config{FS: mem, Dir: "sort", Memory: memory, HasRoom: func(n int64) bool {
			names, _ := mem.List("sort")
			for _, name := range names {
				info, _ := mem.Stat(vfs.Join("sort", name))
				n += info.Size
			}
			return n <= int64(c.room*memory)
		}}
		require.Equal(t, in.sorted(), drain(t, New(cfg, in.scan, nil)))
		require.LessOrEqual(t, in.scans, c.maxScans, "room for %d runs", c.room)
	}
}

// A paused scrub keeps its merge for weeks, on each disk.
func TestAMergeKeepsOnlyTheMemoryOfOneRun(t *testing.T) {
	const memory = 2 << 20
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	in := newInput(rand.New(rand.NewPCG(4, 0)), 3*memory/32)
	before := heap()
	s := New(Config{FS: vfs.NewOS(), Dir: t.TempDir(), Memory: memory}, in.scan, nil)
	defer s.Close()
	_, err := s.Next()
	require.NoError(t, err)
	require.Less(t, heap()-before, int64(memory*5/4))
}

func TestADamagedScratchFileChangesNoRecord(t *testing.T) {
	in := newInput(rand.New(rand.NewPCG(2, 0)), 20000)
	mem := vfs.NewMem()
	s := New(Config{FS: mem, Dir: "sort", Memory: 3 * minRead}, in.scan, nil)
	_, err := s.Next()
	require.NoError(t, err)
	_, err = s.current.file.WriteAt([]byte{'x'}, 2*minRead)
	require.NoError(t, err)
	require.Equal(t, in.sorted()[1:], drain(t, s))
	require.Greater(t, in.scans, 1)
}

func TestAFailedScanIsRepeated(t *testing.T) {
	in := newInput(rand.New(rand.NewPCG(3, 0)), 100)
	errScan := errors.New("scan failed")
	failure := errScan
	s := New(Config{}, func(add func([]byte)) error { return errors.Join(in.scan(add), failure) }, nil)
	_, err := s.Next()
	require.ErrorIs(t, err, errScan)
	failure = nil
	require.Equal(t, in.sorted(), drain(t, s))
}

func FuzzRun(f *testing.F) {
	f.Add([]byte("\x01\x00\x00\x00\x30\x43\xd0\xc1a"))
	f.Fuzz(func(t *testing.T, run []byte) {
		r := runReader{in: bufio.NewReader(bytes.NewReader(run)), left: int64(len(run))}
		for record, err := r.read(); err == nil; record, err = r.read() {
			require.True(t, bytes.Contains(run, record))
		}
	})
}
