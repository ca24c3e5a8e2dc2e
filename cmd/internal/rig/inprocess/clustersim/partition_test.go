package clustersim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/master"
)

// pairTest is a fleet whose chains all have their two members on the hosts of pair.
type pairTest struct {
	*fleetTest
	masters, gateway *Process
	pair             []*Cluster
	// third is down at first.
	third *Cluster
}

func withPair(t *testing.T, factor uint8, test func(*pairTest)) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	inFleet(t, Config{}, func(fleet *fleetTest) {
		f := &pairTest{fleetTest: fleet, masters: fleet.add(chain.RoleMaster, 1).Process()}
		f.pair, f.third = []*Cluster{f.add(chain.RoleStore, 1), f.add(chain.RoleStore, 1)}, f.add(chain.RoleStore, 1)
		f.gateway = f.add(chain.RoleGateway, 1).Process()
		f.prepare(f.gateway)
		require.NoError(f.t, f.third.Kill())
		time.Sleep(10 * time.Second)
		if factor != 3 {
			require.NoError(f.t, f.gateway.Operator.SetFactor(f.within(time.Minute), factor))
		}
		f.write()
		test(f)
	})
}

func (f *pairTest) write() {
	stop := f.load(f.gateway)
	time.Sleep(2 * time.Second)
	stop()
}

func (f *pairTest) separate(a *Cluster, others ...*Cluster) {
	f.Cut([]*Cluster{a}, others)
	f.Cut(others, []*Cluster{a})
}

// awaitRecovery waits until all chains work although the network has not healed, and checks all objects.
func (f *pairTest) awaitRecovery() {
	began := time.Now()
	_, err := f.WaitStatus(f.within(2*time.Minute), "the third host serves", func(*master.Status) error {
		for id, c := range f.masters.Map().Chains {
			if !slices.ContainsFunc(c.Settled, func(r chain.ReplicaID) bool { return f.MachineOf(r.Store) == f.third }) {
				return fmt.Errorf("chain %d has %v", id, c.Serving)
			}
		}
		return nil
	})
	require.NoError(f.t, err)
	f.t.Logf("recovered after %s", time.Since(began))
	time.Sleep(10 * time.Second) // a chain of three may still have to evict one
	require.Zero(f.t, f.masters.Masters.Status().Unwritable)
	require.Less(f.t, f.timeToServe(f.gateway), failoverWithin)
	f.write()
	require.NoError(f.t, f.l.Check(f.within(time.Minute), f.gateway))
}

func (f *pairTest) healAndCheck() {
	f.Net.Heal()
	_, err := f.WaitSettled(f.within(7 * time.Minute)) // a ban lasts up to 320 s
	require.NoError(f.t, err)
	f.check(f.gateway)
}

func TestTwoMembersRecoverThroughAThirdStore(t *testing.T) {
	cutOff := func(i int) func(*pairTest) {
		return func(f *pairTest) { f.separate(f.pair[i], f.pair[1-i], f.third) }
	}
	for name, tc := range map[string]struct {
		factor uint8
		cut    func(*pairTest)
	}{
		"it reaches the first":  {3, cutOff(1)},
		"it reaches the second": {3, cutOff(0)},
		"it reaches both":       {3, func(f *pairTest) { f.separate(f.pair[0], f.pair[1]) }},
		"one direction":         {3, func(f *pairTest) { f.Cut(f.pair[:1], []*Cluster{f.pair[1], f.third}) }},
		"factor 2":              {2, cutOff(0)},
	} {
		t.Run(name, func(t *testing.T) {
			withPair(t, tc.factor, func(f *pairTest) {
				stop := f.load(f.gateway) // the heads get pending entries
				tc.cut(f)
				time.Sleep(5 * time.Second)
				stop()
				require.NoError(f.t, f.third.Boot())
				f.awaitRecovery()
				f.healAndCheck()
			})
		})
	}
}

// Neither member has held a lease, so the masters compare their logs.
func TestTwoMembersRecoverAfterBothHaveRestarted(t *testing.T) {
	withPair(t, 3, func(f *pairTest) {
		for _, c := range f.pair {
			require.NoError(f.t, c.Kill())
		}
		f.separate(f.pair[0], f.pair[1], f.third)
		for _, c := range f.pair {
			require.NoError(f.t, c.Boot())
		}
		time.Sleep(time.Second) // with a spare store, the masters would evict the member that is back last
		require.NoError(f.t, f.third.Boot())
		f.awaitRecovery()
		f.healAndCheck()
	})
}

// restoreFirst takes the disk of the first member back to before some writes, and separates the pair.
func (f *pairTest) restoreFirst() {
	c := f.pair[0]
	image := c.Image(c.Disks()[0])
	f.write()
	require.NoError(f.t, c.Kill())
	f.separate(c, f.pair[1])
	time.Sleep(2 * time.Second)
	require.NoError(f.t, c.RollBack(c.Disks()[0], image))
	require.NoError(f.t, c.Boot())
	require.NoError(f.t, f.third.Boot())
}

func TestTwoMembersLoseNothingIfOneWasRestored(t *testing.T) {
	t.Run("the third reaches the intact one", func(t *testing.T) {
		withPair(t, 3, func(f *pairTest) {
			f.separate(f.third, f.pair[0])
			f.restoreFirst()
			f.awaitRecovery()
			f.healAndCheck()
		})
	})
	t.Run("the third reaches the restored one", func(t *testing.T) {
		withPair(t, 3, func(f *pairTest) {
			f.separate(f.third, f.pair[1])
			f.restoreFirst()
			time.Sleep(4 * time.Minute)
			f.healAndCheck()
		})
	})
	t.Run("a fourth takes the place of the intact one", func(t *testing.T) {
		withPair(t, 3, func(f *pairTest) {
			f.separate(f.third, f.pair[1])
			f.restoreFirst()
			f.separate(f.add(chain.RoleStore, 1), f.pair[1])
			time.Sleep(12 * time.Minute)
			f.Net.Heal()
			time.Sleep(time.Minute) // the data chains look complete, so no status shows when the audit is done
			f.healAndCheck()
		})
	})
}

// Regression: these chains counted as writable.
func TestTwoMembersThatNoStoreReachesWaitForTheNetwork(t *testing.T) {
	withPair(t, 3, func(f *pairTest) {
		f.separate(f.pair[0], f.pair[1])
		f.separate(f.third, f.pair...)
		require.NoError(f.t, f.third.Boot())
		time.Sleep(2 * time.Minute)
		st, err := f.WaitStatus(f.within(time.Minute), "all chains are unwritable", func(s *master.Status) error {
			if s.Unwritable < s.Chains {
				return fmt.Errorf("%d are", s.Unwritable)
			}
			return nil
		})
		require.NoError(f.t, err)
		for _, c := range st.Below {
			require.Len(f.t, c.Config.Serving, 2, "chain %d", c.Config.Chain)
			require.True(f.t, c.Partitioned, "chain %d", c.Config.Chain)
		}
		f.healAndCheck()
	})
}
