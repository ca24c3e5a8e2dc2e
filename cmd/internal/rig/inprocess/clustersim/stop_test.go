package clustersim

import (
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"

	"github.com/stretchr/testify/require"
)

// Each of three hosts has a member of every chain. A host returns as the tail, so every stop hits tails, and some hit the leader. The
// times are those of the bubble: a wait for a lease, an election or the hold after a flap would exceed them.
func TestPlannedRestartsWaitForNoTimeout(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		f.form(3)
		gateway := f.add(chain.RoleGateway, 1).Process()
		stopLoad := f.load(gateway)
		victim := f.Machines[2]
		for round := range 4 {
			if leader := f.MachineOf(f.settle().Leader); round == 2 {
				victim = leader
			}
			began := time.Now()
			require.NoError(t, victim.Stop())
			require.NoError(t, gateway.WaitServing(f.within(time.Minute)))
			f.timeToServe(gateway)
			require.Less(t, time.Since(began), 300*time.Millisecond, "pause in round %d", round)
			require.NoError(t, victim.Boot())
			f.settle()
			require.Less(t, time.Since(began), 4*time.Second, "time below the factor in round %d", round)
		}
		stopLoad()
		f.check(gateway)
	})
}

// The first host runs all voters, so nobody else can take its replicas out of their chains.
func TestChainsOutliveThePlannedStopOfTheOnlyMasters(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		first, gateway := f.formWithOneMaster()
		require.NoError(t, first.Stop())
		f.timeToServe(gateway)
		require.NoError(t, first.Boot())
		f.check(gateway)
	})
}

// Regression: the only masters stopped as soon as they had the last map themselves. A node that lacked it kept sending to them.
func TestTheOnlyMastersDeliverTheirLastMap(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		first, gateway := f.formWithOneMaster()
		f.Net.Reset(first.host.self.Address, f.Machines[3].host.self.Address) // the gateway pauses before it asks for the next map
		require.NoError(t, first.Stop())
		time.Sleep(time.Second) // the nodes save the map before they use it
		for _, m := range f.without(first) {
			for _, c := range m.Process().Map().Chains {
				require.Len(t, c.Serving, 2, "chain %d on %s", c.Chain, m.Node().Host)
			}
		}
		f.timeToServe(gateway)
	})
}

// formWithOneMaster starts a host with all roles, two that only have a store, and a gateway.
func (f *fleetTest) formWithOneMaster() (first *Cluster, gateway *Process) {
	f.t.Helper()
	first = f.add(chain.AllRoles, 1)
	f.add(chain.RoleStore, 1)
	f.add(chain.RoleStore, 1)
	gateway = f.add(chain.RoleGateway, 1).Process()
	require.NoError(f.t, gateway.Operator.SetFactor(f.within(time.Minute), 3))
	f.prepare(gateway)
	return first, gateway
}
