package clustersim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/master"
	"catena/master/state"
	"catena/objectd"
	"catena/s3api/objects"

	"github.com/stretchr/testify/require"
)

// chunkOf returns the only chunk and its chain.
func chunkOf(t *testing.T, ctx context.Context, p *Process) (on chain.ChainID, id chain.ChunkID) {
	t.Helper()
	for _, cfg := range p.Node.Map().Chains {
		if cfg.Kind != chain.KindData {
			continue
		}
		l, _, err := p.Node.ListChunks(ctx, cfg.Chain, cfg.Tail(), chain.ChunkID{}, 10)
		require.NoError(t, err)
		if len(l) > 0 {
			on, id = cfg.Chain, l[0].ID
		}
	}
	require.NotZero(t, on)
	return on, id
}

// deleteAndRelease deletes the object, and removes its chunk without the grace period.
func deleteAndRelease(t *testing.T, ctx context.Context, p *Process) {
	t.Helper()
	_, err := p.Backend.Delete(ctx, objects.Delete{Bucket: "ledger", Key: "k"})
	require.NoError(t, err)
	p.Removal.MakeRoom(ctx)
}

// removedWhileAway deletes the object while the last disk is away, and puts that disk back.
func removedWhileAway(t *testing.T, ctx context.Context, c *Cluster) (away *Disk) {
	t.Helper()
	away = whileAway(t, ctx, c, func(chain.ChainID, chain.ChunkID) { deleteAndRelease(t, ctx, c.Process()) })
	require.NoError(t, c.Process().WaitReplicated(ctx))
	return away
}

// whileAway calls change with the object's chunk while the last disk is away, and puts that disk back.
func whileAway(t *testing.T, ctx context.Context, c *Cluster, change func(chain.ChainID, chain.ChunkID)) (away *Disk) {
	t.Helper()
	on, id := chunkOf(t, ctx, c.Process())
	away = c.Disks()[2]
	require.NoError(t, c.Stop())
	require.NoError(t, c.PullOut(away))
	require.NoError(t, c.Start(ctx))
	require.NoError(t, waitUntil(ctx, "the chain goes on without it", func() error {
		if len(c.Process().Node.Map().Chains[on].Serving) != 2 {
			return errNotYet
		}
		return nil
	}))
	change(on, id)
	require.NoError(t, c.Stop())
	require.NoError(t, c.PutBack(away))
	require.NoError(t, c.Start(ctx))
	return away
}

// waitQuarantineEmpty waits until no copy is in quarantine.
func waitQuarantineEmpty(t *testing.T, ctx context.Context, p *Process) (took time.Duration) {
	t.Helper()
	began := time.Now()
	require.NoError(t, waitUntil(ctx, "the quarantine is empty", func() error {
		if _, _, aside := sumStats(p); aside > 0 {
			sleepAligned(ctx, time.Second)
			return errNotYet
		}
		return nil
	}))
	return time.Since(began)
}

// A chunk was removed while a disk was away. When the disk rejoins, its copy goes into quarantine
// and is neither read nor listed. It used to stay there forever.
func TestChunkRemovedWhileAwayIsDroppedLater(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	damageTest(t, 100<<10, func(t *testing.T, ctx context.Context, c *Cluster, content []byte) {
		away := removedWhileAway(t, ctx, c)
		p := c.Process()
		require.NoError(t, p.Same(ctx))
		chunks, _, aside := sumStats(p)
		require.Equal(t, []int{0, 1}, []int{chunks, aside})
		st := p.Node.Stats(ctx)[away.ID]
		require.Equal(t, 1, st.Quarantined)
		require.EqualValues(t, len(content), st.QuarantinedBytes)
		require.Equal(t, 1, flipByte(t, away, content), "its bytes are kept")

		time.Sleep(grace / 2)
		require.NoError(t, c.Stop())
		require.NoError(t, c.Start(ctx))
		p = c.Process()
		time.Sleep(grace/2 - time.Minute)
		_, _, aside = sumStats(p)
		require.Equal(t, 1, aside)
		require.Less(t, waitQuarantineEmpty(t, ctx, p), 3*time.Minute, "a restart does not reset the time")
		require.Zero(t, p.Node.Stats(ctx)[away.ID].ChunkBytes, "the space is freed")

		require.NoError(t, c.PowerCut(0, 1))
		require.NoError(t, c.Start(ctx))
		_, _, aside = sumStats(c.Process())
		require.Zero(t, aside, "the drop is durable")
	})
}

