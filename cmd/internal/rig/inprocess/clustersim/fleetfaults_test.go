package clustersim

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/master"
	"catena/master/state"

	"github.com/stretchr/testify/require"
)

func (f *fleetTest) without(c *Cluster) []*Cluster {
	return slices.DeleteFunc(slices.Clone(f.Machines), func(o *Cluster) bool { return o == c })
}

func (f *fleetTest) requireLeader() {
	f.t.Helper()
	_, err := f.WaitStatus(f.within(time.Minute), "there is a leader", func(*master.Status) error { return nil })
	require.NoError(f.t, err)
}

// A host's only disk fails, so the host cannot record a higher incarnation. It restarts with the disk repaired.
func TestOnlyStoreOfAHostReturnsAfterAnIOError(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		f.form(3)
		leader := f.MachineOf(f.settle().Leader)
		victim := f.without(leader)[0]
		victim.Disks()[0].FailAfter(0)
		stop := f.load(leader.Process())
		time.Sleep(3 * time.Second)
		stop()
		require.NoError(f.t, victim.Kill())
		victim.Disks()[0].incarnation = 1
		require.NoError(f.t, victim.Boot())
		f.check(victim.Process())
	})
}

// Each follower's disk hangs. Neither may conclude that the masters can do without it.
func TestPauseOfTheDisksOfMostHostsEndsByItself(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		f.form(3)
		leader := f.MachineOf(f.settle().Leader)
		followers := f.without(leader)
		thawOne, thawOther := followers[0].Disks()[0].Freeze(), followers[1].Disks()[0].Freeze()
		require.Error(f.t, leader.Process().Operator.SetFactor(f.within(time.Second), 2))
		time.Sleep(40 * time.Second)
		thawOne()
		thawOther()
		f.requireLeader()
		f.timeToServe(leader.Process())
	})
}

// Regression: a host with most disks of the cluster waited for them, as for storage that all hosts share. No chain accepted writes,
// although each had two members elsewhere.
func TestChainsContinueWithoutAHostWhoseManyDisksHang(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		large := f.add(chain.AllRoles, 3)
		f.add(chain.AllRoles, 1)
		other := f.add(chain.AllRoles, 1).Process()
		f.prepare(other)
		f.voterHosts(3)
		time.Sleep(time.Minute) // the copies spread over the hosts
		require.Zero(f.t, f.settle().SharingHost)
		for _, d := range large.Disks() {
			defer d.Freeze()()
		}
		stop := f.load(other)
		time.Sleep(30 * time.Second)
		stop()
		require.Less(f.t, f.timeToServe(other), time.Second)
	})
}

// Two of five voters are down when the only node that has asked for five restarts without that setting.
func TestAbsentVotersAreTheFirstSurplus(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{Voters: 5}, func(f *fleetTest) {
		first := f.add(chain.AllRoles, 1)
		f.cfg.Voters = 0
		f.form(4)
		f.voterHosts(5)
		for _, c := range []*Cluster{f.Machines[3], f.Machines[4], first} {
			require.NoError(f.t, c.Kill())
		}
		first.cfg.Voters = 0
		require.NoError(f.t, first.Boot())
		time.Sleep(10 * time.Second)
		require.ElementsMatch(f.t, []string{"host1", "host2", "host3"}, f.voterHosts(3))
	})
}

// While a voter moves, the leader appends the removal of the old one, reaches only that one, and dies. The other two
// still need its vote.
func TestVoterRunsUntilItsRemovalIsCommitted(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		f.form(3)
		leader := f.MachineOf(f.settle().Leader)
		old, twin := f.without(leader)[0], f.without(leader)[1]
		require.NoError(f.t, twin.Kill())
		twin.host.self.Host = old.Node().Host
		require.NoError(f.t, twin.Boot())
		time.Sleep(20 * time.Second)
		fourth, ctx := f.add(chain.RoleMaster, 1), f.within(time.Minute)
		for leader.Process().Masters.Status().VotersReady != 4 {
			require.NoError(f.t, ctx.Err())
			time.Sleep(5 * time.Millisecond)
		}
		time.Sleep(time.Millisecond)
		f.Cut([]*Cluster{leader}, []*Cluster{twin, fourth})
		time.Sleep(time.Second)
		require.NoError(f.t, leader.Kill())
		f.Net.Heal()
		f.requireLeader()
	})
}

