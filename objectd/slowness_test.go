package objectd

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/objectd/bubbletest"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

const ms = time.Millisecond

// A disk is compared with the others, unless all of them are slow.
func TestSlowLimit(t *testing.T) {
	for _, tt := range []struct {
		averages []time.Duration
		want     time.Duration
	}{
		{[]time.Duration{0}, minSlow},
		{[]time.Duration{400 * ms}, maxSlow},
		{[]time.Duration{150 * ms, 0}, minSlow},
		{[]time.Duration{ms, 150 * ms, ms}, minSlow},
		{[]time.Duration{50 * ms, 150 * ms, 60 * ms}, 300 * ms},
		{[]time.Duration{900 * ms, 900 * ms, 900 * ms}, maxSlow},
	} {
		require.Equal(t, tt.want, slowLimit(tt.averages), "%v", tt.averages)
	}
}

// A bad disk often works well for minutes. It stays slow until it has worked well for longer.
func TestSlownessDoesNotFlap(t *testing.T) {
	var s slowness
	check := func(wait time.Duration) bool {
		s.add(wait)
		return s.judge(minSlow, 7)
	}
	for range 2 * 15 { // two hangs that are just too short to fail the store
		require.False(t, check(15*time.Second))
	}
	changes := 0
	for range 20 { // 20 seconds of hangs every 5 minutes
		for i := range 300 {
			if check(map[bool]time.Duration{true: 5 * time.Second}[i < 20]) {
				changes++
			}
		}
	}
	require.Equal(t, 1, changes)
	require.EqualValues(t, 7, s.since.Load())
	for s.average >= minSlow {
		require.False(t, check(0))
	}
	for i := s.fastChecks + 1; i < minFastChecks; i++ {
		require.False(t, check(0))
	}
	require.True(t, check(0))
	require.Zero(t, s.since.Load())
}

// slowHost is a host with three disks whose logs and metrics can be read.
type slowHost struct {
	*host
	out lines
	reg *prometheus.Registry
}

func startSlowHost(t *testing.T) (*slowHost, *Node) {
	h := &slowHost{host: newHost(t, 3), reg: prometheus.NewRegistry()}
	h.log, h.metrics = slog.New(slog.NewTextHandler(&h.out, nil)), h.reg
	// The log stays in one segment. Others would wait on a mutex while a new one is synced, which stops the
	// clock of a bubble.
	h.segmentSize = 16 << 20
	n := h.start()
	n.SetMap(chainsOn(1, 1, on(0), on(1), on(2)))
	order(t, n, on(0), 1)
	return h, n
}

// stop also ends the delays. A store that needs more than 15 seconds to close would fail.
func (h *slowHost) stop() {
	for i := range h.delay {
		h.delay[i].sync.Store(0)
		h.delay[i].read.Store(0)
		h.delay[i].write.Store(0)
	}
	h.host.stop()
}

// logged returns how often the log has a text.
func (h *slowHost) logged(text string) int {
	h.out.mu.Lock()
	defer h.out.mu.Unlock()
	return strings.Count(h.out.buf.String(), text)
}

// slow returns the stores that are slow according to the metric catena_store_slow.
func (h *slowHost) slow(n *Node) (out []int) {
	out = h.disksWith(h.reg, "catena_store_slow")
	for _, i := range out {
		require.NotZero(h.t, n.Slow()[disk1(i)])
	}
	return out
}

// repeat calls f, with short pauses, until the returned function is called.
func repeat(f func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			f()
			time.Sleep(300 * ms)
		}
	})
	return func() { cancel(); running.Wait() }
}

// write returns a function that commits a command on all three disks.
func write(n *Node) func() {
	var i uint16
	var learned int64
	return func() {
		i++
		a, _ := n.Propose(context.Background(), indexChain, on(0), &tablet.Command{ // fails once the store has failed
			Op: chain.OpID{9, byte(i >> 8), byte(i)}, ObservedTime: learned, Tablet: 1, Generation: 1, Action: &tablet.Empty{},
		})
		learned = max(learned, a.Time)
	}
}

