package store

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/objectd/vfs"
)

// words collects log output as JSON lines.
type words struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (w *words) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.buf.Write(b)
}

// lines returns "LEVEL message" for every line so far.
func (w *words) lines(t *testing.T) (out []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for d := json.NewDecoder(bytes.NewReader(w.buf.Bytes())); d.More(); {
		var l struct{ Level, Msg string }
		require.NoError(t, d.Decode(&l))
		out = append(out, l.Level+" "+l.Msg)
	}
	return out
}

// When the log waits for space, the store logs the start and the end of the wait once.
// Meanwhile the metric catena_store_log_waits_for_space is 1. The wait also ends if the space
// is freed outside of the store.
func TestWaitForSpaceIsReported(t *testing.T) {
	mem := vfs.NewMem()
	reg := prometheus.NewRegistry()
	var log words
	cfg := testConfig(mem)
	cfg.Registerer = reg
	cfg.Logger = slog.New(slog.NewJSONHandler(&log, nil))
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, created(), mark(1)))
	const name = "catena_store_log_waits_for_space"
	const full, resumed = "WARN disk full: the store acknowledges no writes until there is space", "INFO disk has space again; writes continue"
	require.Zero(t, metric(t, reg, name))
	require.Empty(t, log.lines(t))
	sent := uint64(0)
	var want []string
	for range 2 {
		before := sent
		mem.SetCapacity(1) // less than what is in use
		done := make(chan error, 1<<16)
		require.Eventually(t, func() bool {
			for range 8 {
				sent++
				s.Append(func(err error) { done <- err }, Entry(ix, entryOf(sent, bodyRow("big"), chunkBytes(3, 5000))))
			}
			return metric(t, reg, name) == 1
		}, time.Minute, time.Millisecond)
		require.NoError(t, s.Failed())
		want = append(want, full)
		require.Equal(t, want, log.lines(t))
		mem.SetCapacity(1 << 40)
		for range sent - before {
			require.NoError(t, <-done)
		}
		require.Zero(t, metric(t, reg, name))
		want = append(want, resumed)
		require.Equal(t, want, log.lines(t))
	}
	require.NoError(t, s.Close())
}

// On a full disk, Pebble retries a flush immediately. That used to log hundreds of lines a second.
func TestFlushToAFullDiskIsRetriedSlowly(t *testing.T) {
	disk := vfs.NewFault(vfs.NewMem())
	var log words
	cfg := testConfig(disk)
	cfg.Logger = slog.New(slog.NewJSONHandler(&log, nil))
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, created(), mark(1)))
	const full = "WARN disk full: cannot flush the rows; retrying"
	for n := range 2 {
		commit(t, s, ix, entryOf(uint64(n+1), putRow("k", "v"), nil))
		disk.Fail(vfs.OpWrite, func(op vfs.Op) bool { return strings.HasSuffix(op.Name, ".sst") }, 0, true, vfs.ErrNoSpace)
		flushed := make(chan error, 1)
		go func() { flushed <- s.rows.Flush() }()
		time.Sleep(300 * time.Millisecond)
		require.LessOrEqual(t, disk.Hits(), 5)
		require.Equal(t, slices.Repeat([]string{full}, n+1), log.lines(t), "one line each time the disk becomes full")
		disk.Fail(0, nil, 0, false, nil)
		require.NoError(t, <-flushed)
	}
	require.NoError(t, s.Close())
}

// Regression: if several stores had filled a disk to the last byte, none could flush its rows. Without a
// flush, deletes free no space, so the disk stayed full. A store now gives up a free segment.
func TestAFreeSegmentMakesRoomForTheRows(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created()))
	require.NoError(t, s.segs.AddFree())
	commit(t, s, ix, entryOf(1, putRow("k", "v"), nil))
	mem.SetCapacity(mem.Used())
	flushed := make(chan error, 1)
	go func() { flushed <- s.Maintain() }()
	select {
	case err := <-flushed:
		require.NoError(t, err)
	case <-time.After(time.Minute):
		t.Fatal("the rows are not flushed")
	}
	require.Zero(t, s.Stats().FreeSegments)
	require.NoError(t, s.Close())
}

// If the store fails while its log waits for space, the end of the wait is not logged.
func TestStoreFailsWhileTheLogWaitsForSpace(t *testing.T) {
	mem := vfs.NewMem()
	var log words
	cfg := testConfig(mem)
	cfg.Logger = slog.New(slog.NewJSONHandler(&log, nil))
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, created(), mark(1)))
	mem.SetCapacity(1)
	done := make(chan error, 1<<16)
	sent := uint64(0)
	require.Eventually(t, func() bool {
		sent++
		s.Append(func(err error) { done <- err }, Entry(ix, entryOf(sent, bodyRow("big"), chunkBytes(3, 5000))))
		return s.WaitingForSpace()
	}, time.Minute, time.Millisecond)
	require.ErrorIs(t, s.Fail(vfs.ErrIO), ErrFailed)
	require.ErrorIs(t, s.Close(), ErrFailed)
	require.False(t, s.WaitingForSpace())
	require.Equal(t, []string{
		"WARN disk full: the store acknowledges no writes until there is space",
		"ERROR store failed and stops",
	}, log.lines(t))
}
