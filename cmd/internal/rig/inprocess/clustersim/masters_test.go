package clustersim

import (
	"context"
	"strings"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/objectd/vfs"
	"catena/s3api/objects"

	"github.com/stretchr/testify/require"
)

// All voters lose their files, but the stores on the same disks work. Reads and writes continue
// without a leader as long as no other fault happens.
func TestChainsServeWithoutALeader(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{})
		l, w := startCluster(t, c, seed(t))
		p := c.Process()
		require.NoError(t, p.WaitReplicated(ctx))
		for _, d := range c.Disks() {
			d.FailOps(vfs.OpMutating, func(op vfs.Op) bool { return strings.Contains(op.Name, "/raft/") }, 0, true)
		}
		short, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		require.Error(t, p.Masters.SetFactor(short, 2))
		require.True(t, p.Masters.Status().Leader.IsZero())
		for range 60 {
			require.True(t, l.write(ctx, p))
			time.Sleep(time.Second)
		}
		require.NoError(t, l.Check(ctx, p))
		require.True(t, p.Masters.Status().Leader.IsZero())
		require.NoError(t, c.Stop())
		require.NoError(t, c.Start(ctx))
		finish(t, c, l, w)
	})
}

// Two of three disks fail, and no chain can get new members before the next start. Soon, requests fail after
// one attempt: retries until the timeout would keep clients waiting for nothing.
func TestRequestsFailSoonWithoutAMajority(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{CommandTimeout: 30 * time.Second, WriteTimeout: 30 * time.Second})
		l, w := startCluster(t, c, seed(t))
		p := c.Process()
		require.True(t, l.write(ctx, p))
		for _, d := range c.Disks()[1:] {
			d.FailAfter(0)
		}
		for i := range 14 { // a list and objects of all sizes, twice
			began := time.Now()
			if i%7 == 0 {
				_, err := p.List(ctx, l.Bucket(), "")
				require.Equal(t, i > 0, objects.KindOf(err) == objects.KindUnavailable, "the disks fail with the first write")
			} else {
				require.False(t, l.write(ctx, p))
			}
			if i > 7 { // the list was the first call that failed to read
				require.Less(t, time.Since(began), 4*time.Second, "one attempt")
			}
		}
		require.NoError(t, c.Stop())
		require.NoError(t, c.Start(ctx))
		finish(t, c, l, w)
	})
}

// Regression: after a pause of most disks for more than 15 seconds, for example for a snapshot, nothing could be
// read or written until a restart.
func TestPauseOfMostDisksEndsByItself(t *testing.T) {
	longtest.Skip(t)
	for _, frozen := range []int{2, 3} {
		bubble(t, func(t *testing.T) {
			ctx := testContext(t)
			c := build(t, Config{})
			l, w := startCluster(t, c, seed(t))
			p := c.Process()
			_, err := p.Backend.CreateBucket(ctx, objects.Bucket{Name: "small", Owner: "clustersim", Created: time.Now()})
			require.NoError(t, err)
			write := func() error { // a large object waits on a mutex while the disk hangs, which stops the clock
				_, err := p.Put(ctx, "small", "key", []byte("content"), objects.Condition{})
				return err
			}
			require.NoError(t, write())
			var thaw []func()
			for _, d := range c.Disks()[:frozen] {
				thaw = append(thaw, d.Freeze())
			}
			for began := time.Now(); time.Since(began) < 3*time.Minute; {
				sent := time.Now()
				require.Error(t, write())
				require.Less(t, time.Since(sent), 30*time.Second, "the usual timeouts apply")
			}
			require.Error(t, p.Ready(ctx))
			for _, f := range thaw {
				f()
			}
			time.Sleep(10 * time.Second)
			require.True(t, l.write(ctx, p))
			require.NoError(t, p.WaitReplicated(ctx))
			require.Equal(t, 3, p.Masters.Status().VotersReady)
			for _, d := range c.Disks() {
				require.NoError(t, p.Node.Failure(d.ID))
			}
			finish(t, c, l, w)
		})
	}
}