// A disk that was slow but not dead was named nowhere, although all writes waited for it.
func TestSlowDiskIsReported(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := startSlowHost(t)
		defer h.stop()
		h.delay[1].sync.Store(int64(ms)) // without a delay, the disk would seem idle
		commit := write(n)
		stop := repeat(commit)
		time.Sleep(time.Minute)
		require.Empty(t, h.slow(n))
		h.delay[1].sync.Store(int64(2 * time.Second))
		time.Sleep(time.Minute)
		require.Equal(t, []int{1}, h.slow(n))
		require.Equal(t, 1, h.logged(`level=WARN msg="store slow`))
		require.Equal(t, 1, h.logged("average_wait="))
		stop()
		time.Sleep(10 * time.Minute)
		require.Equal(t, []int{1}, h.slow(n), "an idle disk has not become fast")
		h.delay[1].sync.Store(int64(ms))
		defer repeat(commit)()
		time.Sleep(10 * time.Minute)
		require.Empty(t, h.slow(n))
		require.Equal(t, 1, h.logged(`level=WARN msg="store slow`))
		require.Equal(t, 1, h.logged(`level=INFO msg="store no longer slow`))
	})
}

// A host with one disk has no local peers, so only the highest limit applied.
func TestSlowDiskIsComparedWithOtherHosts(t *testing.T) {
	longtest.Skip(t)
	for others, want := range map[time.Duration]int{ms: 1, 400 * ms: 0} {
		bubbletest.Run(t, func(t *testing.T) {
			h := newHost(t, 3)
			h.segmentSize = 16 << 20
			s := startSpread(h)
			order(t, s.nodes[0], on(0), 1)
			for i, delay := range []time.Duration{others, 400 * ms, others} {
				h.delay[i].sync.Store(int64(delay))
				defer h.delay[i].sync.Store(0)
			}
			defer repeat(write(s.nodes[0]))()
			time.Sleep(8 * time.Minute)
			require.Greater(t, s.nodes[1].CheckDisks()[0].WaitNanos, int64(minSlow))
			require.Len(t, s.nodes[1].Slow(), want)
			require.Empty(t, s.nodes[0].Slow())
		})
	}
}

// Regression: a disk that froze again and again for seconds was named nowhere. On a frozen file system
// writes hang, but only syncs were measured.
func TestDiskThatOftenFreezesIsReported(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := startSlowHost(t)
		defer h.stop()
		defer repeat(write(n))()
		for range 20 { // 5 minutes
			h.delay[1].write.Store(int64(3 * time.Second))
			time.Sleep(time.Second) // longer than the writer's pause, so that a write meets each freeze
			h.delay[1].write.Store(0)
			time.Sleep(14 * time.Second)
		}
		require.Equal(t, []int{1}, h.slow(n))
		require.Equal(t, 1, h.logged(`level=WARN msg="store slow`))
		require.Equal(t, 1, h.logged(`level=WARN msg="disk hangs`), "the first time, not each time")
	})
}

// Regression: a healthy disk whose file system was frozen once, for a minute, counted as slow for many more, and status
// explained how to replace it.
func TestDiskThatWasFrozenOnceIsNotSlow(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := startSlowHost(t)
		stop := repeat(write(n))
		replace := h.freeze(2)
		waitFor(t, 25*time.Second, func() bool { return h.master.failure(disk1(2)) != nil })
		n.SetMap(chainsOn(2, 2, on(0), on(1)))
		thaw := h.freeze(1)
		time.Sleep(time.Minute)
		require.True(t, n.AwaitsDisks(), "the chains need both disks that are left")
		thaw()
		time.Sleep(time.Minute)
		require.False(t, n.AwaitsDisks())
		require.Empty(t, h.slow(n))
		require.Zero(t, h.logged("store slow"))
		stop()
		h.stop()
		replace()
		synctest.Wait()
	})
}

// Regression: when the machine was overloaded, the log named each disk and asked to look for errors.
func TestDisksThatHangTogetherAreNotBlamed(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := startSlowHost(t)
		defer h.stop()
		defer repeat(write(n))()
		for i := range h.delay {
			h.delay[i].write.Store(int64(5*time.Second + time.Duration(i)*500*ms))
		}
		time.Sleep(time.Minute)
		require.Equal(t, 1, h.logged(`level=WARN msg="too few disks respond`))
		require.Zero(t, h.logged(`level=WARN msg="disk hangs`))
	})
}

