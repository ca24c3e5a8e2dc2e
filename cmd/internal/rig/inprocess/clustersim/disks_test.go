package clustersim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/rig/load"
	"catena/objectd/vfs"
	"catena/s3api/objects"

	"github.com/stretchr/testify/require"
)

var (
	ledgerSizes = []int64{0, 1, 700, 16 << 10, 70_000, 300 << 10}
	// midLedger divides the keys of a ledger in halves.
	midLedger = load.AddedKey(1 << 63)
)

func newLedger() *Load { return NewLedger(3, 50*time.Millisecond, ledgerSizes...) }

// write performs one operation, and reports whether it was acknowledged.
func (l *Load) write(ctx context.Context, p *Process) bool { return l.Step(ctx, loadStore{p}) == nil }

func logLoad(t *testing.T, l, w *Load) {
	v := w.Verdict()
	t.Logf("%d objects; %d writes, %d reads and %d failures on registers", l.Verdict().Acked, v.Acked, v.Reads, v.Failed)
}

// startLoad runs clients against the process until stop is called.
func startLoad(p *Process, l, w *Load) (stop func()) {
	ctx, cancel := context.WithCancel(p.Context())
	done := make(chan struct{}, 2)
	go func() { w.Run(ctx, p); done <- struct{}{} }()
	go func() { l.Run(ctx, p); done <- struct{}{} }()
	return sync.OnceFunc(func() {
		cancel()
		<-done
		<-done
	})
}

// startCluster starts a cluster and creates the clients' buckets.
func startCluster(t *testing.T, c *Cluster, s uint64) (l, w *Load) {
	ctx := testContext(t)
	l, w = newLedger(), NewRegisters(RegistersConfig{Seed: s})
	require.NoError(t, c.Start(ctx))
	require.NoError(t, l.Prepare(ctx, c.Process()))
	require.NoError(t, w.Prepare(ctx, c.Process()))
	return l, w
}

// finish checks all data and histories, and stops the cluster.
func finish(t *testing.T, c *Cluster, l, w *Load) {
	t.Helper()
	ctx := testContext(t)
	settle(t, c, l, w)
	require.NoError(t, w.Check(ctx, c.Process()))
	logLoad(t, l, w)
	require.NoError(t, c.Stop())
	synctest.Wait()
	require.NoError(t, c.Close())
}

// Each disk fails in turn while the process runs, first that of the Raft leader. Each is head,
// middle and tail of some chains. Writes continue within two seconds, and an empty replacement is
// filled.
func TestDiskFailsWhileRunning(t *testing.T) {
	longtest.Skip(t)
	rng := rand.New(rand.NewPCG(seed(t), 2))
	for round := range rounds(t, 2) {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				ctx := testContext(t)
				c := build(t, Config{})
				l, w := startCluster(t, c, rng.Uint64())
				for turn := range 3 {
					p := c.Process()
					leader := p.Masters.Status().Leader
					victim := c.Disk(leader)
					if turn > 0 {
						for _, d := range c.Disks() {
							if d.ID != leader && d.Replaces.IsZero() {
								victim = d
							}
						}
					}
					stop := startLoad(p, l, w)
					time.Sleep(time.Duration(rng.IntN(300)) * time.Millisecond)
					victim.FailAfter(rng.IntN(300))
					for victim.Hits() == 0 {
						time.Sleep(time.Millisecond)
					}
					began := time.Now()
					require.NoError(t, p.WaitWriting(ctx))
					require.Less(t, time.Since(began), 2*time.Second, "turn %d", turn)
					t.Logf("turn %d: disk %s fails (leader: %v), serves after %s", turn, victim.Name, victim.ID == leader, time.Since(began))
					time.Sleep(time.Second)
					stop()
					require.NotZero(t, p.Masters.Status().BelowFactor, "the status shows the lost disk")
					require.NoError(t, l.Check(ctx, p))
					require.NoError(t, c.Stop())
					_, err := c.Replace(victim)
					require.NoError(t, err)
					require.NoError(t, c.Start(ctx))
					stop = startLoad(c.Process(), l, w)
					require.NoError(t, c.Process().WaitReplicated(ctx))
					stop()
					settle(t, c, l, w)
				}
				finish(t, c, l, w)
			})
		})
	}
}

