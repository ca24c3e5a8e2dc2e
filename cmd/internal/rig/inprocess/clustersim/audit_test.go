package clustersim

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/longtest"
	"catena/objectd/store"
	"catena/objectd/vfs"
	"catena/s3api/objects"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// writeTinyChunks writes n chunks whose ids precede those of objects.
func writeTinyChunks(t *testing.T, ctx context.Context, p *Process, n int) {
	var wg sync.WaitGroup
	for first := range 16 {
		wg.Go(func() {
			for i := first; i < n; i += 16 {
				id := chain.ChunkID{Blob: chain.BlobID{3: 1}, Ordinal: uint32(i)}
				w, err := p.Client.Create(ctx, data.Header{ID: id, Bucket: chain.BucketID{0xEE}, Key: "tiny", Size: 1, Stamp: time.Now().UnixMilli()}, nil)
				if assert.NoError(t, err) && assert.NoError(t, w.Write(ctx, []byte{1})) {
					_, err = w.Seal(ctx)
					assert.NoError(t, err)
				}
			}
		})
	}
	wg.Wait()
}

// Regression: two disks went back to older images. A replica compares its chunks with only one neighbour, so they
// lacked those of the third disk while status showed all copies.
func TestTwoDisksComeBackAsOlderImages(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	const tiny = 1100 // more than a page of the audit
	for newest := range 3 {
		t.Run(fmt.Sprint(newest), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				ctx := testContext(t)
				c := build(t, Config{DataChains: 1})
				l, _ := startCluster(t, c, 1)
				writeTinyChunks(t, ctx, c.Process(), tiny)
				content := putAndRollBack(t, ctx, c, l.Bucket(), newest)
				require.NoError(t, c.Start(ctx))
				require.NoError(t, c.Process().WaitReplicated(ctx))
				chunks, _, _ := sumStats(c.Process())
				require.Equal(t, 3*(tiny+1), chunks, "as soon as status is green")
				require.NoError(t, get(t, ctx, c, content))
				require.NoError(t, c.Stop())
			})
		})
	}
}

// loseChunk returns a change for whileAway that removes the object's chunk from the chain, but leaves its row.
func loseChunk(t *testing.T, ctx context.Context, c *Cluster) func(chain.ChainID, chain.ChunkID) {
	return func(on chain.ChainID, id chain.ChunkID) {
		require.NoError(t, c.Process().Client.Remove(ctx, on, []chain.ChunkID{id}))
	}
}

// Regression: the chain had lost a chunk of an object. The copy on a disk that returned was quarantined, so the object
// stayed unreadable.
func TestChunkThatAnObjectNeedsIsRestoredFromQuarantine(t *testing.T) {
	longtest.Skip(t)
	damageTest(t, 100<<10, func(t *testing.T, ctx context.Context, c *Cluster, content []byte) {
		whileAway(t, ctx, c, loseChunk(t, ctx, c))
		p := c.Process()
		require.NoError(t, p.WaitReplicated(ctx))
		chunks, _, aside := sumStats(p)
		require.Equal(t, []int{3, 1}, []int{chunks, aside}, "as soon as status is green")
		require.NoError(t, get(t, ctx, c, content))
		require.NoError(t, p.Same(ctx, "ledger"))
	})
}

// The only copy of a chunk is in quarantine, and damaged. It is kept, and status is not green, until the object is deleted.
func TestQuarantineKeepsADamagedChunkThatAnObjectNeeds(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	damageTest(t, 100<<10, func(t *testing.T, ctx context.Context, c *Cluster, content []byte) {
		require.Equal(t, 1, flipByte(t, c.Disks()[2], content))
		whileAway(t, ctx, c, loseChunk(t, ctx, c))
		time.Sleep(grace + 2*time.Minute)
		p := c.Process()
		_, _, aside := sumStats(p)
		require.Equal(t, 1, aside)
		require.Equal(t, 1, p.Masters.Status().BelowFactor)
		require.NoError(t, p.Node.EachQuarantined(func(id chain.StoreID, q store.QuarantinedChunk) bool {
			kept, err := p.Node.DropQuarantined(id, []store.QuarantinedChunk{q}, true)
			require.NoError(t, err)
			require.Len(t, kept, 1, "an operator cannot drop it either")
			return true
		}))
		deleteAndRelease(t, ctx, p)
		require.Less(t, waitQuarantineEmpty(t, ctx, p), 2*time.Minute)
		require.NoError(t, p.WaitReplicated(ctx))
	})
}

