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
	"catena/chain/index"
	"catena/objectd/store/internal/wal"
	"catena/objectd/vfs"
)

func openWithReplica(t *testing.T, fs vfs.FS) *Store {
	s := open(t, fs)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	require.NoError(t, appendAll(s, CreateReplica(ix, chain.KindIndex)))
	return s
}

func TestBacklogHasExactlyTheAppliedEntries(t *testing.T) {
	s, rng, other := openWithReplica(t, vfs.NewMem()), rand.New(rand.NewPCG(1, 1)), Key{Chain: 9, Incarnation: 1}
	require.NoError(t, appendAll(s, CreateReplica(other, chain.KindIndex)))
	s.KeepBacklog(ix, true)
	var want []*index.Entry
	for seq := uint64(1); seq <= 60; seq++ {
		if rng.IntN(4) == 0 {
			lost := putRow("lost", "")
			require.NoError(t, appendAll(s, Entry(ix, entryOf(seq, lost, nil)), Entry(ix, entryOf(seq+1, lost, nil)), Truncate(ix, seq-1, seq)))
		}
		want = append(want, entryOf(seq, bodyRow("k"), make([]byte, 1+rng.IntN(9000))))
		commit(t, s, ix, want[seq-1])
		commit(t, s, other, entryOf(seq, bodyRow("k"), make([]byte, 1<<rng.IntN(17))))
	}
	for from := range uint64(len(want)) {
		to := from + rng.Uint64N(uint64(len(want))-from)
		got, err := s.ReadEntries(ix, from+1, to+1, 1<<30)
		require.NoError(t, err)
		require.Equal(t, want[from:to+1], got)
	}
	got, err := s.ReadEntries(ix, 1, 60, 1)
	require.NoError(t, err)
	require.Less(t, len(got), 30)
}

func TestCompactionSparesABacklogWhileThereIsRoom(t *testing.T) {
	for name, end := range map[string]func(*Store, *vfs.Mem){
		"released": func(s *Store, _ *vfs.Mem) { s.KeepBacklog(ix, false) },
		"released when quiet": func(s *Store, _ *vfs.Mem) {
			time.Sleep(4 * scanEvery)
			s.KeepBacklog(ix, false)
		},
		"less space": func(_ *Store, fs *vfs.Mem) { fs.SetCapacity(4 * fs.Used()) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fs := vfs.NewMem()
				s := openWithReplica(t, fs)
				s.KeepBacklog(ix, true)
				for seq := uint64(1); seq <= 100; seq++ {
					commit(t, s, ix, entryOf(seq, bodyRow("k"), make([]byte, 40<<10)))
				}
				require.NoError(t, s.Maintain())
				got, err := s.ReadEntries(ix, 1, 100, 1<<30)
				require.NoError(t, err)
				require.Len(t, got, 100)

				end(s, fs)
				time.Sleep(2 * scanEvery)
				_, err = s.ReadEntries(ix, 1, 100, 1<<30)
				require.ErrorIs(t, err, ErrGone)
				reg := prometheus.NewRegistry()
				reg.MustRegister(s.metrics.backlogMisses)
				misses, err := reg.Gather()
				require.NoError(t, err)
				require.EqualValues(t, 1, misses[0].Metric[0].Counter.GetValue())
			})
		})
	}
}

func TestBacklogEndsBeforeDamage(t *testing.T) {
	s := openWithReplica(t, vfs.NewMem())
	for seq := uint64(1); seq <= 10; seq++ {
		commit(t, s, ix, entryOf(seq, bodyRow(fmt.Sprint(seq)), make([]byte, 60<<10)))
	}
	run := s.replicas.get(ix).backlog.runs[1]
	for _, off := range []int64{run.End - 1, run.Start + 20} {
		_, err := s.segs.Get(run.FileNum, run.UseNum).WriteAt([]byte{0xff}, off)
		require.NoError(t, err)
		got, err := s.ReadEntries(ix, 1, 10, 1<<30)
		require.NoError(t, err)
		require.Len(t, got, int(run.first-1))
		_, err = s.ReadEntries(ix, run.first, 10, 1<<30)
		require.ErrorIs(t, err, ErrDamaged)
	}
}

func TestIndexOfABacklogIsBounded(t *testing.T) {
	var b backlog
	for seq := uint64(1); seq <= maxRuns+5; seq++ {
		b.add(pendingEntry{at: wal.Place{UseNum: seq}, entry: &index.Entry{Seq: seq}})
	}
	require.Len(t, b.runs, maxRuns)
	require.EqualValues(t, 6, b.runs[0].first)
}

func FuzzRun(f *testing.F) {
	rec := Entry(ix, entryOf(1, bodyRow("k"), []byte("payload")))
	b, _ := wal.AppendRecord(nil, (*encoder)(&rec), 1, 1, 0)
	f.Add(b, uint16(len(b)))
	f.Fuzz(func(t *testing.T, b []byte, end uint16) {
		var reached int64
		err := wal.Run{UseNum: 1, First: 1, End: int64(end)}.Visit(b, func(r wal.Record) error {
			reached = wal.RunOf(r.No, r.At).End
			return nil
		})
		require.Equal(t, reached >= int64(end), err == nil)
	})
}
