package clustersim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/longtest"
	"catena/objectd"
	"catena/objectd/vfs"
	"catena/s3api/objects"

	"github.com/stretchr/testify/require"
)

// flipByte changes one byte in every copy of a content in a disk's segments, and returns the number
// of copies. A second call restores them.
func flipByte(t *testing.T, d *Disk, content []byte) (places int) {
	t.Helper()
	const at = 192 // any 16 bytes of a content are unique
	seg := d.Name + "/store/seg"
	names, err := d.mem.List(seg)
	require.NoError(t, err)
	for _, name := range names {
		b, err := vfs.ReadFile(d.mem, vfs.Join(seg, name), 1<<30)
		require.NoError(t, err)
		for off := 0; ; {
			i := bytes.Index(b[off:], content[at:at+16])
			if i < 0 {
				break
			}
			off += i + 20
			f, err := d.mem.OpenRW(vfs.Join(seg, name))
			require.NoError(t, err)
			_, err = f.WriteAt([]byte{b[off] ^ 0x40}, int64(off))
			require.NoError(t, err)
			require.NoError(t, f.Close())
			places++
		}
	}
	return places
}

var errNotYet = errors.New("not yet")

// waitUntil repeats a check until it succeeds. It wakes at the same instants as the server's tickers, so it lets the server
// finish that work first. Otherwise the check and the test's next steps would race with it.
func waitUntil(ctx context.Context, what string, check func() error) error {
	for {
		synctest.Wait()
		err := check()
		if err == nil {
			return nil
		}
		if sleepAligned(ctx, 10*time.Millisecond); ctx.Err() != nil {
			return fmt.Errorf("waiting until %s: %w", what, err)
		}
	}
}

// grace is the quarantine grace of these tests. It is longer than any test that does not wait for
// it.
const grace = 15 * time.Minute

// damageTest runs a test on a cluster with one object of the given size.
func damageTest(t *testing.T, size int, run func(t *testing.T, ctx context.Context, c *Cluster, content []byte)) {
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{QuarantineGrace: grace})
		require.NoError(t, c.Start(ctx))
		l := newLedger()
		require.NoError(t, l.Prepare(ctx, c.Process()))
		content := Content(4711, size)
		_, err := c.Process().Put(ctx, l.Bucket(), "k", content, objects.Condition{})
		require.NoError(t, err)
		run(t, ctx, c, content)
		require.NoError(t, c.Stop())
	})
}

// get reads the object. It fails the test if the bytes are wrong.
func get(t *testing.T, ctx context.Context, c *Cluster, content []byte) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // a read retries until its context ends
	defer cancel()
	_, b, err := c.Process().Get(ctx, "ledger", "k")
	if err == nil {
		require.True(t, bytes.Equal(content, b), "wrong bytes were served")
	}
	return err
}

func sumStats(p *Process) (chunks, damaged, quarantined int) {
	for _, s := range p.Node.Stats(context.Background()) {
		chunks, damaged, quarantined = chunks+s.Chunks, damaged+s.Damaged, quarantined+s.Quarantined
	}
	return chunks, damaged, quarantined
}

func TestDamagedChunkIsReadElsewhereAndRepaired(t *testing.T) {
	longtest.Skip(t)
	damageTest(t, 100<<10, func(t *testing.T, ctx context.Context, c *Cluster, content []byte) {
		p := c.Process()
		for round, d := range c.Disks() { // they include head, middle and tail of the chunk's chain
			require.Equal(t, 1, flipByte(t, d, content))
			for {
				require.NoError(t, get(t, ctx, c, content))
				if _, damaged, aside := sumStats(p); damaged > 0 || aside > round {
					break
				}
			}
			require.NoError(t, waitUntil(ctx, "the copy is repaired", func() error {
				if _, damaged, aside := sumStats(p); damaged != 0 || aside != round+1 {
					return errNotYet
				}
				return nil
			}))
			require.Equal(t, 2, flipByte(t, d, content), "the good copy, and the bad one in quarantine")
			require.Equal(t, 2, flipByte(t, d, content)) // restore both
			require.NoError(t, p.Same(ctx), "every replica can read all its chunks")
			require.NoError(t, get(t, ctx, c, content))
		}
		require.NoError(t, c.Stop())
		require.NoError(t, c.Start(ctx))
		chunks, damaged, aside := sumStats(c.Process())
		require.Equal(t, []int{3, 0, 3}, []int{chunks, damaged, aside})
		require.NoError(t, c.Process().Same(ctx))
	})
}