// A chunk that cannot be restored keeps only its own copy in quarantine. Others may fill the disk.
func TestMissingChunkKeepsNoOtherInQuarantine(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{DataChains: 1, QuarantineGrace: time.Minute})
		l, _ := startCluster(t, c, 1)
		content := Content(4711, 100<<10)
		_, err := c.Process().Put(ctx, l.Bucket(), "k", content, objects.Condition{})
		require.NoError(t, err)
		on, id := chunkOf(t, ctx, c.Process())
		_, err = c.Process().Put(ctx, l.Bucket(), "deleted", Content(1, 100<<10), objects.Condition{})
		require.NoError(t, err)
		require.Equal(t, 1, flipByte(t, c.Disks()[2], content))
		whileAway(t, ctx, c, func(chain.ChainID, chain.ChunkID) {
			_, err := c.Process().Backend.Delete(ctx, objects.Delete{Bucket: l.Bucket(), Key: "deleted"})
			require.NoError(t, err)
			c.Process().Removal.MakeRoom(ctx)
			loseChunk(t, ctx, c)(on, id)
		})
		time.Sleep(30 * time.Second)
		_, _, aside := sumStats(c.Process())
		require.Greater(t, aside, 1)
		time.Sleep(2 * time.Minute)
		_, _, aside = sumStats(c.Process())
		require.Equal(t, 1, aside)
		require.NoError(t, c.Stop())
	})
}

// With a single copy, a read that fails for a moment is repeated.
func TestTransientReadErrorOfTheOnlyCopy(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{Disks: 1, Factor: 1})
		l, _ := startCluster(t, c, 1)
		content := Content(4711, 100<<10)
		_, err := c.Process().Put(ctx, l.Bucket(), "k", content, objects.Condition{})
		require.NoError(t, err)
		until := time.Now().Add(20 * time.Millisecond)
		c.Disks()[0].FailOps(vfs.OpRead, func(o vfs.Op) bool { return time.Now().Before(until) && o.N >= 32<<10 }, 0, true)
		require.NoError(t, get(t, ctx, c, content))
		require.Positive(t, c.Disks()[0].Hits())
		require.NoError(t, c.Stop())
	})
}

// Regression: two disks went back, and the only copy of a chunk was damaged. The audit skipped it, and status showed all copies.
func TestOlderImagesAndADamagedChunk(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	for newest := range 3 {
		bubble(t, func(t *testing.T) {
			ctx := testContext(t)
			c := build(t, Config{DataChains: 1, Tablets: 1})
			l, _ := startCluster(t, c, 1)
			content := putAndRollBack(t, ctx, c, l.Bucket(), newest)
			require.Equal(t, 1, flipByte(t, c.Disks()[newest], content))
			require.NoError(t, c.Start(ctx))
			time.Sleep(time.Minute)
			require.Equal(t, 1, c.Process().Masters.Status().BelowFactor, newest)
			require.NoError(t, c.Stop())
		})
	}
}

// putAndRollBack writes the object "k", stops the cluster, and returns all disks but one to their state before the write.
func putAndRollBack(t *testing.T, ctx context.Context, c *Cluster, bucket string, except int) (content []byte) {
	images := map[*Disk]*vfs.Mem{}
	for i, d := range c.Disks() {
		if i != except {
			images[d] = c.Image(d)
		}
	}
	content = Content(4711, 100<<10)
	_, err := c.Process().Put(ctx, bucket, "k", content, objects.Condition{})
	require.NoError(t, err)
	require.NoError(t, c.Stop())
	time.Sleep(2 * time.Second)
	for d, image := range images {
		require.NoError(t, c.RollBack(d, image))
	}
	return content
}

