package clustersim

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/master"
	"catena/master/state"
	"catena/objectd/store"
	"catena/s3api/objects"
)

func (x *codedTest) firstExtent(key string) tablet.Extent {
	at, err := x.p().Backend.Locate(x.ctx, codedBucket, key, "", 0, 1)
	require.NoError(x, err)
	return at.Places[0].Extent
}

// retiredOn opens the store of a stopped machine's disk, and returns its replicas of retired chains.
func (x *codedTest) retiredOn(d *Disk, m *chain.Map) (keys []store.Key) {
	st, err := store.OpenReadOnly(store.Config{FS: d.mem, Dir: d.Name + "/store", StoreID: d.ID, DecodeRows: tablet.DecodeRows}, "")
	require.NoError(x, err)
	defer st.Close()
	for _, r := range st.Replicas() {
		if m.IsRetired(r.Key.Chain) {
			keys = append(keys, r.Key)
		}
	}
	return keys
}

// requireOnlyCopies waits until the stores have three copies of each object, and no other byte.
func (x *codedTest) requireOnlyCopies(machines ...*Cluster) {
	x.Helper()
	var want int64
	for _, content := range x.contents {
		want += 3 * int64(len(content))
	}
	x.awaitTrue("all shards are deleted", func() bool { return x.chunkBytes(machines...) == want })
	x.verify()
}

func TestAPositionRefusesAGatewayThatIgnoresTheFence(t *testing.T) {
	withCodeOn(t, oldCode, 4, nil, func(x *codedTest) {
		e := x.firstExtent("first0")
		newMix(x).beginUpload(mixedVersion{bucket: codedBucket, key: "holds up the retirement"})
		x.applyLayout(threeCopies)
		x.awaitTrue("the fence is in force", func() bool { _, err := x.p().Operator.CheckFence(x.ctx, oldCode); return err == nil })
		cfg, h := x.p().Map().Chains[e.Chain], data.Header{ID: chain.ChunkID{Ordinal: 1}, Size: e.ShardSize}
		require.ErrorContains(x, x.p().Node.OpenChunk(x.ctx, cfg.Chain, cfg.Head(), cfg.Epoch, h), "is leaving the code")
		require.ErrorContains(x, x.p().Node.CloneChunk(x.ctx, cfg.Chain, cfg.Head(), cfg.Epoch, h, e.Chunk, 0), "is leaving the code")

		x.applyLayout(state.LayoutSpec{Code: oldCode, Factor: 3})
		x.awaitGroups()
		x.requireCoded(x.put("again"), true)
	})
}

// The disk that is away has members if the code needs all disks. With a spare one, it has former members.
func TestADiskThatWasAwayDeletesItsRetiredShards(t *testing.T) {
	for _, disks := range []int{4, 5} {
		if disks > 4 && longtest.Short() {
			continue
		}
		withCodeOn(t, oldCode, disks, nil, func(x *codedTest) {
			e := x.firstExtent("first0")
			away := x.c.Disk(x.p().Map().Chains[e.Chain].Serving[0].Store)
			number := slices.Index(x.c.disks, away)
			x.restart(x.c.PullOut, number)
			time.Sleep(replaceAfter + 5*time.Second)
			require.Equal(x, disks == 4, x.p().Map().Chains[e.Chain].Serving[0].Store == away.ID)
			x.applyLayout(threeCopies)
			x.awaitRetired()
			m := x.p().Map()
			require.NotEmpty(x, x.retiredOn(away, m))

			_, err := x.p().Client.Read(x.ctx, e, make([]byte, 10), 0)
			require.True(x, chain.IsRefusal(err, chain.RefusedGone), "a reader must turn to the new layout: %v", err)
			require.NoError(x, x.p().Client.Remove(x.ctx, e.Chain, []chain.ChunkID{e.Chunk}))

			require.NoError(x, errors.Join(x.c.Stop(), x.c.PutBack(away)))
			for n := 20; len(x.retiredOn(away, m)) > 0; n += 41 {
				require.NoError(x, x.c.BootWithPowerCut(n, keptPercent(int64(n)), seed(x.T)+uint64(n)))
				time.Sleep(5 * time.Second)
				require.NoError(x, x.c.Kill())
				require.Less(x, n, 2000)
			}
			require.NoError(x, x.c.Start(x.ctx))
			require.NoError(x, x.p().WaitReplicated(x.ctx))
			for _, d := range x.c.Disks() {
				require.Empty(x, x.retiredOn(d, m))
			}
			require.Empty(x, runFsck(x.T, x.p()).Findings)
			x.verify()
		})
	}
}

