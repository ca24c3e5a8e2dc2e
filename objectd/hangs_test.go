package objectd

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/bubbletest"
	"catena/objectd/vfs"

	"github.com/stretchr/testify/require"
)

// freeze makes the syncs of these disks hang until thaw.
func (h *host) freeze(disks ...int) (thaw func()) {
	release := make(chan struct{})
	for _, i := range disks {
		h.hang[i].Store(&release)
	}
	return func() {
		for _, i := range disks {
			h.hang[i].Store(nil)
		}
		close(release)
	}
}

func (h *host) requireNoFailure() {
	h.t.Helper()
	for i := range h.disks {
		require.NoError(h.t, h.master.failure(disk1(i)), "disk %d", i)
	}
}

// Regression: after a pause of most disks, for example for a snapshot, the server refused all requests until a
// restart.
func TestPauseOfMostDisksEndsByItself(t *testing.T) {
	for _, frozen := range [][]int{{0, 1, 2}, {1, 2}} {
		bubbletest.Run(t, func(t *testing.T) {
			h, n := startSlowHost(t)
			defer h.stop()
			defer repeat(write(n))()
			require.False(t, n.AwaitsDisks())
			thaw := h.freeze(frozen...)
			waitFor(t, 6*time.Second, n.AwaitsDisks)
			time.Sleep(time.Minute)
			require.Len(t, n.Hanging(), len(frozen))
			thaw()
			waitFor(t, 2*time.Second, func() bool { return !n.AwaitsDisks() })
			time.Sleep(time.Minute)
			h.requireNoFailure()
			require.Empty(t, n.Hanging())
			order(t, n, on(0), 2)
			require.Equal(t, 1, h.logged(`level=WARN msg="too few disks respond`))
			require.Equal(t, 1, h.logged(`level=INFO msg="enough disks respond again`))
			require.Zero(t, h.logged(`msg="disk hangs`))
		})
	}
}

// After a common pause, the disks do not all respond at the same moment. One that stays away is given up.
func TestDiskThatOutlastsACommonPauseFails(t *testing.T) {
	for late, fails := range map[time.Duration]bool{10 * time.Second: false, 20 * time.Second: true} {
		bubbletest.Run(t, func(t *testing.T) {
			h, n := startSlowHost(t)
			stop := repeat(write(n))
			thawOne, thawOthers := h.freeze(1), h.freeze(0, 2)
			time.Sleep(time.Minute)
			h.requireNoFailure()
			thawOthers()
			time.Sleep(late)
			require.Equal(t, fails, h.master.failure(disk1(1)) != nil)
			require.NoError(t, h.master.failure(disk1(0)))
			require.NoError(t, h.master.failure(disk1(2)))
			n.SetMap(chainsOn(2, 2, on(0), on(2)))
			thawOne()
			stop()
			h.stop()
			synctest.Wait()
		})
	}
}

// Disks without requests seem to work while they are frozen.
func TestPauseOfIdleDisksIsNoticed(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 4)
		var thaw []func()
		var freeze []func()
		for i := range h.disks {
			begin, end := h.hangIn(i, vfs.OpMutating)
			freeze, thaw = append(freeze, begin), append(thaw, end)
		}
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0), on(1)))
		order(t, n, on(0), 1)
		time.Sleep(time.Minute)
		for _, f := range freeze {
			f()
		}
		stop := repeat(write(n))
		time.Sleep(time.Minute)
		require.Len(t, n.Hanging(), 4)
		for _, f := range thaw {
			f()
		}
		stop()
		h.requireNoFailure()
		h.stop()
	})
}

