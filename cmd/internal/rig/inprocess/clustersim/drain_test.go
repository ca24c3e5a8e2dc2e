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
	"catena/master/state"

	"github.com/stretchr/testify/require"
)

// removeNode orders the removal of a machine through another process, and waits until it is complete.
func (f *fleetTest) removeNode(via *Process, c *Cluster) {
	f.t.Helper()
	f.awaitRemoval(via, c, removalOf(c, false))
}

// shrinkBy is like removeNode, but accepts that fewer hosts than the factor remain.
func (f *fleetTest) shrinkBy(via *Process, c *Cluster) {
	f.t.Helper()
	f.awaitRemoval(via, c, removalOf(c, true))
}

func removalOf(c *Cluster, acceptHostRisk bool) state.Proposal {
	return state.Proposal{Intent: &state.SetIntent{Node: c.Node().ID, Intent: chain.IntentRemove}, AcceptHostRisk: acceptHostRisk}
}

func (f *fleetTest) awaitRemoval(via *Process, c *Cluster, removal state.Proposal) {
	f.t.Helper()
	_, err := via.Operator.Propose(f.within(time.Minute), removal, false)
	require.NoError(f.t, err)
	require.NoError(f.t, waitUntil(f.within(2*time.Minute), "the node is removed", func() error {
		if !slices.Contains(via.Map().RemovedNodes, c.Node().ID) {
			s, _ := via.Operator.Status(f.within(time.Minute))
			return fmt.Errorf("voters %+v; next: %s%v%v", s.Voters, s.Plan, s.Notes, s.Forecast.Notes)
		}
		return nil
	}))
}

// awaitStores waits until the masters know that all stores work. Until then, a new host does not count for a removal.
func (f *fleetTest) awaitStores() {
	f.t.Helper()
	_, err := f.WaitStatus(f.within(time.Minute), "all stores work", func(s *master.Status) error {
		if i := slices.IndexFunc(s.Stores, func(s master.StoreStatus) bool { return !s.Alive }); i >= 0 {
			return fmt.Errorf("store %s is not up", s.Stores[i].ID)
		}
		return nil
	})
	require.NoError(f.t, err)
}

// The first host has the leader, and at first all voters and replicas.
func TestTheFirstHostIsRemovedUnderLoad(t *testing.T) {
	inFleet(t, Config{}, func(f *fleetTest) {
		first := f.add(chain.AllRoles, 3)
		f.prepare(first.Process())
		for range 3 {
			f.add(chain.AllRoles, 1)
		}
		f.awaitStores()
		last := f.Machines[3].Process()
		stop := f.load(last)
		f.removeNode(last, first)
		require.NoError(f.t, first.Kill())
		require.ElementsMatch(f.t, []string{"host2", "host3", "host4"}, f.voterHosts(3))
		stop()
		f.check(last)
	})
}

// Without the order, the masters would wait ten minutes for the host.
func TestALostHostIsRemovedAtOnce(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		f.form(4)
		f.voterHosts(3)
		last := f.Machines[3].Process()
		require.True(f.t, f.l.write(f.within(time.Minute), last))
		require.NoError(f.t, f.Machines[1].Kill())
		time.Sleep(10 * time.Second)
		f.removeNode(last, f.Machines[1])
		require.ElementsMatch(f.t, []string{"host1", "host3", "host4"}, f.voterHosts(3))
		f.check(last)
	})
}

// Regression: a drain that could move no replica moved the voter to a host that already had one. The loss of that host then
// stopped all chains.
func TestADrainKeepsTheThirdVoterHostUntilItEnds(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		first := f.add(chain.AllRoles, 3)
		p := first.Process()
		f.prepare(p)
		drained := f.add(chain.AllRoles, 1)
		f.add(chain.AllRoles, 1)
		f.voterHosts(3)
		time.Sleep(2 * time.Minute)
		f.settle()
		id, store := drained.Node().ID, drained.disks[0].ID
		hasReplicas := func() bool {
			for _, c := range p.Map().Chains {
				if slices.ContainsFunc(c.Serving, func(r chain.ReplicaID) bool { return r.Store == store }) {
					return true
				}
			}
			return false
		}
		leaveRoom := func(bytes int64) {
			for _, d := range first.disks {
				d.Fill(bytes)
			}
			time.Sleep(time.Minute)
		}
		leaveRoom(2 << 20)
		forecast, err := p.Operator.Propose(f.within(time.Minute), state.Proposal{Intent: &state.SetIntent{Node: id, Intent: chain.IntentDrain}}, false)
		require.NoError(f.t, err)
		require.Contains(f.t, fmt.Sprint(forecast), "one host will have most copies")
		time.Sleep(time.Minute)
		require.True(f.t, hasReplicas(), "the drain is blocked")
		require.True(f.t, p.Map().Node(id).Voter)
		leaveRoom(-1)
		require.Eventually(f.t, func() bool { return !p.Map().Node(id).Voter }, 2*time.Minute, 10*time.Millisecond)
		require.False(f.t, hasReplicas())
	})
}

