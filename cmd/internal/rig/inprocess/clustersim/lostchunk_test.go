package clustersim

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/longtest"
	"catena/objectd/vfs"
	"catena/s3api/objects"

	"github.com/stretchr/testify/require"
)

// A disk that returns has the only intact copy of a chunk, which the members were filled without. After a
// restart, they no longer knew that the chunk exists, and the copy was deleted.
func TestReturningDiskBringsBackALostChunk(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{Factor: 2, DataChains: 1, QuarantineGrace: grace})
		l, _ := startCluster(t, c, 1)
		content := Content(4711, 100<<10)
		_, err := c.Process().Put(ctx, l.Bucket(), "k", content, objects.Condition{})
		require.NoError(t, err)
		on, _ := chunkOf(t, ctx, c.Process())
		members := c.Process().Node.Map().Chains[on].Serving
		damaged, away := c.Disk(members[0].Store), c.Disk(members[1].Store)

		require.NoError(t, c.Stop())
		require.Equal(t, 1, flipByte(t, damaged, content))
		require.NoError(t, c.PullOut(away))
		require.NoError(t, c.Start(ctx))
		waitReplaced(t, ctx, c, on, members[1])
		time.Sleep(time.Minute)
		require.Positive(t, c.Process().Masters.Status().BelowFactor, "a member lacks the chunk")

		require.NoError(t, c.Stop())
		_, err = c.Replace(damaged)
		require.NoError(t, err)
		require.NoError(t, c.PutBack(away))
		require.NoError(t, c.Start(ctx))
		require.NoError(t, c.Process().WaitReplicated(ctx))
		time.Sleep(2 * grace)
		require.NoError(t, get(t, ctx, c, content))
		require.NoError(t, c.Stop())
	})
}

// waitReplaced waits until a chain has two members, neither of which is the given one.
func waitReplaced(t *testing.T, ctx context.Context, c *Cluster, on chain.ChainID, old chain.ReplicaID) {
	t.Helper()
	require.NoError(t, waitUntil(ctx, "another disk is a member", func() error {
		if cfg := c.Process().Node.Map().Chains[on]; len(cfg.Serving) < 2 || cfg.Member(old) {
			return errNotYet
		}
		return nil
	}))
}

// One disk has a bad sector, and another one an I/O error, so the third one is filled without a chunk. Then the
// first one dies. The second one works again and joins as a new incarnation. Its old one was removed with the last copy.
func TestOldIncarnationBringsBackALostChunk(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{Factor: 2, DataChains: 1, QuarantineGrace: grace})
		l, _ := startCluster(t, c, 1)
		content := Content(4711, 100<<10)
		p := c.Process()
		_, err := p.Put(ctx, l.Bucket(), "k", content, objects.Condition{})
		require.NoError(t, err)
		on, _ := chunkOf(t, ctx, p)
		members := p.Node.Map().Chains[on].Serving
		damaged, away := c.Disk(members[0].Store), c.Disk(members[1].Store)
		require.Equal(t, 1, flipByte(t, damaged, content))
		away.FailAfter(0)
		require.NoError(t, waitUntil(ctx, "its store has failed", func() error {
			if p.Node.Failure(away.ID) != nil {
				return nil
			}
			l.write(ctx, p) // disks fail when they are used
			return errNotYet
		}))
		waitReplaced(t, ctx, c, on, members[1])

		require.NoError(t, c.Stop())
		require.NoError(t, c.PullOut(damaged))
		require.NoError(t, c.Start(ctx))
		waitReplaced(t, ctx, c, on, members[0])
		time.Sleep(time.Minute)
		require.NoError(t, get(t, ctx, c, content))
		require.NoError(t, c.Stop())
	})
}

// A second disk is added while reads of the first one fail for a while. Chains moved to it without the
// chunks that could not be read then, and their only copies were deleted.
func TestMoveKeepsWhatCannotBeReadNow(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{Disks: 1, Factor: 1, DataChains: 12, QuarantineGrace: grace})
		l, _ := startCluster(t, c, 1)
		all := map[string][]byte{}
		for i := range 40 {
			k := fmt.Sprint("key", i)
			all[k] = Content(uint64(4711+i), 100<<10)
			_, err := c.Process().Put(ctx, l.Bucket(), k, all[k], objects.Condition{})
			require.NoError(t, err)
		}
		require.NoError(t, c.Stop())
		_, err := c.AddDisk()
		require.NoError(t, err)
		first := c.Disks()[0]
		require.NoError(t, c.Start(ctx))
		var failing atomic.Bool
		failing.Store(true)
		first.FailOps(vfs.OpRead, func(o vfs.Op) bool { return failing.Load() && strings.Contains(o.Name, "/seg/") && o.N >= 32<<10 }, 0, true)
		time.Sleep(20 * time.Second)
		require.Positive(t, first.Hits())
		failing.Store(false)
		require.NoError(t, waitUntil(ctx, "chains have moved", func() error {
			moved := 0
			for _, cfg := range c.Process().Node.Map().Chains {
				if cfg.Kind == chain.KindData && cfg.Position(chain.ReplicaID{Store: first.ID, Incarnation: 1}) < 0 {
					moved++
				}
			}
			if moved == 0 {
				return errNotYet
			}
			return nil
		}))
		require.NoError(t, c.Process().WaitReplicated(ctx))
		time.Sleep(2 * grace)
		for k, want := range all {
			_, b, err := c.Process().Get(ctx, l.Bucket(), k)
			require.NoError(t, err, k)
			require.True(t, bytes.Equal(want, b), k)
		}
		require.NoError(t, c.Stop())
	})
}

// A chunk of a failed upload was damaged, and its disk was replaced. No object refers to the chunk, so nobody deleted
// it, and its chain stayed below its factor for good.
func TestLossOfAnOrphanEnds(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{Factor: 2, DataChains: 1, QuarantineGrace: grace})
		startCluster(t, c, 1)
		content := Content(4711, 100<<10)
		w, err := c.Process().Client.Create(ctx, data.Header{
			ID: chain.ChunkID{Blob: chain.BlobID{7}}, Bucket: chain.BucketID{0xEE}, Key: "k", Size: uint32(len(content)),
			Stamp: time.Now().Add(-25 * time.Hour).UnixMilli(),
		}, nil)
		require.NoError(t, err)
		require.NoError(t, w.Write(ctx, content))
		_, err = w.Seal(ctx)
		require.NoError(t, err)
		on, _ := chunkOf(t, ctx, c.Process())
		members := c.Process().Node.Map().Chains[on].Serving
		damaged, away := c.Disk(members[0].Store), c.Disk(members[1].Store)

		require.NoError(t, c.Stop())
		require.Equal(t, 1, flipByte(t, damaged, content))
		_, err = c.Replace(away)
		require.NoError(t, err)
		require.NoError(t, c.Start(ctx))
		waitReplaced(t, ctx, c, on, members[1])
		require.NoError(t, c.Stop())
		_, err = c.Replace(damaged)
		require.NoError(t, err)
		require.NoError(t, c.Start(ctx))
		waitReplaced(t, ctx, c, on, members[0])
		p := c.Process()
		time.Sleep(time.Minute)
		require.Equal(t, 1, p.Masters.Status().BelowFactor)

		p.StopRemoval()
		n, err := p.Removal.RemoveOrphans(ctx)
		require.NoError(t, err)
		require.Equal(t, 1, n)
		require.NoError(t, p.WaitReplicated(ctx))
		require.NoError(t, c.Stop())
	})
}
