package clustersim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/master/state"
	"catena/objectd/vfs"
	"catena/s3api/objects"
)

const (
	codedBucket = "coded"
	// Idle time costs CPU time too, so these waits are shorter than in a server.
	replaceAfter, releaseGrace = 20 * time.Second, 8 * time.Second
)

// codedTest is a cluster with coded objects, and their contents.
type codedTest struct {
	*testing.T
	ctx context.Context
	// c is nil in a fleet. p returns the process through which the clients work.
	c        *Cluster
	p        func() *Process
	contents map[string][]byte
}

// withSixDisks runs f on one machine that codes its objects with 4+2.
func withSixDisks(t *testing.T, f func(*codedTest)) {
	withCode(t, chain.DefaultCode, nil, f)
}

func withCode(t *testing.T, code chain.Code, log *slog.Logger, f func(*codedTest)) {
	withCodeOn(t, code, 6, log, f)
}

// withCodeOn runs f on one machine. It has a witness if its masters need one to survive M losses.
func withCodeOn(t *testing.T, code chain.Code, disks int, log *slog.Logger, f func(*codedTest)) {
	bubble(t, func(t *testing.T) {
		limits := state.DefaultLimits()
		limits.ReplaceAfter, limits.Patience = int64(replaceAfter), 5*chain.Second
		c := build(t, Config{
			Disks: disks, Code: code, Tablets: 1, DataChains: 6, ChunkSize: 600 << 10, ReleaseGrace: releaseGrace, Limits: &limits, Logger: log,
			Witness: state.Layout{Stores: []int{disks}, Code: code}.Tolerance().Service < int(code.M),
		})
		x := &codedTest{T: t, ctx: testContext(t), c: c, p: c.Process, contents: map[string][]byte{}}
		require.NoError(t, c.Start(x.ctx))
		defer func() { require.NoError(t, errors.Join(c.Stop(), c.Close())) }()
		x.prepare()
		f(x)
	})
}

// prepare writes some objects once the groups have started.
func (x *codedTest) prepare() {
	x.awaitGroups()
	_, err := x.p().Backend.CreateBucket(x.ctx, objects.Bucket{Name: codedBucket, Owner: "clustersim", Created: time.Now()})
	require.NoError(x, err)
	for i := range 4 {
		x.requireCoded(x.put(fmt.Sprint("first", i)), true)
	}
}

// awaitGroups waits until every group can take chunks.
func (x *codedTest) awaitGroups() {
	x.Helper()
	ctx, cancel := context.WithTimeout(x.ctx, 2*time.Minute)
	defer cancel()
	require.NoError(x, x.p().poll(ctx, "every group is complete", 100*time.Millisecond, func() error {
		m := x.p().Map()
		for _, c := range m.Chains {
			if _, ok := m.Positions(c.Group()); c.Kind == chain.KindCoded && !ok {
				return fmt.Errorf("group %d is not", c.Group())
			}
		}
		if !x.p().Client.CanCode(m.Coding.Code) {
			return errors.New("there is none")
		}
		return nil
	}))
}

func (x *codedTest) put(key string) string {
	x.Helper()
	n := len(x.contents)
	content := Content(uint64(n+1), chain.MinCoded+n*1001)
	_, err := x.p().Put(x.ctx, codedBucket, key, content, objects.Condition{})
	require.NoError(x, err)
	x.contents[key] = content
	return key
}

func (x *codedTest) requireCoded(key string, want bool) {
	x.Helper()
	at, err := x.p().Backend.Locate(x.ctx, codedBucket, key, "", 0, 100)
	require.NoError(x, err)
	for _, place := range at.Places {
		require.Equal(x, want, !place.Extent.Code.IsZero(), "%s at %d", key, place.Offset)
	}
}

// verify reads each object as a whole, and a random range of it.
func (x *codedTest) verify() {
	x.Helper()
	for key, want := range x.contents {
		_, got, err := x.p().Get(x.ctx, codedBucket, key)
		require.NoError(x, err, key)
		require.True(x, bytes.Equal(want, got), key)
		off := rand.IntN(len(want) - 200_000)
		require.True(x, bytes.Equal(want[off:off+200_000], x.readRange(key, off, 200_000)), "%s at %d", key, off)
	}
}