// A disk is given up only if at least half of all disks work without it, and its chains accept writes with them. If most
// disks work, it is enough that one of its chains does.
func TestDiskIsSparedIfTheOthersCanGoOn(t *testing.T) {
	unsettled := chainsOn(1, 1, on(0), on(1), on(2))
	c := unsettled.Chains[indexChain]
	c.Settled = c.Settled[:2]
	unsettled.Chains[indexChain] = c
	filling := chainsOn(1, 1, on(0), on(1))
	c = filling.Chains[indexChain]
	c.Syncing = []chain.ReplicaID{on(2)}
	filling.Chains[indexChain] = c
	mixed := chainsOn(1, 1, on(0), on(1))
	mixed.Chains[dataChain] = chainsOn(1, 1, on(0), on(2), on(3)).Chains[dataChain]
	for name, tt := range map[string]struct {
		disks, missing, hanging int
		chains                  *chain.Map
		want                    bool
	}{
		"one of two":                          {disks: 2, want: true},
		"the only one":                        {disks: 1},
		"one of three is missing":             {disks: 2, missing: 1},
		"one of three hangs":                  {disks: 3, hanging: 1},
		"one of four hangs":                   {disks: 4, hanging: 1, want: true},
		"it has the other replica":            {disks: 4, hanging: 1, chains: chainsOn(1, 1, on(0), on(1))},
		"another disk can join":               {disks: 3, chains: chainsOn(1, 1, on(0), on(1)), want: true},
		"another disk is being filled":        {disks: 3, chains: filling, want: true},
		"chains do not need the missing ones": {disks: 2, missing: 3, chains: chainsOn(1, 1, on(1)), want: true},
		"another can join the last copy":      {disks: 4, hanging: 1, chains: chainsOn(1, 1, on(0), on(1), on(2)), want: true},
		"two other disks have a replica":      {disks: 4, hanging: 1, chains: chainsOn(1, 1, on(0), on(2), on(3)), want: true},
		"two disks cannot commit without it":  {disks: 2, chains: chainsOn(1, 1, on(0), on(1))},
		"another member can settle":           {disks: 3, chains: unsettled, want: true},
		"it blocks another chain":             {disks: 5, hanging: 1, chains: mixed, want: true},
		"only half of the disks work":         {disks: 4, hanging: 1, chains: mixed},
		"the replicas are on the other disks": {disks: 4, hanging: 1, chains: chainsOn(1, 1, on(1)), want: true},
	} {
		n := &hangWatch{nodeView: &nodeView{cfg: Config{Missing: tt.missing}}}
		for i := range tt.disks {
			n.putDisk(&disk{id: disk1(i)})
		}
		for i := range tt.hanging {
			n.disks()[disk1(i+1)].stalledFor.Store(hangChecks)
		}
		n.cfg.FirstMap = func() *chain.Map { return tt.chains }
		require.Equal(t, tt.want, n.canSpare(n.disks()[disk1(0)], hangChecks), "%s, at the start", name)
		n.cfg.FirstMap = nil
		n.cmap.Store(tt.chains)
		require.Equal(t, tt.want, n.canSpare(n.disks()[disk1(0)], hangChecks), name)
	}
}

// Stop must end while all disks hang. The stores keep their data, so they must not be reported as failed.
func TestStopWhileAllDisksHang(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := onThree(t)
		order(t, n, on(0), 1)
		thaw := h.freeze(0, 1, 2)
		stop := repeat(write(n))
		time.Sleep(time.Minute)
		began := time.Now()
		h.stop()
		require.Less(t, time.Since(began), 3*time.Second)
		stop()
		h.requireNoFailure()
		thaw()
		synctest.Wait()
	})
}

// Regression: if all disks hung during a start, the node gave up one after the other.
func TestStartWaitsForDisksThatAllHang(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 3)
		var thaw []func()
		for i := range h.disks {
			begin, end := h.hangIn(i, vfs.OpMutating)
			begin()
			thaw = append(thaw, end)
		}
		time.AfterFunc(time.Minute, func() {
			for _, f := range thaw {
				f()
			}
		})
		n := h.start()
		h.requireNoFailure()
		n.SetMap(chainsOn(1, 1, on(0), on(1), on(2)))
		order(t, n, on(0), 1)
		h.stop()
	})
}

// Regression: a replica that hung in a write never replied. Its clients waited for their deadlines, long after the other
// disks had taken over.
func TestRequestsEndWhenTheirDiskIsGivenUp(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 3)
		freeze, thaw := h.hangIn(0, vfs.OpMutating)
		n := h.start()
		defer h.stop()
		defer thaw()
		n.SetMap(chainsOn(1, 1, on(0), on(1), on(2)))
		putChunk(t, n, on(0), 1, 1, []byte("first"))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		header := data.Header{ID: chain.ChunkID{Blob: chain.BlobID{2}}, Size: 2}
		require.NoError(t, n.OpenChunk(ctx, dataChain, on(0), chain.Epoch{N: 1}, header))
		freeze()
		err := n.WriteChunk(ctx, dataChain, on(0), header.ID, 0, []byte("a"))
		if err == nil { // the head replies before it writes
			err = n.WriteChunk(ctx, dataChain, on(0), header.ID, 1, []byte("b"))
		}
		var refusal *chain.Refusal
		require.ErrorAs(t, err, &refusal)
		require.Equal(t, chain.RefusedUnknown, refusal.Kind)
	})
}

// Regression: clients that kept the processors busy made the log blame a healthy disk.
func TestNoDiskHangsWhileTheProcessorsAreOverloaded(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var wait atomic.Int64
		h := newHost(t, 3)
		h.yield = func() { time.Sleep(time.Duration(wait.Load())) }
		starve, resume := h.hangIn(1, vfs.OpSyncs)
		n := h.start()
		defer h.stop()
		n.SetMap(chainsOn(1, 1, on(0), on(1), on(2)))
		order(t, n, on(0), 1)
		wait.Store(int64(2 * maxProcessorWait))
		starve()
		stop := repeat(write(n))
		time.Sleep(time.Minute)
		require.Empty(t, n.Hanging())
		h.requireNoFailure()
		wait.Store(0)
		waitFor(t, 20*time.Second, func() bool { return h.master.failure(disk1(1)) != nil })
		n.SetMap(chainsOn(2, 2, on(0), on(2)))
		resume()
		stop()
	})
}
