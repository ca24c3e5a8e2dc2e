package clustersim

import (
	"slices"
	"strings"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/master"
	"catena/master/state"
	"catena/objectd/vfs"

	"github.com/stretchr/testify/require"
)

// timeToElect returns how long it takes until a machine other than the victim leads the masters.
func (f *fleetTest) timeToElect(victim *Cluster) time.Duration {
	began := time.Now()
	for !slices.ContainsFunc(f.without(victim), func(c *Cluster) bool { return c.Process().Masters.Leads() }) {
		require.Less(f.t, time.Since(began), time.Minute)
		time.Sleep(time.Millisecond)
	}
	return time.Since(began)
}

// The followers waited for Raft's timeout of 750 ms or more, although they knew that the leader had ended.
func TestAKilledLeaderIsSucceededAtOnce(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		f.form(3)
		for range 3 {
			f.voterHosts(3)
			victim := f.MachineOf(f.settle().Leader)
			require.NoError(f.t, victim.Kill())
			require.Less(f.t, f.timeToElect(victim), 100*time.Millisecond)
			require.NoError(f.t, victim.Boot())
		}
	})
}

// Only the voter's files fail, because the report of a failed store would cause a heartbeat too.
func TestALeaderWhoseDiskFailsIsSucceededAtOnce(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		f.form(3)
		f.voterHosts(3)
		victim := f.MachineOf(f.settle().Leader)
		victim.Disks()[0].FailOps(vfs.OpWrite, func(op vfs.Op) bool { return strings.Contains(op.Name, "raft") }, 0, true)
		require.Error(f.t, victim.Process().Masters.SetFactor(f.within(time.Millisecond), 2))
		require.False(f.t, victim.Process().Masters.Leads())
		require.Less(f.t, f.timeToElect(victim), 20*time.Millisecond)
	})
}

// The follower that goes first may lack an entry, and then loses the election. Each follower lags once.
func TestTheFollowerWithTheLongerLogSucceedsAKilledLeader(t *testing.T) {
	longtest.Skip(t)
	for lagging := range 2 {
		inFleet(t, Config{}, func(f *fleetTest) {
			f.form(3)
			f.voterHosts(3)
			victim := f.MachineOf(f.settle().Leader)
			thaw := f.without(victim)[lagging].Disks()[0].Freeze()
			for _, factor := range []uint8{2, 3} { // the frozen follower holds the first entry, and never gets the second
				require.NoError(f.t, victim.Process().Operator.SetFactor(f.within(time.Minute), factor))
			}
			require.NoError(f.t, victim.Kill())
			thaw()
			require.Less(f.t, f.timeToElect(victim), 400*time.Millisecond)
		})
	}
}

func TestTheEndOfAFollowerStartsNoElection(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		f.form(4)
		f.voterHosts(3)
		leader := f.MachineOf(f.settle().Leader)
		for _, c := range f.without(leader) {
			require.NoError(f.t, c.Kill())
			for range 100 {
				time.Sleep(10 * time.Millisecond)
				require.True(f.t, leader.Process().Masters.Leads())
			}
			require.NoError(f.t, c.Boot())
			f.voterHosts(3)
		}
	})
}

// leaderAmong waits until one of some machines leads the masters.
func leaderAmong(machines []*Cluster) *Cluster {
	for {
		if i := slices.IndexFunc(machines, func(c *Cluster) bool { return c.Process().Masters.Leads() }); i >= 0 {
			return machines[i]
		}
		time.Sleep(time.Millisecond)
	}
}

// A deposed leader retried a removal when it led again, although another host had been removed meanwhile.
func TestARemovalIsCheckedAgainInALaterTerm(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		masters := []*Cluster{f.add(chain.AllRoles, 2), f.add(chain.AllRoles, 2), f.add(chain.AllRoles, 2)}
		require.NoError(f.t, masters[0].Process().Operator.SetFactor(f.within(time.Minute), 3))
		f.voterHosts(3)
		storage := f.add(chain.RoleStore, 2)
		first := f.MachineOf(f.settle().Leader)
		others := slices.DeleteFunc(slices.Clone(masters), func(c *Cluster) bool { return c == first })
		_, err := first.Process().Operator.Propose(f.within(time.Second), state.Proposal{Pause: new(true)}, false)
		require.NoError(f.t, err)
		f.Isolate(first)
		done := make(chan error, 1)
		go func() {
			_, err := first.Process().Masters.Execute(f.within(time.Minute), master.Order{Apply: new(removalOf(storage, false))})
			done <- err
		}()
		second := leaderAmong(others)
		f.Net.Heal()
		time.Sleep(2 * time.Second)
		_, err = second.Process().Masters.Execute(f.within(5*time.Second), master.Order{Apply: new(removalOf(second, false))})
		require.NoError(f.t, err)
		for leader := second; leader != first; leader = leaderAmong(masters) {
			require.NoError(f.t, leader.Kill())
			time.Sleep(300 * time.Millisecond)
			require.NoError(f.t, leader.Boot())
			time.Sleep(time.Second)
		}
		require.ErrorContains(f.t, <-done, "working host")
	})
}

// Regression: a revert undid the change before a drain, because the drain had not yet committed.
func TestARevertWaitsForTheChangeBeforeIt(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		f.form(4)
		f.voterHosts(3)
		leader := f.MachineOf(f.settle().Leader).Process()
		apply := func(within time.Duration, p state.Proposal) error {
			_, err := leader.Masters.Execute(f.within(within), master.Order{Apply: &p})
			return err
		}
		require.NoError(f.t, apply(time.Minute, state.Proposal{Pause: new(true)}))
		const delay = 20 * time.Millisecond
		f.Net.SetDelay(delay)
		drain := &state.SetIntent{Stores: []chain.StoreID{f.Machines[3].disks[0].ID}, Intent: chain.IntentDrain}
		// The barrier takes one round trip, and the drain another.
		require.ErrorContains(f.t, apply(3*delay, state.Proposal{Intent: drain}), "the outcome is unknown")
		require.NoError(f.t, apply(time.Minute, state.Proposal{Revert: true}))
		for _, s := range f.settle().Stores {
			require.Zero(f.t, s.Intent, s.ID)
		}
	})
}
