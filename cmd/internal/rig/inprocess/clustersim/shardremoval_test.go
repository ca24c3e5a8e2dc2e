package clustersim

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/objectd/gc"
	"catena/s3api/objects"
)

// pausedRemoval lets a removal worker outlive the process, like one on another host. It calls pause after the first removal.
type pausedRemoval struct {
	c     *Cluster
	pause func() error
}

func (r *pausedRemoval) Do(ctx context.Context, owner []byte, cmd tablet.Command) (tablet.Answer, error) {
	return r.c.Process().Client.Do(ctx, owner, cmd)
}

func (r *pausedRemoval) Query(ctx context.Context, owner []byte, q tablet.Query) (tablet.Result, error) {
	return r.c.Process().Client.Query(ctx, owner, q)
}

func (r *pausedRemoval) Remove(ctx context.Context, on chain.ChainID, ids []chain.ChunkID) error {
	err := r.c.Process().Client.Remove(ctx, on, ids)
	if err != nil || r.pause == nil {
		return err
	}
	pause := r.pause
	r.pause = nil
	return pause()
}

// Regression: a position compared its shards after a removal had reached it, but not its siblings. It restored a shard that nothing
// needed.
func TestAComparisonDuringARemovalLeavesNoOrphan(t *testing.T) {
	longtest.Skip(t)
	const pause = 5 * time.Second
	for name, readTime := range map[string]time.Duration{
		"the restore ends before the removal": 0,
		"the restore ends after the removal":  2 * pause,
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) { removeDuringComparison(t, pause, readTime) })
		})
	}
}

func removeDuringComparison(t *testing.T, pause, readTime time.Duration) {
	c := build(t, Config{Disks: 6, Code: chain.DefaultCode, Tablets: 1, DataChains: 1, ChunkSize: 2 * chain.MinCoded, SegmentSize: 4 << 20})
	x := &codedTest{T: t, ctx: testContext(t), c: c, p: c.Process, contents: map[string][]byte{}}
	require.NoError(t, c.Start(x.ctx))
	defer func() { require.NoError(t, errors.Join(c.Stop(), c.Close())) }()
	x.prepare()
	want, _ := x.shardBytes()
	x.requireCoded(x.put("deleted"), true)
	_, err := x.p().Backend.Delete(x.ctx, objects.Delete{Bucket: codedBucket, Key: "deleted"})
	require.NoError(t, err)
	delete(x.contents, "deleted")
	time.Sleep(2 * time.Second)

	setReadTime := func(d time.Duration) {
		for _, disk := range c.Disks() {
			disk.slowReads.Store(int64(d))
		}
	}
	removal := &pausedRemoval{c: c, pause: func() error {
		err := c.Stop()
		if err != nil {
			return err
		}
		err = c.Boot() // each member compares its shards after a start
		setReadTime(readTime)
		time.Sleep(pause)
		setReadTime(0)
		return err
	}}
	// The worker would query the system tablet concurrently, during the restart.
	tablets := func() []chain.Tablet { return x.p().Map().Tablets[1:] }
	worker, err := gc.New(gc.Config{Index: removal, Chunks: removal, Tablets: tablets, Grace: time.Second, Parallel: 1})
	require.NoError(t, err)
	stats, err := worker.Pass(x.ctx)
	require.NoError(t, err)
	require.Equal(t, 1, stats.Releases)

	time.Sleep(readTime)
	x.heal()
	got, _ := x.shardBytes()
	require.Equal(t, want, got, "bytes in shards")
	x.verify()
}