// A random call of each kind fails, whether it is for the log, a segment, the rows, or the masters'
// files.
func TestEveryKindOfCallFails(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	rng := rand.New(rand.NewPCG(seed(t), 3))
	for _, kind := range []vfs.OpKind{vfs.OpWrite, vfs.OpSync, vfs.OpSyncData, vfs.OpSyncDir, vfs.OpCreate, vfs.OpPreallocate} {
		t.Run(kind.String(), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				ctx := testContext(t)
				// Small segments, so that there are files to create.
				c := build(t, Config{SegmentSize: 256 << 10, ChunkSize: 64 << 10})
				l, w := startCluster(t, c, rng.Uint64())
				p := c.Process()
				stop := startLoad(p, l, w)
				victim := c.Disks()[rng.IntN(3)]
				victim.FailOps(kind, nil, rng.IntN(20), rng.IntN(2) == 0)
				for n := 0; n < 50 && victim.Hits() == 0; n++ {
					time.Sleep(100 * time.Millisecond)
				}
				require.NotZero(t, victim.Hits(), "no call failed: nothing was tested")
				require.NoError(t, p.WaitWriting(ctx))
				time.Sleep(time.Second)
				stop()
				require.NoError(t, l.Check(ctx, p))
				require.NoError(t, c.Stop())
				// The disk returns with its data, but the failed store is refilled.
				require.NoError(t, c.Start(ctx))
				finish(t, c, l, w)
			})
		})
	}
}

// With two of three disks lost, no write is acknowledged and no response is wrong. When the disks
// are back, all data is there and the cluster works again.
func TestBelowMinAck(t *testing.T) {
	for _, how := range []string{"failed", "pulled out"} {
		t.Run(how, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				ctx := testContext(t)
				c := build(t, Config{CommandTimeout: 3 * time.Second, WriteTimeout: 3 * time.Second})
				l, w := startCluster(t, c, 4)
				stop := startLoad(c.Process(), l, w)
				time.Sleep(500 * time.Millisecond)
				stop()
				disks := c.Disks()
				p := c.Process()
				for _, d := range disks[1:] {
					if how == "failed" {
						d.FailAfter(0)
					}
				}
				if how == "pulled out" {
					require.NoError(t, c.Stop())
					require.NoError(t, c.PullOut(disks[1]))
					require.NoError(t, c.PullOut(disks[2]))
					// A start needs a majority of the voters.
					require.ErrorContains(t, c.Start(ctx), "majority")
					require.NoError(t, c.PutBack(disks[1]))
					require.NoError(t, c.PutBack(disks[2]))
					require.NoError(t, c.Start(ctx))
					finish(t, c, l, w)
					return
				}
				acked := l.Verdict().Acked
				for range 3 {
					opCtx, cancel := context.WithTimeout(ctx, 4*time.Second)
					require.False(t, l.write(opCtx, p), "a write is acknowledged by one disk of three")
					cancel()
				}
				require.Equal(t, acked, l.Verdict().Acked)
				// Reads are either right or fail.
				readCtx, cancel := context.WithTimeout(ctx, 10*time.Second)
				defer cancel()
				all, err := p.List(readCtx, l.Bucket(), "")
				if err == nil {
					require.GreaterOrEqual(t, len(all), acked)
				} else {
					require.Equal(t, objects.KindUnavailable, objects.KindOf(err))
				}
				require.NoError(t, c.Stop())
				// The two failed disks return. Their data is not used, and they are refilled from
				// the third.
				require.NoError(t, c.Start(ctx))
				finish(t, c, l, w)
			})
		})
	}
}