// Every copy has damage, but each block is intact somewhere. Clients could read the object, and no copy was
// ever repaired.
func TestCopiesWithDifferentDamageRepairEachOther(t *testing.T) {
	longtest.Skip(t)
	damageTest(t, 100<<10, func(t *testing.T, ctx context.Context, c *Cluster, content []byte) {
		second := content[data.BlockSize:]
		for i, places := range [][][]byte{{content}, {second}, {content, second}} {
			for _, at := range places {
				require.Equal(t, 1, flipByte(t, c.Disks()[i], at))
			}
		}
		require.NoError(t, get(t, ctx, c, content))
		require.NoError(t, waitUntil(ctx, "all copies are repaired", func() error {
			if c.Process().Same(ctx) != nil {
				return errNotYet
			}
			return nil
		}))
	})
}

func TestChunkDamagedEverywhereIsKept(t *testing.T) {
	longtest.Skip(t)
	damageTest(t, 100<<10, func(t *testing.T, ctx context.Context, c *Cluster, content []byte) {
		for _, d := range c.Disks() {
			require.Equal(t, 1, flipByte(t, d, content))
		}
		err := get(t, ctx, c, content)
		require.Error(t, err)
		require.NotEqual(t, objects.KindNoSuchKey, objects.KindOf(err))
		time.Sleep(time.Minute)
		require.Error(t, get(t, ctx, c, content))
		chunks, damaged, aside := sumStats(c.Process())
		require.Equal(t, []int{3, 3, 0}, []int{chunks, damaged, aside}, "no copy is dropped or in quarantine")
		require.NoError(t, c.Process().WaitReplicated(ctx), "no replica left its chain")

		require.NoError(t, c.Stop())
		require.NoError(t, c.Start(ctx))
		require.Error(t, get(t, ctx, c, content))
		// One copy becomes readable again, and repairs the others.
		require.Equal(t, 1, flipByte(t, c.Disks()[1], content))
		p := c.Process()
		require.NoError(t, get(t, ctx, c, content))
		require.NoError(t, p.Same(ctx), "every replica can read all its chunks")
	})
}

// A chain has two members, and the chunk on one of them is damaged. Then the store of the other one
// fails and is repaired. Its replica has left the chain, but has the only intact copy. A clone with other
// blocks than the chunk has no recorded checksums.
func TestChunkIsRepairedFromAFormerMember(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{Factor: 2, QuarantineGrace: grace})
		l, _ := startCluster(t, c, 1)
		content := Content(4711, 100<<10)
		p := c.Process()
		_, err := p.Put(ctx, l.Bucket(), "k", content, objects.Condition{})
		require.NoError(t, err)
		on, id := chunkOf(t, ctx, p)
		cfg := p.Node.Map().Chains[on]
		members := cfg.Serving
		require.Len(t, members, 2)
		clone := data.Header{ID: chain.ChunkID{Blob: chain.BlobID{7}}, Key: "k", Size: 64 << 10}
		require.NoError(t, p.Node.CloneChunk(ctx, on, cfg.Head(), cfg.Epoch, clone, id, 1))
		require.Equal(t, 1, flipByte(t, c.Disk(members[0].Store), content))

		c.Disk(members[1].Store).FailAfter(0)
		require.NoError(t, waitUntil(ctx, "its store has failed", func() error {
			if p.Node.Failure(members[1].Store) != nil {
				return nil
			}
			l.write(ctx, p) // disks fail when they are used
			return errNotYet
		}))
		require.NoError(t, waitUntil(ctx, "it has left its chain", func() error {
			if cfg := p.Node.Map().Chains[on]; cfg.Member(members[1]) {
				return errNotYet
			}
			return nil
		}))
		require.Error(t, get(t, ctx, c, content))

		require.NoError(t, c.Stop())
		require.NoError(t, c.Start(ctx)) // the disk works again
		require.NoError(t, get(t, ctx, c, content))
		require.NoError(t, c.Process().WaitReplicated(ctx))
		require.NoError(t, waitUntil(ctx, "the damaged copy is repaired", func() error {
			if _, damaged, _ := sumStats(c.Process()); damaged > 0 {
				return errNotYet
			}
			return nil
		}))
		require.NoError(t, c.Process().Same(ctx), "every replica can read all its chunks")
		require.NoError(t, c.Stop())
	})
}