// While a chain lacks a member, a copy in quarantine may be the last one.
func TestQuarantineIsKeptWhileItsChainLacksAMember(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	damageTest(t, 100<<10, func(t *testing.T, ctx context.Context, c *Cluster, _ []byte) {
		removedWhileAway(t, ctx, c)
		other := c.Disks()[0]
		require.NoError(t, c.Stop())
		require.NoError(t, c.PullOut(other))
		require.NoError(t, c.Start(ctx))
		time.Sleep(2 * grace)
		_, _, aside := sumStats(c.Process())
		require.Equal(t, 1, aside)
		require.NoError(t, c.Stop())
		require.NoError(t, c.PutBack(other))
		require.NoError(t, c.Start(ctx))
		require.NoError(t, c.Process().WaitReplicated(ctx))
		require.Less(t, waitQuarantineEmpty(t, ctx, c.Process()), 2*time.Minute)
	})
}

// readUntilRepaired reads the object until its damaged copy is replaced and in quarantine.
func readUntilRepaired(t *testing.T, ctx context.Context, c *Cluster, content []byte) {
	t.Helper()
	require.NoError(t, waitUntil(ctx, "the copy is repaired", func() error {
		require.NoError(t, get(t, ctx, c, content))
		if _, damaged, aside := sumStats(c.Process()); damaged != 0 || aside != 1 {
			return errNotYet
		}
		return nil
	}))
}

// A damaged copy that was replaced by a good one no longer counts as damaged, and is dropped.
func TestReplacedDamagedCopyIsDroppedLater(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	damageTest(t, 100<<10, func(t *testing.T, ctx context.Context, c *Cluster, content []byte) {
		p := c.Process()
		require.Equal(t, 1, flipByte(t, c.Disks()[0], content))
		readUntilRepaired(t, ctx, c, content)
		time.Sleep(grace - time.Minute)
		_, _, aside := sumStats(p)
		require.Equal(t, 1, aside)
		require.Less(t, waitQuarantineEmpty(t, ctx, p), 3*time.Minute)
		require.NoError(t, p.Same(ctx, "ledger"))
		require.NoError(t, get(t, ctx, c, content))
	})
}

// Copies in quarantine used to fill a disk for a day, during which all uploads failed.
func TestFullDiskDropsItsQuarantineAtOnce(t *testing.T) {
	longtest.Skip(t)
	damageTest(t, 100<<10, func(t *testing.T, ctx context.Context, c *Cluster, content []byte) {
		away := removedWhileAway(t, ctx, c)
		time.Sleep(time.Minute)
		_, _, aside := sumStats(c.Process())
		require.Equal(t, 1, aside)
		away.Fill(60 << 20) // less than the store reserves
		require.Less(t, waitQuarantineEmpty(t, ctx, c.Process()), 10*time.Second)
	})
}

// Regression: a disk returned after its objects had been replaced. It had no room for the new ones beside the old ones, which
// stayed in quarantine until it had joined. All chains refused new objects meanwhile.
func TestAReturningDiskMakesRoomToJoin(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{DataChains: 1, Tablets: 1})
		require.NoError(t, c.Start(ctx))
		require.NoError(t, newLedger().Prepare(ctx, c.Process()))
		putMany(t, ctx, c.Process(), "old", 100)
		away := c.Disks()[2]
		require.NoError(t, c.Stop())
		require.NoError(t, c.PullOut(away))
		require.NoError(t, c.Start(ctx))
		p := c.Process()
		require.NoError(t, p.WaitWriting(ctx))
		for i := range 100 {
			_, err := p.Backend.Delete(ctx, objects.Delete{Bucket: "ledger", Key: fmt.Sprint("old", i)})
			require.NoError(t, err)
		}
		p.Removal.MakeRoom(ctx)
		putMany(t, ctx, p, "new", 40)
		require.NoError(t, c.Stop())

		require.NoError(t, c.PutBack(away))
		away.Fill(66 << 20) // little more than the store reserves
		require.NoError(t, c.Start(ctx))
		time.Sleep(5 * time.Minute)
		p = c.Process()
		require.Equal(t, 40, p.Node.Stats(ctx)[away.ID].Chunks)
		putMany(t, ctx, p, "later", 1)
		require.NoError(t, c.Stop())
	})
}

// The last intact copy of a chunk may be in quarantine. A full disk keeps it while the chain lacks a member.
func TestAFullDiskKeepsReferencedCopiesOfAnIncompleteChain(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	damageTest(t, 100<<10, func(t *testing.T, ctx context.Context, c *Cluster, content []byte) {
		full := c.Disks()[0]
		require.Equal(t, 1, flipByte(t, full, content))
		readUntilRepaired(t, ctx, c, content)
		require.NoError(t, c.Stop())
		require.NoError(t, c.PullOut(c.Disks()[2]))
		full.Fill(60 << 20) // less than the store reserves
		require.NoError(t, c.Start(ctx))
		time.Sleep(2 * time.Minute)
		_, _, aside := sumStats(c.Process())
		require.Equal(t, 1, aside)
		deleteAndRelease(t, ctx, c.Process())
		require.Less(t, waitQuarantineEmpty(t, ctx, c.Process()), time.Minute)
	})
}