// Regression: the forecast counted the directories of the second host, which get no voter.
func TestTwoHostsAreWarnedOfLosingTheThirdVoter(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		first := f.add(chain.AllRoles, 3)
		f.prepare(first.Process())
		f.add(chain.AllRoles, 3)
		f.settle()
		removal := &state.SetIntent{Stores: []chain.StoreID{first.disks[2].ID}, Intent: chain.IntentRemove}
		forecast, err := first.Process().Operator.Propose(f.within(time.Minute), state.Proposal{Intent: removal}, true)
		require.NoError(f.t, err)
		require.Contains(f.t, fmt.Sprint(forecast), "only 2 of 3 copies")
	})
}

// Regression: with voters on two hosts, only the leader's directories could get one, so a removal never ended.
func TestAVoterMovesWithinTheHostThatDoesNotLead(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		p := f.add(chain.AllRoles, 1).Process()
		f.prepare(p)
		second, third := f.add(chain.AllRoles, 3), f.add(chain.AllRoles, 1)
		f.voterHosts(3)
		f.shrinkBy(p, third)
		require.NoError(f.t, third.Kill())
		f.settle()
		id := second.disks[0].ID
		_, err := p.Operator.Propose(f.within(time.Minute), state.Proposal{Intent: &state.SetIntent{Stores: []chain.StoreID{id}, Intent: chain.IntentRemove}}, false)
		require.NoError(f.t, err)
		require.Eventually(f.t, func() bool {
			return slices.ContainsFunc(p.Map().Stores, func(s chain.Store) bool { return s.ID == id && s.Removed })
		}, 2*time.Minute, time.Second)
		require.Equal(f.t, 3, f.settle().VotersReady)
	})
}

// With two hosts, the first one has all voters.
func TestAClusterMovesToItsSecondHost(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		first := f.add(chain.AllRoles, 3)
		f.prepare(first.Process())
		second := f.add(chain.AllRoles, 3).Process()
		require.True(f.t, f.l.write(f.within(time.Minute), second))
		f.settle()
		f.shrinkBy(second, first)
		require.NoError(f.t, first.Kill())
		require.Equal(f.t, 3, f.settle().VotersReady)
		f.check(second)
	})
}

// The first host was removed, and deleted the CA key, before another one had fetched it.
func TestTheOnlyHostWithTheCAKeyIsKept(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		first := f.add(chain.AllRoles, 3)
		f.prepare(first.Process())
		second := f.add(chain.AllRoles, 3)
		second.host.lacksCAKey.Store(true)
		p := second.Process()
		f.settle()
		_, err := p.Operator.Propose(f.within(time.Minute), removalOf(first, true), false)
		require.NoError(f.t, err)
		time.Sleep(time.Minute)
		require.False(f.t, p.Map().Node(first.Node().ID) == nil || p.Map().Node(first.Node().ID).Voter, "it is drained, but not removed")
		s, err := p.Operator.Status(f.within(time.Minute))
		require.NoError(f.t, err)
		require.Contains(f.t, fmt.Sprint(s.Notes), "removals wait until the leader of the masters has fetched the CA key")
		second.host.lacksCAKey.Store(false)
		f.shrinkBy(p, first)
	})
}

func TestASingleProcessGivesUpTheStoreOfItsLeader(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		p := f.add(chain.AllRoles, 4).Process()
		f.prepare(p)
		require.True(f.t, f.l.write(f.within(time.Minute), p))
		leader := f.settle().Leader
		_, err := p.Operator.Propose(f.within(time.Minute), state.Proposal{Intent: &state.SetIntent{Stores: []chain.StoreID{leader}, Intent: chain.IntentRemove}}, false)
		require.NoError(f.t, err)
		s, err := f.WaitStatus(f.within(time.Minute), "the store is removed", func(s *master.Status) error {
			if !slices.ContainsFunc(s.Stores, func(s master.StoreStatus) bool { return s.Removed }) {
				return errors.New(s.Plan)
			}
			return nil
		})
		require.NoError(f.t, err)
		require.Equal(f.t, 3, s.VotersReady)
		p.withRecord(func() { require.NotContains(f.t, p.c.voters, leader, "the next start must not count on it") })
		f.check(p)
	})
}

func TestAddedDataChainsGetChunks(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		p := f.add(chain.AllRoles, 4).Process()
		f.prepare(p)
		before := f.settle().DataChains
		f.add(chain.AllRoles, 4)
		require.Equal(f.t, 2*before, f.settle().DataChains)
		require.Empty(f.t, p.Map().Pending)
		for range 400 { // the first chunks all go to local heads
			require.True(f.t, f.l.write(f.within(time.Minute), p))
		}
		extents, err := p.extentsOf(f.within(time.Minute), f.l.Bucket())
		require.NoError(f.t, err)
		used := map[chain.ChainID]bool{}
		for _, e := range extents {
			used[e.Chain] = true
		}
		require.Greater(f.t, len(used), before)
		f.check(p)
	})
}

// Regression: each step of each small tablet had its own map, and their burst delayed the clients.
func TestMovesShareTheirMaps(t *testing.T) {
	longtest.Skip(t)
	inFleetOf(t, Config{Tablets: 12}, func(f *fleetTest) {
		f.form(3)
		drained, p := f.add(chain.RoleStore, 1), f.Machines[0].Process()
		f.settle()
		time.Sleep(5 * time.Second)
		f.Net.SetDelay(time.Millisecond)
		before := p.Map().Version
		f.removeNode(p, drained)
		require.LessOrEqual(f.t, int(p.Map().Version-before), 13)
	})
}