func TestMastersSurviveTheLossOfTheSecondOfTwoHosts(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		f.prepare(f.add(chain.AllRoles, 1).Process())
		second := f.add(chain.AllRoles, 3)
		f.settle()
		require.NoError(f.t, second.Kill())
		time.Sleep(5 * time.Second)
		f.requireLeader()
	})
}

// mapWithMostJoiners returns the map with the most joiners among those that a process gets while run runs.
func mapWithMostJoiners(p *Process, run func()) (best *chain.Map) {
	maps := make(chan *chain.Map, 100)
	cancel := p.Subscribe(func(m *chain.Map) { maps <- m })
	run()
	cancel()
	for most := 0; len(maps) > 0; {
		m, n := <-maps, 0
		for _, c := range m.Chains {
			n += len(c.Syncing)
		}
		if n > most {
			best, most = m, n
		}
	}
	return best
}

// A store is emptied, and starts with a stored map in which its members are still joiners. The intact members are away
// for long enough to be replaced. The empty replicas must not be taken for complete ones.
func TestOutdatedMapCreatesNoEmptyMember(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		masters, victim := f.add(chain.RoleMaster, 1), f.add(chain.RoleStore, 1)
		intact := []*Cluster{f.add(chain.RoleStore, 1), f.add(chain.RoleStore, 1)}
		gateway := f.add(chain.RoleGateway, 1).Process()
		f.prepare(gateway)
		for range 20 {
			require.True(f.t, f.l.write(context.Background(), gateway))
		}
		require.NoError(f.t, victim.Kill())
		time.Sleep(3 * time.Second)
		outdated := mapWithMostJoiners(masters.Process(), func() {
			require.NoError(f.t, victim.Boot())
			f.settle()
		})
		for _, c := range f.Machines[:4] {
			require.NoError(f.t, c.Kill())
		}
		victim.host.saved.Store(outdated)
		d := victim.Disks()[0]
		require.NoError(f.t, d.mem.RemoveAll(d.Name+"/store"))
		f.Isolate(victim)
		require.NoError(f.t, victim.Boot())
		time.Sleep(time.Second)
		f.Net.Heal()
		require.NoError(f.t, masters.Boot())
		f.add(chain.RoleStore, 1)
		time.Sleep(time.Minute)
		for _, c := range intact {
			require.NoError(f.t, c.Boot())
		}
		f.check(gateway)
	})
}

// The first host still has the rows of the copies that moved away from it. They took the place of a host that restarted, so the
// restart of the first host stopped the chains.
func TestRollingRestartKeepsTheCopiesOnDifferentHosts(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		first := f.add(chain.AllRoles, 3)
		require.Zero(f.t, f.settle().SharingHost)
		f.add(chain.AllRoles, 2)
		last := f.add(chain.AllRoles, 1)
		f.prepare(first.Process())
		require.NoError(f.t, last.Stop())
		time.Sleep(4 * time.Second)
		require.NoError(f.t, last.Boot())
		s, err := f.WaitStatus(f.within(time.Minute), "all chains are complete", func(s *master.Status) error {
			if s.BelowFactor > 0 || s.VotersReady < 3 {
				return errors.New(s.Plan)
			}
			return nil
		})
		require.NoError(f.t, err)
		require.Zero(f.t, s.SharingHost)
		require.NoError(f.t, first.Stop())
		require.Less(f.t, f.timeToServe(last.Process()), 5*time.Second)
	})
}

func TestOnlyCopiesStayOnTheFirstHost(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		first := f.add(chain.AllRoles, 1)
		f.add(chain.AllRoles, 1)
		require.Zero(f.t, f.settle().Stores[1].Replicas)
		require.NotZero(f.t, first.Process().Masters.Status().Stores[0].Replicas)
	})
}