// A damaged payload of a row is never served. Its replica leaves the chain and is refilled from the
// others.
func TestDamagedRowIsReadAfterItsReplicaLeft(t *testing.T) {
	longtest.Skip(t)
	for _, position := range []int{0, 1, 2} {
		damageTest(t, 9000, func(t *testing.T, ctx context.Context, c *Cluster, content []byte) {
			p := c.Process()
			at := rowChain(t, p, content)
			id := at.Serving[position]
			require.Equal(t, 1, flipByte(t, c.Disk(id.Store), content))
			if position < 2 {
				// Only the tail reads. Others find the damage when they become the tail or fill a
				// joiner.
				require.NoError(t, get(t, ctx, c, content))
				return
			}
			began := time.Now()
			require.NoError(t, get(t, ctx, c, content))
			t.Logf("answered after %s", time.Since(began))
			require.Less(t, time.Since(began), 5*time.Second)
			require.NoError(t, waitUntil(ctx, "the damaged replica was replaced", func() error {
				cfg := p.Node.Map().Chains[at.Chain]
				if cfg.Member(id) || len(cfg.Serving) < 3 {
					return errNotYet
				}
				return nil
			}))
			require.NoError(t, p.WaitReplicated(ctx))
			require.NoError(t, p.Same(ctx))
			require.NoError(t, get(t, ctx, c, content))
		})
	}
}

func TestRowDamagedEverywhereIsRefused(t *testing.T) {
	longtest.Skip(t)
	damageTest(t, 9000, func(t *testing.T, ctx context.Context, c *Cluster, content []byte) {
		p := c.Process()
		other := Content(99, 15000)
		for i := range 100 { // evict the entry from the replicas' memory
			_, err := p.Put(ctx, "ledger", fmt.Sprint("other", i), other, objects.Condition{})
			require.NoError(t, err)
		}
		for _, d := range c.Disks() {
			require.Equal(t, 1, flipByte(t, d, content))
		}
		for range 3 {
			require.Error(t, get(t, ctx, c, content))
			time.Sleep(20 * time.Second)
		}
		require.NoError(t, waitUntil(ctx, "the other rows are served", func() error {
			_, b, err := p.Get(ctx, "ledger", "other7")
			if err == nil && !bytes.Equal(other, b) {
				t.Error("wrong bytes")
			}
			return err
		}))
		for _, d := range c.Disks() { // every disk still has its copy, and may have one of another disk's
			require.Positive(t, flipByte(t, d, content))
		}
		require.NoError(t, get(t, ctx, c, content))
		require.NoError(t, p.WaitReplicated(ctx))
		require.NoError(t, p.Same(ctx))
	})
}

// rowChain returns the index chain with the body row of the content.
func rowChain(t *testing.T, p *Process, content []byte) chain.Config {
	t.Helper()
	for _, cfg := range p.Node.Map().Chains {
		if cfg.Kind != chain.KindIndex {
			continue
		}
		found := false
		_, err := p.Node.Inspect(cfg.Chain, cfg.Tail(), func(it objectd.Item) bool {
			found = found || bytes.HasPrefix([]byte(it.Name), []byte{0x30}) // a body row
			return true
		})
		require.NoError(t, err)
		if found {
			return cfg
		}
	}
	require.Fail(t, "no chain has the body row")
	return chain.Config{}
}