func (x *codedTest) readRange(key string, off, n int) []byte {
	o, err := x.p().Backend.Get(x.ctx, codedBucket, key, "")
	require.NoError(x, err)
	defer o.Close()
	r, err := o.Range(x.ctx, int64(off), int64(n))
	require.NoError(x, err)
	defer r.Close()
	b, err := io.ReadAll(r)
	require.NoError(x, err)
	return b
}

// restart stops the process, calls change for each of the disks with these indexes, and starts again.
func (x *codedTest) restart(change func(*Disk) error, disks ...int) {
	x.Helper()
	require.NoError(x, x.c.Stop())
	for _, i := range disks {
		require.NoError(x, change(x.c.disks[i]))
	}
	require.NoError(x, x.c.Start(x.ctx))
}

func (x *codedTest) replace(d *Disk) error {
	_, err := x.c.Replace(d)
	return err
}

// heal waits until nothing is missing, and checks all shards.
func (x *codedTest) heal() {
	x.Helper()
	time.Sleep(time.Second) // the map must not be from before the last fault
	x.awaitGroups()
	require.NoError(x, x.p().WaitReplicated(x.ctx))
	require.NoError(x, x.p().Same(x.ctx, codedBucket))
}

// shardBytes returns the size of all shards, and how many bytes of them the stores hold.
func (x *codedTest) shardBytes() (length, size int64) {
	m := x.p().Map()
	for _, r := range x.p().Node.CopyReport().Replicas {
		if m.Chains[r.Chain].Kind == chain.KindCoded {
			length, size = length+r.Bytes, size+r.Size
		}
	}
	return length, size
}

// Each round decodes from the disks that the previous one has filled.
func TestTwoOfSixDisksFailAndAreReplaced(t *testing.T) {
	longtest.SkipRace(t)
	withSixDisks(t, func(x *codedTest) {
		for round, pair := range [][]int{{3, 4}, {0, 1}, {2, 5}} {
			for _, i := range pair {
				x.c.disks[i].FailOps(vfs.OpMutating, nil, 0, true)
			}
			x.put(fmt.Sprint("during", round))
			time.Sleep(5 * time.Second)
			x.requireCoded(x.put(fmt.Sprint("degraded", round)), false)
			x.verify()
			x.restart(x.replace, pair...)
			x.verify()
			x.heal()
			x.requireCoded(x.put(fmt.Sprint("after", round)), true)
		}
		x.verify()
	})
}

func TestThreeMissingDisksGiveAnErrorUntilOneReturns(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	withSixDisks(t, func(x *codedTest) {
		x.restart(x.c.PullOut, 3, 4)
		require.NoError(x, x.p().WaitWriting(x.ctx))
		x.verify()
		time.Sleep(15 * time.Second) // the tablets get their members back
		x.restart(x.c.PullOut, 5)
		time.Sleep(15 * time.Second) // the masters count the store as absent
		for key, content := range x.contents {
			o, err := x.p().Backend.Get(x.ctx, codedBucket, key, "")
			require.NoError(x, err)
			_, err = o.Range(x.ctx, 0, int64(len(content)))
			require.NoError(x, o.Close())
			require.Equal(x, objects.KindUnavailable, objects.KindOf(err), "the error must come before the first byte")
			require.ErrorContains(x, err, "too many stores with shards")
		}
		time.Sleep(2 * replaceAfter)
		x.restart(x.c.PutBack, 4)
		x.verify()
		x.restart(x.c.PutBack, 3, 5)
		x.heal()
	})
}

// The disk has left its positions by then, and is the only source of a fourth shard.
func TestAFormerMemberCompletesARebuild(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	withSixDisks(t, func(x *codedTest) {
		require.NoError(x, x.p().Operator.SetFactor(x.ctx, 4)) // the tablets must survive three lost disks
		x.heal()
		x.restart(func(d *Disk) error { _, err := x.c.AddDisk(); return errors.Join(err, x.c.PullOut(d)) }, 5)
		time.Sleep(2 * replaceAfter)
		x.heal()
		x.restart(x.replace, 3, 4, 6)
		time.Sleep(15 * time.Second)
		require.NotEmpty(x, x.p().Map().Pending, "three positions lack their shards")
		x.restart(x.c.PutBack, 5)
		x.heal()
		x.verify()
	})
}