// Two of five disks fail at the same time. Chains with only one member left accept no writes until
// another disk has been filled from it. They lose nothing.
func TestTwoOfFiveDisksFailTogether(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	rng := rand.New(rand.NewPCG(seed(t), 7))
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{Disks: 5, Factor: 3, Tablets: 6, DataChains: 8})
		l, w := startCluster(t, c, rng.Uint64())
		p := c.Process()
		require.NoError(t, p.WaitReplicated(ctx))
		disks := c.Disks()
		stop := startLoad(p, l, w)
		time.Sleep(500 * time.Millisecond)
		single := 0
		lost := map[chain.StoreID]bool{disks[1].ID: true, disks[4].ID: true} // one has a voter, the other does not
		for _, cfg := range p.Node.Map().Chains {
			left := 0
			for _, r := range cfg.Serving {
				if !lost[r.Store] {
					left++
				}
			}
			if left == 1 {
				single++
			}
		}
		require.NotZero(t, single, "some chain is left with one member")
		disks[1].FailAfter(0)
		disks[4].FailAfter(0)
		time.Sleep(time.Second)
		require.NotZero(t, disks[1].Hits())
		require.NotZero(t, disks[4].Hits())
		began := time.Now()
		require.NoError(t, p.WaitWriting(ctx))
		require.Less(t, time.Since(began), 10*time.Second)
		stop()
		t.Logf("%d chains had one member left; all take writes after %s", single, time.Since(began)+time.Second)
		finish(t, c, l, w)
	})
}

// A disk that was away catches up, whether it left after a clean stop or a power cut.
func TestDiskIsAwayAndReturns(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	rng := rand.New(rand.NewPCG(seed(t), 5))
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{})
		l, w := startCluster(t, c, rng.Uint64())
		for turn := range rounds(t, 3) {
			stop := startLoad(c.Process(), l, w)
			time.Sleep(300 * time.Millisecond)
			stop()
			if turn%2 == 0 {
				require.NoError(t, c.Stop())
			} else {
				require.NoError(t, c.PowerCut(rng.IntN(101), rng.Uint64()))
			}
			away := c.Disks()[turn%3]
			require.NoError(t, c.PullOut(away))
			began := time.Now()
			require.NoError(t, c.Start(ctx))
			require.Less(t, time.Since(began), 3*time.Second)
			stop = startLoad(c.Process(), l, w)
			require.NoError(t, c.Process().WaitWriting(ctx))
			time.Sleep(time.Duration(rng.IntN(2000)) * time.Millisecond)
			stop()
			require.NoError(t, l.Check(ctx, c.Process()))
			require.NoError(t, c.Stop())
			require.NoError(t, c.PutBack(away))
			require.NoError(t, c.Start(ctx))
			settle(t, c, l, w)
		}
		finish(t, c, l, w)
	})
}

// A fourth disk gets its share of the replicas, and no disk has two replicas of a chain.
func TestAddedDiskTakesItsShare(t *testing.T) {
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{DataChains: 8, Tablets: 6})
		l, w := startCluster(t, c, 6)
		stop := startLoad(c.Process(), l, w)
		time.Sleep(500 * time.Millisecond)
		stop()
		require.NoError(t, c.Stop())
		d, err := c.AddDisk()
		require.NoError(t, err)
		require.NoError(t, c.Start(ctx))
		stop = startLoad(c.Process(), l, w)
		defer stop()
		count := func() (n int) {
			for _, cfg := range c.Process().Node.Map().Chains {
				for _, r := range cfg.Serving {
					if r.Store == d.ID {
						n++
					}
				}
			}
			return n
		}
		require.NoError(t, c.Process().poll(ctx, "the new disk has its share", time.Second, func() error {
			if n := count(); n < 8 {
				return fmt.Errorf("%d replicas", n)
			}
			return nil
		}))
		for _, cfg := range c.Process().Node.Map().Chains {
			on := map[chain.StoreID]bool{}
			for _, r := range cfg.Serving {
				require.False(t, on[r.Store])
				on[r.Store] = true
			}
		}
		stop()
		finish(t, c, l, w)
	})
}
