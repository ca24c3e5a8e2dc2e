package clustersim

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/master"
	"catena/master/restore"
	"catena/master/state"

	"github.com/stretchr/testify/require"
)

// loseLogs removes the masters' files from all disks of a machine that is off.
func loseLogs(t *testing.T, c *Cluster) {
	for _, d := range c.Disks() {
		require.NoError(t, errors.Join(d.mem.RemoveAll(d.Name+"/raft"), d.mem.SyncDir(d.Name)))
	}
}

func (f *fleetTest) killAll(machines ...*Cluster) {
	f.t.Helper()
	for _, c := range machines {
		require.NoError(f.t, c.Kill())
	}
}

// backupOf returns a backup as it would be read from a file.
func backupOf(t *testing.T, c *Cluster) *state.State {
	t.Helper()
	b, err := c.Process().Masters.Backup().EncodeSnapshot()
	require.NoError(t, err)
	st, err := state.DecodeSnapshot(b)
	require.NoError(t, err)
	return st
}

// addRestored starts a new machine that runs only a master, and has nothing but a backup.
func (f *fleetTest) addRestored(backup *state.State) *Cluster {
	f.t.Helper()
	c, err := f.newMachine(chain.RoleMaster, 1)
	require.NoError(f.t, err)
	c.backup = backup
	c.host.saved.Store(backup.Map())
	require.NoError(f.t, c.Boot())
	return c
}

// awaited returns the stores for which a restore still waits after a long time.
func awaited(t *testing.T, c *Cluster) (stores []chain.StoreID) {
	t.Helper()
	time.Sleep(15 * time.Second)
	job := c.Process().Restore()
	require.NotNil(t, job, "the restore has ended")
	for _, a := range job.Status().Awaited {
		stores = append(stores, a.Store)
	}
	return stores
}

// requireRecovery waits until all running nodes have a map with a recovery number, and its replicas have persisted that.
func (f *fleetTest) requireRecovery(recovery uint32) {
	f.t.Helper()
	require.NoError(f.t, waitUntil(f.within(time.Minute), "all nodes follow the restored masters", func() error {
		for _, p := range f.Processes() {
			if got := chain.RecoveryOf(p.Map().Version); got != recovery || p.Restore() != nil {
				return fmt.Errorf("%s has recovery number %d", p.address, got)
			}
		}
		return nil
	}))
	for _, c := range f.Processes()[0].Map().Chains {
		require.Equal(f.t, recovery, c.Epoch.Recovery)
	}
}

// formWithSeparateMasters starts three masters, three hosts with a store, and a gateway.
func (f *fleetTest) formWithSeparateMasters() (masters, stores []*Cluster, gateway *Process) {
	for _, role := range []chain.Roles{chain.RoleMaster, chain.RoleStore} {
		for range 3 {
			f.add(role, 1)
		}
	}
	gateway = f.add(chain.RoleGateway, 1).Process()
	f.prepare(gateway)
	f.voterHosts(3)
	return f.Machines[:3:3], f.Machines[3:6:6], gateway
}

// The backup knows neither the newest host nor the members of any chain. All hosts of masters are lost, twice.
func TestMastersAreRestoredTwiceFromAStaleBackup(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	limits := state.DefaultLimits()
	limits.ReplaceAfter = 5 * chain.Second
	inFleet(t, Config{Limits: &limits}, func(f *fleetTest) {
		masters, stores, gateway := f.formWithSeparateMasters()
		backup := backupOf(f.t, masters[0])
		stop := f.load(gateway)
		f.add(chain.RoleStore, 1)
		f.killAll(stores[0])
		time.Sleep(10 * time.Second)
		f.settle()
		stop()
		for recovery := uint32(1); recovery <= 2; recovery++ {
			before, counts := gateway.Map(), f.w.Verdict()
			stop := f.load(gateway)
			f.killAll(masters...)
			masters = []*Cluster{f.addRestored(backup)}
			f.requireRecovery(recovery) // without the host that no chain has any more
			time.Sleep(5 * time.Second)
			stop()
			for id, c := range gateway.Map().Chains {
				require.Equal(f.t, before.Chains[id].Serving, c.Serving)
				require.Equal(f.t, before.Chains[id].Epoch, c.Prev, "one new epoch")
			}
			now := f.w.Verdict()
			require.Greater(f.t, now.Acked, counts.Acked)
			require.Equal(f.t, counts.Failed, now.Failed, "the chains keep serving")
		}
		// Its map names only masters that are gone.
		require.NoError(f.t, stores[0].Boot())
		f.requireRecovery(2)
		f.killAll(stores[1])
		time.Sleep(10 * time.Second)
		f.add(chain.RoleMaster, 1)
		f.add(chain.RoleMaster, 1)
		f.settle()
		for _, c := range gateway.Map().Chains {
			require.True(f.t, slices.ContainsFunc(c.Serving, func(r chain.ReplicaID) bool { return r.Incarnation >= 2_000_000 }), "%+v", c)
		}
		f.check(gateway)
	})
}