// listFormer returns the replicas that left their chains.
func listFormer(p *Process) (out map[chain.ChainID][]chain.ReplicaID) {
	out = map[chain.ChainID][]chain.ReplicaID{}
	for id := range p.Node.Map().Chains {
		c, _ := p.Masters.Chain(id)
		for _, f := range c.Former {
			out[id] = append(out[id], f.Replica)
		}
	}
	return out
}

// countHeld returns how many of the replicas are still on their disks.
func countHeld(p *Process, replicas map[chain.ChainID][]chain.ReplicaID) (n int) {
	for id, rs := range replicas {
		for _, r := range rs {
			if _, err := p.Node.Inspect(id, r, func(objectd.Item) bool { return false }); err == nil {
				n++
			}
		}
	}
	return n
}

func chunkBytes(p *Process) (n int64) {
	for _, s := range p.Node.Stats(context.Background()) {
		n += s.ChunkBytes
	}
	return n
}

// setFactor sets the factor and waits until each chain has as many members.
func setFactor(t *testing.T, ctx context.Context, p *Process, factor uint8) {
	t.Helper()
	require.NoError(t, p.Masters.SetFactor(ctx, factor))
	require.NoError(t, waitUntil(ctx, "the chains follow", func() error {
		if s := p.Masters.Status(); s.Factor != factor || s.AboveFactor+s.BelowFactor > 0 {
			return errNotYet
		}
		return nil
	}))
}

// lowerFactor changes the factor from three to two and returns the replicas that left their chains. It stops all moves
// first, because a move between stores of unequal size can make one of these replicas a member again.
func lowerFactor(t *testing.T, ctx context.Context, p *Process) map[chain.ChainID][]chain.ReplicaID {
	t.Helper()
	_, err := p.Masters.Execute(ctx, master.Order{Apply: &state.Proposal{Pause: new(true)}})
	require.NoError(t, err)
	setFactor(t, ctx, p, 2)
	left := listFormer(p)
	require.Len(t, left, len(p.Node.Map().Chains))
	return left
}

// After a change to a lower factor, the space of the extra replicas is freed. It used to be lost.
// When the factor rises again, their stores get new replicas.
func TestLowerFactorFreesSpace(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{QuarantineGrace: grace})
		l, w := startCluster(t, c, 8)
		stop := startLoad(c.Process(), l, w)
		time.Sleep(500 * time.Millisecond)
		stop()
		p := c.Process()
		before := chunkBytes(p)
		left := lowerFactor(t, ctx, p)
		time.Sleep(grace - time.Minute)
		require.Equal(t, len(left), countHeld(p, left))
		require.NoError(t, waitUntil(ctx, "they are removed", func() error {
			if countHeld(p, left) > 0 {
				sleepAligned(ctx, time.Second)
				return errNotYet
			}
			return nil
		}))
		require.InDelta(t, before*2/3, chunkBytes(p), float64(before)/10)
		require.NoError(t, l.Check(ctx, p))
		setFactor(t, ctx, p, 3)
		finish(t, c, l, w)
	})
}

// The power is cut while replicas are being discarded and removed. The factor rises right after the
// next start, when some of them are already partly removed.
func TestPowerCutWhileReplicasAreDiscarded(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	rng := rand.New(rand.NewPCG(seed(t), 21))
	for round := range rounds(t, 3) {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				ctx := testContext(t)
				c := build(t, Config{QuarantineGrace: time.Minute})
				l, w := startCluster(t, c, rng.Uint64())
				stop := startLoad(c.Process(), l, w)
				time.Sleep(300 * time.Millisecond)
				stop()
				left := lowerFactor(t, ctx, c.Process())
				time.Sleep(time.Minute - time.Second)
				require.NoError(t, c.PowerCutAfter(1+rng.IntN(60), rng.IntN(101), rng.Uint64()))
				<-c.Process().Context().Done()
				require.NoError(t, c.Reap())
				require.NoError(t, c.Start(ctx))
				p := c.Process()
				t.Logf("%d of %d are left after the cut, %d chains discarded one", countHeld(p, left), len(left), len(p.Node.Map().Discarded))
				if round%2 == 0 {
					time.Sleep(2 * time.Minute)
					require.Zero(t, countHeld(p, left), "the rest is removed after the power cut")
				}
				stop = startLoad(p, l, w)
				require.NoError(t, p.Masters.SetFactor(ctx, 3))
				time.Sleep(time.Second)
				stop()
				finish(t, c, l, w)
			})
		})
	}
}
