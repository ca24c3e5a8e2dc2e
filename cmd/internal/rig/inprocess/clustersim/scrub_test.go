package clustersim

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/objectd/vfs"
)

// scrubAndRepair runs a pass on all stores, waits for the repairs, and returns what each has found.
func scrubAndRepair(t *testing.T, ctx context.Context, c *Cluster) map[chain.StoreID]uint64 {
	t.Helper()
	id, node, found := rand.Text(), c.Process().Node, map[chain.StoreID]uint64{}
	require.NoError(t, waitUntil(ctx, "the scrub is complete", func() error {
		node.RequestScrub(id)
		for _, d := range c.Disks() {
			s := node.ScrubStatus()[d.ID]
			if found[d.ID] = s.LastFound; !slices.Contains(s.Requests, id) || s.Requested || len(s.Problems) > 0 {
				return fmt.Errorf("%s: %+v", d.Name, s)
			}
		}
		return nil
	}))
	return found
}

// Regression: damage on copies that no read chose added up until an object was lost.
func TestScrubRepairsEachStoreInTurn(t *testing.T) {
	for _, size := range []int{15 << 10, 100 << 10} { // a payload and a chunk
		damageTest(t, size, func(t *testing.T, ctx context.Context, c *Cluster, content []byte) {
			for _, d := range c.Disks() {
				// All members apply the entry. The last repair finishes its reads, which could find the next damage before the scrub.
				time.Sleep(time.Second)
				require.Equal(t, 1, flipByte(t, d, content))
				for id, found := range scrubAndRepair(t, ctx, c) {
					require.Equal(t, id == d.ID, found > 0)
				}
			}
			for id, found := range scrubAndRepair(t, ctx, c) {
				require.Zero(t, found)
				require.False(t, c.Process().Node.Stats(ctx)[id].Failing)
			}
			for _, cfg := range c.Process().Map().Chains {
				require.False(t, slices.ContainsFunc(cfg.Serving, func(r chain.ReplicaID) bool { return r.Incarnation > 1 }), "a replica was replaced")
			}
			require.NoError(t, get(t, ctx, c, content))
		})
	}
}

// segmentWith returns the name of the segment that has a content.
func segmentWith(t *testing.T, d *Disk, content []byte) string {
	dir := d.Name + "/store/seg"
	names, err := d.mem.List(dir)
	require.NoError(t, err)
	i := slices.IndexFunc(names, func(name string) bool {
		b, err := vfs.ReadFile(d.mem, vfs.Join(dir, name), 1<<30)
		require.NoError(t, err)
		return bytes.Contains(b, content)
	})
	require.NotEqual(t, -1, i)
	return names[i]
}

func TestFailingDiskIsDrainedOnceThereIsRoom(t *testing.T) {
	longtest.Skip(t)
	damageTest(t, 100<<10, func(t *testing.T, ctx context.Context, c *Cluster, content []byte) {
		d := c.Disks()[0]
		segment := segmentWith(t, d, content) // it gets the repaired copies too
		d.FailOps(vfs.OpRead, func(op vfs.Op) bool {
			return op.Direct && op.N >= int64(len(content)) && strings.HasSuffix(op.Name, segment)
		}, 0, true)
		members := func() (n int) {
			for _, cfg := range c.Process().Map().Chains {
				n += len(slices.DeleteFunc(slices.Clone(cfg.Serving), func(r chain.ReplicaID) bool { return r.Store != d.ID }))
			}
			return n
		}
		scrubAndRepair(t, ctx, c)
		time.Sleep(15 * time.Second)
		stats := c.Process().Node.Stats(ctx)[d.ID]
		require.True(t, stats.Failing)
		time.Sleep(time.Minute)
		require.Equal(t, stats.Quarantined, c.Process().Node.Stats(ctx)[d.ID].Quarantined, "the repairs end")
		require.InDelta(t, 3, stats.Quarantined, 1, "a check of a suspect can find a repaired copy damaged before its read-back does")
		require.Len(t, c.Process().Map().Chains, members())

		require.NoError(t, c.Stop())
		_, err := c.AddDisk()
		require.NoError(t, err)
		require.NoError(t, c.Start(ctx))
		require.NoError(t, waitUntil(ctx, "the store is drained", func() error {
			if members() > 0 {
				return errNotYet
			}
			return nil
		}))
		require.NoError(t, get(t, ctx, c, content))
	})
}