// If all directories share a bad disk, none of them is slower than the others.
func TestSharedDiskCanBeSlow(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := startSlowHost(t)
		defer h.stop()
		for i := range h.delay {
			h.delay[i].sync.Store(int64(4 * time.Second))
		}
		defer repeat(write(n))()
		time.Sleep(2 * time.Minute)
		require.Empty(t, h.slow(n), "heavy load can slow down all disks for a while")
		time.Sleep(4 * time.Minute)
		require.Equal(t, []int{0, 1, 2}, h.slow(n))
	})
}

// A new disk is busy while it is filled, so only a very slow one is reported then.
func TestDiskThatIsFilledIsNotSlow(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := startSlowHost(t)
		defer h.stop()
		m := chainsOn(2, 2, on(0), on(1))
		for id, c := range m.Chains {
			c.Factor, c.Syncing = 3, []chain.ReplicaID{{Store: disk1(2), Incarnation: 2}}
			m.Chains[id] = c
		}
		n.SetMap(m)
		defer repeat(write(n))()
		h.delay[2].sync.Store(int64(800 * ms))
		time.Sleep(5 * time.Minute)
		require.Empty(t, h.slow(n))
		h.delay[2].sync.Store(int64(5 * time.Second))
		time.Sleep(time.Minute)
		require.Equal(t, []int{2}, h.slow(n))
	})
}

// A disk can be slow only where it reads.
func TestSlowReadsAreReported(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := startSlowHost(t)
		defer h.stop()
		id := putChunk(t, n, on(0), 1, 7, []byte("content"))
		h.delay[2].read.Store(int64(2 * time.Second))
		defer repeat(func() {
			_, err := readChunk(n, dataChain, on(2), id, 0, 7)
			require.NoError(t, err)
		})()
		time.Sleep(time.Minute)
		require.Equal(t, []int{2}, h.slow(n))
	})
}

// A disk that hangs for too long fails. Then it is neither slow nor fast again.
func TestFailedStoreIsNotSlow(t *testing.T) {
	for _, hangs := range []int{1, 2} { // the slow disk, or another one
		bubbletest.Run(t, func(t *testing.T) {
			h, n := startSlowHost(t)
			stop := repeat(write(n))
			h.delay[1].sync.Store(int64(4 * time.Second))
			time.Sleep(time.Minute)
			require.Equal(t, []int{1}, h.slow(n))
			h.delay[1].sync.Store(0)
			time.Sleep(5 * time.Second) // the pending write ends, so the next one hangs
			thaw := h.freeze(hangs)
			waitFor(t, 25*time.Second, func() bool { return h.master.failure(disk1(hangs)) != nil })
			require.NotContains(t, h.slow(n), hangs)
			n.SetMap(chainsOn(2, 2, on(0)))
			time.Sleep(time.Minute)
			require.Equal(t, 1, h.logged("store slow"), "a disk that only hangs is not slow before it fails")
			if hangs == 1 {
				require.Empty(t, n.Slow())
				require.Zero(t, h.logged("no longer slow"))
			}
			stop()
			h.stop()
			thaw()
			synctest.Wait()
		})
	}
}

// A disk whose reads hang used to stay in use as long as its writes worked.
func TestDiskFailsIfOnlyReadsHang(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := startSlowHost(t)
		defer h.stop()
		id := putChunk(t, n, on(0), 1, 7, []byte("content"))
		defer repeat(write(n))()
		h.delay[2].read.Store(int64(30 * time.Second))
		go func() { _, _ = readChunk(n, dataChain, on(2), id, 0, 7) }()
		waitFor(t, 20*time.Second, func() bool { return h.master.failure(disk1(2)) != nil })
		require.NoError(t, h.master.failure(disk1(0)))
		require.NoError(t, h.master.failure(disk1(1)))
		n.SetMap(chainsOn(2, 2, on(0), on(1))) // the pending write ends
		time.Sleep(time.Minute)                // Stop must not wait for the read: a mutex stops the clock of a bubble
	})
}