// Regression: the audit found that only a damaged copy of a chunk was left. When that disk was unplugged, the next audit saw
// nothing missing, and status was green. The operator could then have emptied the disk.
func TestAMissingChunkIsRememberedWithoutItsDisk(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	for newest := range 3 {
		t.Run(fmt.Sprint(newest), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				ctx := testContext(t)
				c := build(t, Config{DataChains: 1, Tablets: 1})
				l, _ := startCluster(t, c, 1)
				content := putAndRollBack(t, ctx, c, l.Bucket(), newest)
				last := c.Disks()[newest]
				require.Equal(t, 1, flipByte(t, last, content))
				require.NoError(t, c.Start(ctx))
				time.Sleep(time.Minute)
				require.NoError(t, c.Stop())

				require.NoError(t, c.PullOut(last))
				_, err := c.AddDisk()
				require.NoError(t, err)
				require.NoError(t, c.Start(ctx))
				time.Sleep(12 * time.Minute) // the new disk takes its place
				require.Equal(t, 1, c.Process().Masters.Status().BelowFactor)
				require.NoError(t, c.Stop())

				require.Equal(t, 1, flipByte(t, last, content)) // it can be read again
				require.NoError(t, c.PutBack(last))
				require.NoError(t, c.Start(ctx))
				require.NoError(t, c.Process().WaitReplicated(ctx))
				require.NoError(t, get(t, ctx, c, content))
				require.NoError(t, c.Stop())
			})
		})
	}
}

// Regression: a member on a full disk had no room for a chunk that it lacked, and was not moved until it had the chunk. So the
// chain refused new objects for good, although another disk was empty.
func TestAFullMemberLeavesWhileChunksAreMissing(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	for i := range 9 {
		newest, full := i/3, i%3
		t.Run(fmt.Sprint(newest, " ", full), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				ctx := testContext(t)
				c := build(t, Config{DataChains: 1, Tablets: 1})
				l, _ := startCluster(t, c, 1)
				content := putAndRollBack(t, ctx, c, l.Bucket(), newest)
				c.Disks()[full].Fill(60 << 20) // less than the store reserves
				_, err := c.AddDisk()
				require.NoError(t, err)
				require.NoError(t, c.Start(ctx))
				time.Sleep(5 * time.Minute)
				p := c.Process()
				_, err = p.Put(ctx, l.Bucket(), "new", Content(5, 100<<10), objects.Condition{})
				require.NoError(t, err)
				require.NoError(t, p.WaitReplicated(ctx))
				require.NoError(t, get(t, ctx, c, content))
				require.NoError(t, c.Stop())
			})
		})
	}
}

// Regression: only a new epoch started an audit. A chunk that went missing later stayed on a former member, unreadable.
func TestAChunkThatGoesMissingWithinAnEpochIsRestored(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{DataChains: 1, QuarantineGrace: time.Minute})
		l, _ := startCluster(t, c, 1)
		p, content := c.Process(), Content(4711, 100<<10)
		_, err := p.Put(ctx, l.Bucket(), "k", content, objects.Condition{})
		require.NoError(t, err)
		setFactor(t, ctx, p, 2)
		time.Sleep(10 * time.Second) // the audit of this epoch ends
		loseChunk(t, ctx, c)(chunkOf(t, ctx, p))
		require.Error(t, get(t, ctx, c, content))
		time.Sleep(3 * time.Minute)
		require.NoError(t, get(t, ctx, c, content))
		require.NoError(t, c.Stop())
	})
}

// Regression: full disks had no room for a missing chunk. When the disk with its only copy was unplugged, status was green.
func TestAChunkWithoutRoomIsRememberedWithoutItsDisk(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{DataChains: 1, Tablets: 1})
		l, _ := startCluster(t, c, 1)
		putAndRollBack(t, ctx, c, l.Bucket(), 1)
		for _, d := range c.Disks() {
			d.Fill(60 << 20) // less than the store reserves
		}
		require.NoError(t, c.Start(ctx))
		time.Sleep(time.Minute)
		require.NoError(t, c.Stop())

		for _, d := range c.Disks() {
			d.Fill(-1)
		}
		require.NoError(t, c.PullOut(c.Disks()[1]))
		_, err := c.AddDisk()
		require.NoError(t, err)
		require.NoError(t, c.Start(ctx))
		time.Sleep(12 * time.Minute) // the new disk takes its place
		require.Equal(t, 1, c.Process().Masters.Status().BelowFactor)
		require.NoError(t, c.Stop())
	})
}