func TestAServerShrinksWithItsVoters(t *testing.T) {
	for _, c := range []struct {
		code              chain.Code
		disks, stay, dead int
	}{
		{oldCode, 4, 3, 1},
		{oldCode, 4, 2, 2},
		{chain.DefaultCode, 6, 3, 0},
		{chain.DefaultCode, 6, 1, 1},
	} {
		t.Run(fmt.Sprintf("%d to %d disks with %d dead", c.disks, c.stay, c.dead), func(t *testing.T) {
			if c.stay != 3 {
				longtest.Skip(t)
			}
			withCodeOn(t, c.code, c.disks, nil, func(x *codedTest) {
				require.NoError(x, x.p().WaitReplicated(x.ctx))
				order := state.SetLayout{Layout: state.LayoutSpec{Factor: uint8(c.stay)}}
				leavers := x.c.Disks()[:c.disks-c.stay]
				for i, d := range leavers {
					if order.Remove = append(order.Remove, d.ID); i < c.dead {
						d.FailAfter(0)
						x.put(fmt.Sprint("finds the failure ", i))
						time.Sleep(10 * time.Second)
					}
				}
				_, err := x.p().Operator.Propose(x.ctx, state.Proposal{Layout: &order}, false)
				require.NoError(x, err)
				x.awaitTrue("the disks are removed", func() bool {
					return !slices.ContainsFunc(x.p().Map().Stores, func(s chain.Store) bool { return s.Removed != slices.Contains(order.Remove, s.ID) })
				})
				require.Len(x, x.c.voters, c.stay)
				require.NoError(x, x.c.Stop())
				for _, d := range leavers {
					require.NoError(x, x.c.PullOut(d))
				}
				require.NoError(x, x.c.Start(x.ctx))
				x.requireCoded(x.put("afterwards"), false)
				x.verify()
			})
		})
	}
}

func TestGroupsThatWereGivenUpGoAwayAfterTheirRelease(t *testing.T) {
	longtest.Skip(t)
	withCodeOn(t, chain.DefaultCode, 6, nil, func(x *codedTest) {
		x.restart(x.c.PullOut, 0, 1)
		time.Sleep(replaceAfter + 10*time.Second)
		x.restart(x.c.PullOut, 2)
		time.Sleep(replaceAfter)
		out, err := x.p().Operator.Loss(x.ctx, master.LossOrder{})
		require.NoError(x, err)
		accept := master.LossOrder{Reason: "test"}
		for _, l := range out.Lost {
			accept.Accept = append(accept.Accept, l.Chain)
		}
		out, err = x.p().Operator.Loss(x.ctx, accept)
		require.NoError(x, err)
		for key := range x.contents {
			_, err := x.p().Backend.Delete(x.ctx, objects.Delete{Bucket: codedBucket, Key: key})
			require.NoError(x, err)
		}
		clear(x.contents)
		x.applyLayout(threeCopies)
		time.Sleep(time.Minute)
		require.True(x, x.p().Coding().IsEnabled())

		_, err = x.p().Operator.Loss(x.ctx, master.LossOrder{Release: len(out.Losses)})
		require.NoError(x, err)
		x.awaitTrue("the code is retired", func() bool { return !x.p().Coding().IsEnabled() })
		x.put("afterwards")
		x.requireOnlyCopies(x.c)
	})
}

// The host that is off misses the retirement. Its map and its replicas, like the backup, still have the groups.
func TestRestoredMastersKeepACodeRetired(t *testing.T) {
	longtest.Skip(t)
	withThreeHostsLike(t, Config{ChunkSize: 600 << 10, ReleaseGrace: releaseGrace}, func(x *codedTest, f *fleetTest) {
		hosts := f.Machines[:3]
		x.p = hosts[0].Process
		backup := backupOf(x.T, hosts[0])
		f.killAll(hosts[2])
		time.Sleep(10 * time.Second)
		x.applyLayout(threeCopies)
		x.awaitTrue("the code is retired", func() bool { return !x.p().Coding().IsEnabled() })
		retired := x.p().Coding().Retired
		f.killAll(hosts[:2]...)
		for _, c := range hosts {
			loseLogs(x.T, c)
		}
		hosts[2].backup = backup
		for _, c := range hosts {
			require.NoError(x, c.Boot())
		}
		f.requireRecovery(1)
		require.Equal(x, retired, x.p().Coding().Retired)
		require.False(x, x.p().Coding().IsEnabled())
		f.settle()
		x.requireOnlyCopies(hosts...)
		require.Equal(x, master.MaxVoters, f.statusVia(x.p()).VotersWanted)
	})
}