// A voter that was cut off again and again counted a flap of every other store each time. As the leader, it then kept
// joiners away from them for minutes.
func TestAVoterThatWasCutOffBlamesNoOtherStore(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		for _, role := range []chain.Roles{chain.RoleMaster, chain.RoleStore} {
			for range 3 {
				f.add(role, 1)
			}
		}
		f.settle()
		for range 6 {
			for _, c := range f.Machines[:3] {
				f.Isolate(c)
			}
			time.Sleep(4 * time.Second)
			f.Net.Heal()
			f.requireLeader()
			time.Sleep(2 * time.Second)
		}
		require.NoError(f.t, f.Machines[3].Kill())
		time.Sleep(time.Second)
		require.NoError(f.t, f.Machines[3].Boot())
		_, err := f.WaitSettled(f.within(30 * time.Second))
		require.NoError(f.t, err)
	})
}

// The whole network was down, and some hosts returned a few seconds before the others. The new leader had counted
// its own time alone as their absence, so it replaced their replicas and their voter at once.
func TestALeaderThatWasCutOffWaitsForTheOtherHosts(t *testing.T) {
	longtest.Skip(t)
	limits := state.DefaultLimits()
	limits.ReplaceAfter, limits.Rebalance = 20*chain.Second, false
	inFleet(t, Config{Limits: &limits}, func(f *fleetTest) {
		for range 5 {
			f.add(chain.AllRoles, 1)
		}
		require.NoError(f.t, f.Machines[0].Process().Operator.SetFactor(f.within(time.Minute), 3))
		time.Sleep(5 * time.Second)
		voters, before := f.voterHosts(3), f.Machines[0].Process().Map()
		for _, c := range f.Machines {
			f.Isolate(c)
		}
		time.Sleep(30 * time.Second)
		f.Net.Heal()
		f.Isolate(f.Machines[2])
		f.Isolate(f.Machines[4])
		f.requireLeader()
		time.Sleep(5 * time.Second)
		f.Net.Heal()
		time.Sleep(10 * time.Second)
		for id, c := range f.Machines[0].Process().Map().Chains {
			require.ElementsMatch(f.t, before.Chains[id].Serving, c.Serving, "chain %d was copied", id)
		}
		require.ElementsMatch(f.t, voters, f.voterHosts(3))
	})
}

// A host started without its store's folder, and the operator put the folder back. The masters run on another host, so
// they still had the reports that the replicas were lost, and their chains never got another member.
func TestAStoreWhoseFolderIsPutBackIsUsedAgain(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		masters, victim := f.add(chain.RoleMaster, 1).Process(), f.add(chain.RoleStore, 1)
		require.NoError(f.t, masters.Operator.SetFactor(f.within(time.Minute), 1))
		gateway := f.add(chain.RoleGateway, 1).Process()
		f.prepare(gateway)
		require.True(f.t, f.l.write(f.within(time.Minute), gateway))
		f.settle() // the members of a chain may begin empty until the masters record that it has started
		require.Len(f.t, masters.Map().Started, len(masters.Map().Chains))

		d := victim.Disks()[0]
		require.NoError(f.t, victim.Stop())
		require.NoError(f.t, d.mem.Rename(d.Name+"/store", d.Name+"/moved"))
		require.NoError(f.t, victim.Boot())
		time.Sleep(5 * time.Second)
		require.NotZero(f.t, masters.Masters.Status().Unwritable)

		require.NoError(f.t, victim.Stop())
		require.NoError(f.t, victim.Empty(d))
		require.NoError(f.t, d.mem.Rename(d.Name+"/moved", d.Name+"/store"))
		require.NoError(f.t, victim.Boot())
		f.add(chain.RoleStore, 1)
		require.NoError(f.t, masters.Operator.SetFactor(f.within(time.Minute), 2))
		f.check(gateway)
	})
}