// rebuildClones copies an object 20 times, and calls replace, which must replace disk 4 and return its successor. It then checks
// that the rebuilt shards share their bytes.
func (x *codedTest) rebuildClones(replace func() *Disk) {
	for i := range 20 {
		key := fmt.Sprint("copy", i)
		_, err := x.p().Backend.Copy(x.ctx, objects.Copy{Bucket: codedBucket, Key: key, SourceBucket: codedBucket, SourceKey: "first0"})
		require.NoError(x, err)
		x.requireCoded(key, true)
	}
	x.contents["copy19"] = x.contents["first0"]
	successor := replace()
	x.heal()
	used := successor.mem.Used()
	require.Less(x, used, x.c.disks[3].mem.Used()+3<<20, "20 separate shards would take 5 MiB")
	x.restart(x.c.PullOut, 3, 5)
	x.verify()
}

func TestARebuildSharesTheBytesOfClones(t *testing.T) {
	longtest.Skip(t)
	withSixDisks(t, func(x *codedTest) {
		x.rebuildClones(func() *Disk {
			x.restart(x.replace, 4)
			return x.c.disks[4]
		})
	})
}

// Regression: a pass that began before K siblings had persisted the new epoch decoded each clone.
func TestARebuildSharesClonesBeforeAllSiblingsAreFenced(t *testing.T) {
	longtest.Skip(t)
	withSixDisks(t, func(x *codedTest) {
		x.rebuildClones(func() *Disk {
			lost := &state.SetIntent{Stores: []chain.StoreID{x.c.disks[4].ID}, Intent: chain.IntentDrain}
			x.restart(func(d *Disk) error { _, err := x.c.AddDisk(); return errors.Join(err, x.c.PullOut(d)) }, 4)
			time.Sleep(replaceAfter / 2)
			defer x.c.disks[3].Freeze()()
			defer x.c.disks[5].Freeze()()
			_, err := x.p().Operator.Propose(x.ctx, state.Proposal{Intent: lost}, false) // the rebuild begins at once
			require.NoError(x, err)
			time.Sleep(3 * time.Second)
			return x.c.disks[6]
		})
	})
}

func TestDeletedShardsAreRemovedWhileADiskIsAway(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	withSixDisks(t, func(x *codedTest) {
		var sum int64
		for _, content := range x.contents {
			sum += int64(len(content))
		}
		length, _ := x.shardBytes()
		require.InDelta(x, 1.5, float64(length)/float64(sum), 0.045)

		x.restart(x.c.PullOut, 5)
		for key := range x.contents {
			_, err := x.p().Backend.Delete(x.ctx, objects.Delete{Bucket: codedBucket, Key: key})
			require.NoError(x, err)
		}
		time.Sleep(2 * releaseGrace)
		length, _ = x.shardBytes()
		require.Zero(x, length)
		x.restart(x.c.PutBack, 5)
		time.Sleep(30 * time.Second)
		length, _ = x.shardBytes()
		require.Zero(x, length, "the release rows have waited for the disk")
		x.heal()
	})
}

func TestADrainMovesPositionsWithoutDecoding(t *testing.T) {
	longtest.Skip(t)
	withSixDisks(t, func(x *codedTest) {
		drained := x.c.disks[5].ID
		order := state.Proposal{Intent: &state.SetIntent{Stores: []chain.StoreID{drained}, Intent: chain.IntentDrain}}
		_, err := x.p().Operator.Propose(x.ctx, order, false)
		require.ErrorContains(x, err, "the erasure code needs 6")
		x.restart(func(*Disk) error { _, err := x.c.AddDisk(); return err }, 0)
		x.heal()
		_, err = x.p().Operator.Propose(x.ctx, order, false)
		require.NoError(x, err)
		time.Sleep(30 * time.Second)
		x.heal()
		for _, c := range x.p().Map().Chains {
			require.NotEqual(x, drained, c.Head().Store)
			require.Zero(x, c.Shard.Generation)
		}
		x.restart(x.c.PullOut, 4, 5, 3)
		x.verify()
	})
}
