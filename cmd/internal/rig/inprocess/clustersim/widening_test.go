package clustersim

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/wire"
	"catena/master"
	"catena/s3api/conversion"
	"catena/s3api/objects"
)

// fillWithCopies writes objects of about 1 MiB to a cluster without a code.
func (x *codedTest) fillWithCopies(n int) {
	_, err := x.p().Backend.CreateBucket(x.ctx, objects.Bucket{Name: codedBucket, Owner: "clustersim", Created: time.Now()})
	require.NoError(x, err)
	for i := range n {
		x.put(fmt.Sprint("old", i))
	}
}

// leaveFree limits the disks of a machine, so that each store has what a conversion needs free, and some more bytes. more may be negative.
func leaveFree(c *Cluster, more int64) {
	left := map[chain.StoreID]int64{}
	for range 3 { // the headroom depends on the size of the disk
		for _, d := range c.Disks() {
			d.Fill(80<<20 + left[d.ID])
		}
		time.Sleep(2 * time.Second)
		for _, d := range c.Process().Node.CheckDisks() {
			left[d.Store] += 2*d.Headroom + more - d.Free
		}
	}
}

// widen does what `catena coding enable --convert` does.
func (x *codedTest) widen(code chain.Code) {
	_, err := x.p().Operator.SetCoding(x.ctx, master.CodingOrder{Code: code, IsDefault: new(true), RaisesFactor: true})
	require.NoError(x, err)
	require.NoError(x, conversion.StartMarking(x.ctx, x.p().Backend, codedBucket, code))
}

// serveUntil writes a small object each second until a check passes. No write may fail, and no disk may be full.
func (x *codedTest) serveUntil(what string, disks func() []wire.DiskState, check func() error) {
	x.Helper()
	ctx, cancel := context.WithTimeout(x.ctx, 3*time.Minute)
	defer cancel()
	require.NoError(x, x.p().poll(ctx, what, time.Second, func() error {
		_, err := x.p().Put(x.ctx, codedBucket, "client", Content(1, 20<<10), objects.Condition{})
		require.NoError(x, err)
		for _, d := range disks() {
			require.Positive(x, d.Free, "store %s is full", d.Store)
		}
		return check()
	}))
}

func (x *codedTest) checkAllCoded() error {
	u, err := x.p().Backend.UsageWithCoding(x.ctx, codedBucket)
	if err == nil && u.Coding.Coded.Objects < int64(len(x.contents)) {
		err = fmt.Errorf("%+v", u.Coding)
	}
	return err
}

// chunkBytes returns the size of all copies and shards.
func (x *codedTest) chunkBytes(machines ...*Cluster) (sum int64) {
	for _, c := range machines {
		for _, s := range c.Process().Node.Stats(x.ctx) {
			sum += s.ChunkBytes
		}
	}
	return sum
}

// The shards of all objects would take more than is free, and a cluster frees nothing before the grace has passed.
func TestAConversionLeavesRoomForClients(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	// A hole frees no space on a simulated disk. So each copy fills a segment, which no shard can then keep in use.
	cfg := Config{ChunkSize: 1100 << 10, SegmentSize: 1152 << 10, ReleaseGrace: releaseGrace, Tablets: 1, DataChains: 6}
	inFleet(t, cfg, func(f *fleetTest) {
		for range 3 {
			f.add(chain.AllRoles, 2)
		}
		x := &codedTest{T: f.t, ctx: testContext(f.t), p: f.Machines[0].Process, contents: map[string][]byte{}}
		require.NoError(x, x.p().Operator.SetFactor(x.ctx, 3))
		f.settle()
		x.fillWithCopies(32)
		time.Sleep(time.Minute) // the masters even out the disks, which must not shrink under these moves
		f.settle()
		before, disks := x.chunkBytes(f.Machines...), x.p().Node.AllDisks
		for _, c := range f.Machines {
			leaveFree(c, -256<<10)
		}
		x.widen(chain.DefaultCode)
		x.serveUntil("the conversion says what it lacks", disks, func() error {
			for _, p := range f.Processes() {
				if s := p.ConversionRoom.Shortage(); s != nil {
					require.Less(x, s.Free, s.Needed)
					return nil
				}
			}
			return errors.New("it lacks nothing")
		})
		for _, c := range f.Machines {
			leaveFree(c, 3<<20)
		}
		x.serveUntil("all objects are coded", disks, x.checkAllCoded)
		x.serveUntil("the copies are gone", disks, func() error {
			if freed := before - x.chunkBytes(f.Machines...); freed < 24<<20 {
				return fmt.Errorf("only %d MiB are freed", freed>>20)
			}
			return nil
		})
		require.NoError(x, f.Machines[1].Kill())
		time.Sleep(5 * time.Second)
		x.verify()
	})
}

// The old disks have no room for a shard until the masters have moved copies to the new ones.
func TestNewDisksMakeRoomForAWiderCode(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	bubble(t, func(t *testing.T) {
		c := build(t, Config{Tablets: 1, DataChains: 6, ChunkSize: 600 << 10, ReleaseGrace: releaseGrace})
		x := &codedTest{T: t, ctx: testContext(t), c: c, p: c.Process, contents: map[string][]byte{}}
		require.NoError(t, c.Start(x.ctx))
		defer func() { require.NoError(t, errors.Join(c.Stop(), c.Close())) }()
		require.NoError(t, x.p().WaitWriting(x.ctx))
		x.fillWithCopies(24)
		leaveFree(c, -256<<10)
		require.NoError(t, c.Stop())
		for range 3 {
			_, err := c.AddDisk()
			require.NoError(t, err)
		}
		require.NoError(t, c.Start(x.ctx))
		disks := x.p().Node.AllDisks
		x.serveUntil("the stores have joined", disks, func() error {
			if n := len(x.p().Map().Stores); n < 6 {
				return fmt.Errorf("there are %d", n)
			}
			return nil
		})
		x.widen(chain.DefaultCode)
		x.serveUntil("all objects are coded", disks, x.checkAllCoded)
		require.NoError(t, x.p().WaitReplicated(x.ctx))
		require.NoError(t, c.Stop())
		for _, d := range c.Disks()[2:4] {
			require.NoError(t, c.PullOut(d))
		}
		require.NoError(t, c.Start(x.ctx))
		x.verify()
	})
}
