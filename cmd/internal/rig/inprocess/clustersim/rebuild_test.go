package clustersim

import (
	"bytes"
	"flag"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/master/state"
	"catena/s3api/objects"
)

var everyRebuildStep = flag.Bool("every-rebuild-step", false, "cut the power before each write of a rebuild, not only before a sample")

var onlyKills = flag.Bool("only-kills", false, "make each crash of a conversion or rebuild a kill, not one in three")

// crashCode is the code of the tests that crash conversions and rebuilds.
var crashCode chain.Code

func init() {
	flag.TextVar(&crashCode, "crash-code", chain.DefaultCode, "code `K+M` of the conversions and rebuilds that crash, on K+M disks")
}

// keptPercent returns the share of the unsynced writes that survive the n-th crash. A kill loses nothing that was written.
func keptPercent(n int64) int {
	if *onlyKills {
		return 100
	}
	return []int{100, 0, 50}[n%3]
}

// isRebuilt reports whether each group has had a rebuild, and is complete again. m may be nil.
func isRebuilt(m *chain.Map) bool {
	if m == nil {
		return false
	}
	for id, c := range m.Chains {
		if c.Kind == chain.KindCoded && (m.Pending[id] || c.Shard.Generation == 0) {
			return false
		}
	}
	return true
}

// cutRebuild replaces a disk, and cuts the power before the n-th write of the next process. It returns false if the rebuild needs
// fewer writes. The writes of the start count too, because the masters already plan meanwhile.
func (x *codedTest) cutRebuild(n int) (crashed bool) {
	require.NoError(x, x.c.Stop())
	require.NoError(x, x.replace(x.c.disks[len(x.c.disks)-1]))
	require.NoError(x, x.c.BootWithPowerCut(n, keptPercent(int64(n)), seed(x.T)+uint64(n)))
	for x.p().Alive() && !isRebuilt(x.p().Map()) {
		require.NoError(x, x.ctx.Err())
		time.Sleep(pace)
	}
	crashed = !x.p().Alive()
	require.NoError(x, x.c.Kill())
	return crashed
}

// Each step has a new cluster, so that the writes come in about the same order. Its writes are the masters' commands, the new epochs
// of the siblings, the shards and clones, and the commands that end Pending.
func TestARebuildSurvivesACrashAtEachStep(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	stride, crashes := 131, 0
	if *everyRebuildStep {
		stride = 1
	}
	for n, crashed := stride, true; crashed && !t.Failed(); n += stride {
		withCodeOn(t, crashCode, crashCode.Width(), nil, func(x *codedTest) {
			defer func() {
				if x.Failed() {
					x.Logf("the power was cut before write %d", n)
				}
			}()
			_, err := x.p().Backend.Copy(x.ctx, objects.Copy{Bucket: codedBucket, Key: "copy", SourceBucket: codedBucket, SourceKey: "first0"})
			require.NoError(x, err)
			x.contents["copy"] = x.contents["first0"]
			if crashed = x.cutRebuild(n); crashed {
				crashes++
			}
			require.NoError(x, x.c.Start(x.ctx))
			x.heal()
			awaitListed(x.T, x.c)
			var others []int
			for i := range int(crashCode.M) {
				others = append(others, crashCode.Width()-2-i)
			}
			x.restart(x.c.PullOut, others...) // every read now needs the new disk
			x.verify()
		})
	}
	t.Logf("%d crashes", crashes)
	require.Greater(t, crashes, 2)
}

// restoreFailures is a log destination that counts the shards whose restore has failed.
type restoreFailures struct{ atomic.Int64 }

func (c *restoreFailures) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("shard restore failed")) {
		c.Add(1)
	}
	return len(line), nil
}

// The third disk returns with the last shards of deleted objects. Their release rows still refer to them.
func TestDeletedShardsAreNoFailuresOfARebuild(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	var failures restoreFailures
	withCode(t, chain.DefaultCode, slog.New(slog.NewTextHandler(&failures, nil)), func(x *codedTest) {
		require.NoError(x, x.p().Operator.SetFactor(x.ctx, 4)) // the tablets must survive three lost disks
		x.heal()
		x.restart(x.c.PullOut, 5)
		time.Sleep(15 * time.Second) // the tablets get their members back
		x.restart(x.replace, 3, 4)
		time.Sleep(15 * time.Second)
		require.Positive(x, failures.Load(), "objects need these shards")
		for i := range len(x.contents) {
			_, err := x.p().Backend.Delete(x.ctx, objects.Delete{Bucket: codedBucket, Key: fmt.Sprint("first", i)})
			require.NoError(x, err)
		}
		time.Sleep(2 * releaseGrace)
		failures.Store(0)
		x.restart(x.c.PutBack, 5)
		x.awaitGroups()
		require.Zero(x, failures.Load())
	})
}

// New shards leave some space free, which the old disk may have given to copies. The rebuild needs that space too.
func TestARebuildTakesTheSpaceThatNewShardsLeave(t *testing.T) {
	longtest.SkipRace(t)
	withSixDisks(t, func(x *codedTest) {
		for i := range 150 {
			x.put(fmt.Sprint("more", i))
		}
		_, err := x.p().Operator.SetRepair(x.ctx, state.SetRepair{Cap: new(int64(1e6))}) // the free space is measured once a second
		require.NoError(x, err)
		length, _ := x.shardBytes()
		x.restart(x.c.PullOut, 4, 5) // the rebuild waits until the new disk has its size
		time.Sleep(15 * time.Second)
		x.restart(x.replace, 3)
		time.Sleep(15 * time.Second)
		fresh, left := x.c.disks[3], int64(256<<20)
		fresh.Fill(left)
		time.Sleep(2 * time.Second)
		for _, d := range x.p().Node.CheckDisks() {
			if d.Store == fresh.ID {
				fresh.Fill(left - d.Free + length/6*5/4)
			}
		}
		x.restart(x.c.PutBack, 4, 5)
		x.awaitGroups()
		x.verify()
	})
}
