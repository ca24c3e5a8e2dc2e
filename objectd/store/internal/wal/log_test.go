package wal

import (
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

const segmentSize = 256 << 10

var store = chain.StoreID{1}

// text is a record whose fields are its text.
type text string

func (r text) Size() int64                                            { return recordHeader + int64(len(r)) }
func (r text) AppendFields(b []byte, useNum uint64, off int64) []byte { return append(b, r...) }
func (r text) AppendPayload(b []byte) []byte                          { return b }
func (r text) Placed(no uint64, payload Place)                        {}

// testLog is an open log and the records that it had when it was opened.
type testLog struct {
	*Log
	dir *segment.Dir
	got []string
	// skipped counts the calls of Config.Skipped.
	skipped int
	// mayFail is set if the store may fail.
	mayFail atomic.Bool
}

func tryOpen(t *testing.T, fs vfs.FS) (*testLog, error) {
	t.Helper()
	require.NoError(t, fs.MkdirAll("seg"))
	require.NoError(t, fs.SyncDir("/"))
	l := &testLog{}
	failure := storeerr.NewFailure("seg", func(err *storeerr.Error) {
		if !l.mayFail.Load() {
			t.Error(err)
		}
	})
	d, err := segment.Open(segment.Config{FS: fs, Path: "seg", Store: store, Size: segmentSize, MaxOpen: 8,
		Floor: func() uint64 { return 1 }, Failure: failure})
	require.NoError(t, err)
	count := func() prometheus.Counter { return prometheus.NewCounter(prometheus.CounterOpts{Name: "n"}) }
	seconds := prometheus.NewHistogram(prometheus.HistogramOpts{Name: "s"})
	l.dir = d
	l.Log, err = Open(Config{Segments: d, Publish: func([]Item, uint64) error { return nil }, RowReserve: func() int64 { return 0 }, Wake: func() {}, Abandoned: func() {},
		Skipped: func(*segment.File) { l.skipped++ },
		Closing: make(chan struct{}), Failure: failure, Logger: slog.New(slog.DiscardHandler), Now: time.Now,
		Metrics: Metrics{Records: count(), Batches: count(), Bytes: count(), SyncSeconds: seconds, CommitSeconds: seconds}})
	require.NoError(t, err)
	last, err := l.Replay(l.First(), func(r Record) error { l.got = append(l.got, string(r.Fields)); return nil })
	if err != nil {
		return nil, err
	}
	require.NoError(t, l.Finish(last))
	l.Start()
	return l, nil
}

func open(t *testing.T, fs vfs.FS) *testLog {
	t.Helper()
	l, err := tryOpen(t, fs)
	require.NoError(t, err)
	return l
}

func (l *testLog) append(records ...text) error {
	it := Item{Records: make([]Encoder, len(records))}
	for i, r := range records {
		it.Records[i] = r
	}
	done := make(chan error, 1)
	it.Done = func(err error) { done <- err }
	l.Append(it)
	return <-done
}

func (l *testLog) close(t *testing.T) {
	t.Helper()
	l.Stop()
	require.NoError(t, l.dir.Close())
}

func TestLogGrowsOverSegmentsAndRestarts(t *testing.T) {
	fs := vfs.NewMem()
	var want []string
	for restart := range 3 {
		l := open(t, fs)
		require.Equal(t, want, l.got)
		for i := range 10 {
			r := text(fmt.Sprint(restart, i, string(make([]byte, 60_000))))
			require.NoError(t, l.append(r))
			want = append(want, string(r))
		}
		l.close(t)
		fs = fs.CrashClone(0, 1)
	}
	l := open(t, fs)
	require.Equal(t, want, l.got)
	require.Greater(t, len(l.Ended(31)), 8)
	require.Empty(t, l.Ended(1))
	l.close(t)
}

// Only the oldest segments are freed. The next replay starts after them.
func TestFreeOldest(t *testing.T) {
	fs := vfs.NewMem()
	l := open(t, fs)
	for range 10 {
		require.NoError(t, l.append(text(make([]byte, 60_000))))
	}
	ended := l.Ended(11)
	require.NoError(t, l.FreeOldest(l.segs[1].UseNum))
	require.Equal(t, ended[1:], l.Ended(11))
	first := l.First()
	require.Greater(t, first, uint64(1))
	l.close(t)
	l = open(t, fs.CrashClone(0, 1))
	require.Equal(t, first, l.First())
	l.close(t)
}

// A segment header whose sync has failed may be durable nevertheless. The store must have failed
// before anybody can create another segment, because the log would end at the first one.
func TestTheStoreFailsWithTheHeaderOfASegment(t *testing.T) {
	fs := vfs.NewFault(vfs.NewMem())
	l := open(t, fs)
	for range 3 { // more than half of a segment
		require.NoError(t, l.append(text(make([]byte, 60_000))))
	}
	l.mayFail.Store(true)
	fs.Fail(vfs.OpSyncData, func(vfs.Op) bool { return true }, 0, false, vfs.ErrNoSpace)
	require.ErrorIs(t, l.prepareNext(), vfs.ErrNoSpace)
	require.Error(t, l.cfg.Failure.Err(), "prepareNext has released the lock")
	l.Stop()
}

// FuzzBatch decodes batches. Decoding must not panic.
func FuzzBatch(f *testing.F) {
	b := make([]byte, BatchHeaderSize)
	b, _ = AppendRecord(b, text("record"), 1, 1, segment.HeaderBytes)
	h := BatchHeader{Length: uint32(len(b) - BatchHeaderSize), Count: 1, First: 1}
	h.Put(b, 1, segment.HeaderBytes)
	f.Add(b)
	f.Add(b[BatchHeaderSize:])
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _, _ = ReadBatchHeader(b, 1, segment.HeaderBytes)
		_, _ = ReadRecord(b, 1, 1, segment.HeaderBytes+BatchHeaderSize)
		_ = markOK(b, 1, segment.HeaderBytes)
	})
}