// The only store that answers was away while the others went on. A restore without them would lose their writes.
func TestRestoreWaitsForStoresThatMayKnowMore(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		masters, stores, gateway := f.formWithSeparateMasters()
		backup := backupOf(f.t, masters[0])
		f.killAll(stores[0])
		f.timeToServe(gateway)
		stop := f.load(gateway)
		time.Sleep(5 * time.Second)
		stop()
		f.killAll(slices.Concat(masters, stores[1:], []*Cluster{gateway.c})...)
		require.NoError(f.t, stores[0].Boot())
		restored := f.addRestored(backup)
		require.Equal(f.t, []chain.StoreID{stores[1].disks[0].ID, stores[2].disks[0].ID}, awaited(f.t, restored))
		require.Zero(f.t, stores[0].recovery, "a restore that waits fences nobody")

		require.NoError(f.t, stores[1].Boot())
		require.Equal(f.t, []chain.StoreID{stores[2].disks[0].ID}, awaited(f.t, restored))
		job := restored.Process().Restore()
		require.ErrorContains(f.t, job.GiveUp([]chain.StoreID{stores[1].disks[0].ID}), "does not wait")
		require.NoError(f.t, job.GiveUp([]chain.StoreID{stores[2].disks[0].ID}))
		require.Equal(f.t, restore.Status{Awaited: []restore.Awaited{}}, job.Status())
		f.requireRecovery(1)
		require.NoError(f.t, gateway.c.Boot())
		f.timeToServe(gateway.c.Process())
		require.NoError(f.t, f.l.Check(f.within(time.Hour), gateway.c.Process()))
		for _, c := range append(masters[:2], stores[2]) {
			require.NoError(f.t, c.Boot())
		}
		f.check(gateway.c.Process())
	})
}

// The old masters were only cut off. They have a majority and a leader when they return, and then become voters of the new log.
func TestOldMastersReturnAfterARestore(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		masters, stores, gateway := f.formWithSeparateMasters()
		backup := backupOf(f.t, masters[0])
		stop := f.load(gateway)
		f.killAll(masters...)
		restored := f.addRestored(backup)
		f.requireRecovery(1)
		f.Cut(masters, []*Cluster{restored})
		f.Cut([]*Cluster{restored}, masters)
		for _, c := range masters {
			require.NoError(f.t, c.Boot())
		}
		time.Sleep(5 * time.Second)
		before := gateway.Map()
		old := slices.IndexFunc(masters, func(c *Cluster) bool { return c.Process().Masters.Leads() })
		require.NoError(f.t, masters[old].Process().Operator.SetFactor(f.within(time.Minute), 1))
		f.killAll(restored, stores[0]) // only the old masters could change a chain now
		require.NoError(f.t, stores[0].Boot())
		time.Sleep(15 * time.Second)
		for _, c := range stores {
			require.Equal(f.t, before.Chains, c.Process().Map().Chains)
		}
		require.NoError(f.t, restored.Boot())
		f.Net.Heal()
		f.requireRecovery(1)
		require.Contains(f.t, f.voterHosts(3), restored.Node().Host)
		f.killAll(restored)
		s, err := f.WaitStatus(f.within(time.Minute), "an old master leads the new log", func(*master.Status) error { return nil })
		require.NoError(f.t, err)
		require.EqualValues(f.t, 3, s.Factor)
		stop()
		require.NoError(f.t, restored.Boot())
		f.check(gateway)
	})
}

// Two of three hosts have lost their logs, and both get the backup. The third still runs its voter.
func TestServersRestoreTheirMastersAtOnce(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		f.form(3)
		f.voterHosts(3)
		survivor := f.Machines[2].Process()
		backup := backupOf(f.t, f.Machines[2])
		stop := f.load(survivor)
		time.Sleep(2 * time.Second)
		f.killAll(f.Machines[:2]...)
		for _, c := range f.Machines[:2] {
			loseLogs(f.t, c)
			c.backup = backup
			require.NoError(f.t, c.Boot())
		}
		time.Sleep(20 * time.Second)
		f.voterHosts(3)
		stop()
		recovery := survivor.Masters.Recovery()
		require.NotZero(f.t, recovery)
		f.requireRecovery(recovery)

		// A backup is not used while the masters work.
		f.killAll(f.Machines[0])
		f.Machines[0].backup = backup
		require.NoError(f.t, f.Machines[0].Boot())
		time.Sleep(10 * time.Second)
		f.requireRecovery(recovery)
		require.Nil(f.t, f.Machines[0].backup)
		f.check(survivor)
	})
}

// A single process stores no map, so only its replicas know that a disk was replaced since the backup.
func TestSingleProcessIsRestoredFromItsReplicas(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx, c := testContext(t), build(t, Config{Tablets: 2, DataChains: 3})
		l, w := startCluster(t, c, seed(t))
		backup := backupOf(t, c)
		require.NoError(t, c.Stop())
		_, err := c.Replace(c.Disks()[0])
		require.NoError(t, err)
		require.NoError(t, c.Start(ctx))
		stop := startLoad(c.Process(), l, w)
		require.NoError(t, c.Process().WaitReplicated(ctx))
		stop()
		before := c.Process().Map()
		require.NoError(t, c.Kill())
		loseLogs(t, c)

		away := c.Disks()[1]
		require.NoError(t, c.PullOut(away))
		c.backup = backup
		require.NoError(t, c.Boot())
		require.Equal(t, []chain.StoreID{away.ID}, awaited(t, c))
		require.NoError(t, errors.Join(c.Kill(), c.PutBack(away), c.Start(ctx)))
		for id, cfg := range c.Process().Map().Chains {
			require.Equal(t, before.Chains[id].Serving, cfg.Serving)
			require.Equal(t, chain.Epoch{Recovery: 1, N: before.Chains[id].Epoch.N + 1}, cfg.Epoch)
		}
		require.NoError(t, c.Process().WaitWriting(ctx))
		require.NoError(t, errors.Join(c.Kill(), c.Start(ctx)))
		require.Equal(t, master.MaxVoters, c.Process().Masters.Status().VotersWanted)
		finish(t, c, l, w)
	})
}
