package clustersim

import (
	"bytes"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/master/state"

	"github.com/stretchr/testify/require"
)

// voterAdditions is a log destination that counts the voters that a leader has added.
type voterAdditions struct{ atomic.Int64 }

func (c *voterAdditions) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("added a voter")) {
		c.Add(1)
	}
	return len(line), nil
}

// addUndialable adds a master that can dial the others, but accepts no connection until its next start.
func (f *fleetTest) addUndialable() *Cluster {
	c := f.add(chain.RoleMaster, 1)
	f.Net.Listen(c.Node().Address)
	for _, o := range f.without(c) {
		f.Net.Reset(c.Node().Address, o.Node().Address)
	}
	return c
}

// The undialable host is the first spare. It kept the masters at two votes.
func TestUndialableVoterMakesWayForAnotherSpare(t *testing.T) {
	longtest.Skip(t)
	limits := state.DefaultLimits()
	limits.ReplaceAfter, limits.Patience = 5*chain.Second, 10*chain.Second
	inFleet(t, Config{Limits: &limits}, func(f *fleetTest) {
		f.form(3)
		f.addUndialable()
		spare := f.add(chain.RoleMaster, 1)
		require.NoError(f.t, f.without(f.MachineOf(f.settle().Leader))[0].Kill())
		time.Sleep(13 * time.Second)
		require.False(f.t, spare.Process().Masters.HasVoter(), "the first spare was given up too early")
		require.Contains(f.t, f.voterHosts(3), spare.Node().Host)
	})
}

// The first host keeps two voters and has a spare disk, but only the undialable host would spread them further.
func TestUndialableVoterIsRetriedOncePerPatience(t *testing.T) {
	longtest.Skip(t)
	limits := state.DefaultLimits()
	limits.Patience = 10 * chain.Second
	inFleet(t, Config{Limits: &limits}, func(f *fleetTest) {
		var added voterAdditions
		f.cfg.Logger = slog.New(slog.NewTextHandler(&added, nil))
		f.prepare(f.add(chain.AllRoles, 3).Process())
		undialable := f.addUndialable()
		f.add(chain.RoleMaster, 1)
		time.Sleep(15 * time.Second)
		added.Store(0)
		time.Sleep(30 * time.Second)
		require.InDelta(f.t, 3, added.Load(), 1)
		require.NoError(f.t, undialable.Kill())
		require.NoError(f.t, undialable.Boot())
		f.voterHosts(3)
	})
}

// Regression: behind a firewall, the leader got no heartbeats but kept its quorum. It removed the healthy hosts from all chains.
func TestAnUndialableLeaderGivesWay(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		f.form(3)
		leader := f.MachineOf(f.settle().Leader)
		others := f.without(leader)
		f.Net.Firewall(leader.Node().Address)
		time.Sleep(20 * time.Second)
		p := others[0].Process()
		st, err := p.Operator.Status(f.within(time.Second))
		require.NoError(f.t, err)
		require.Contains(f.t, others, f.MachineOf(st.Leader))
		require.Equal(f.t, 2, st.VotersReady, "the leader's entries do not reach the third")
		require.Zero(f.t, st.Unwritable)
		require.Less(f.t, f.timeToServe(p), time.Second)

		f.Net.Heal()
		f.settle()
		f.check(p)
	})
}

// Regression: after the restart of another host, the leader behind a firewall remained leader. Chains that were left with it and one
// other member stalled until the network healed.
func TestAnUndialableLeaderGivesWayAfterARestart(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	for name, stop := range map[string]func(*Cluster) error{"stop": (*Cluster).Stop, "kill": (*Cluster).Kill} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, Config{}, func(f *fleetTest) {
				f.form(3)
				leader := f.MachineOf(f.settle().Leader)
				others := f.without(leader)
				require.NoError(f.t, stop(others[0]))
				f.Net.Firewall(leader.Node().Address)
				require.NoError(f.t, others[0].Boot())
				time.Sleep(2 * time.Minute)
				require.False(f.t, leader.Process().Masters.Leads())
				p := others[1].Process()
				st, err := p.Operator.Status(f.within(time.Second))
				require.NoError(f.t, err)
				require.Len(f.t, st.Below, st.Chains, "no chain can have all three hosts")
				require.Zero(f.t, st.Unwritable)
				require.Less(f.t, f.timeToServe(p), failoverWithin)
				f.Net.Heal()
				f.check(p)
			})
		})
	}
}

// Regression: with the first heartbeat of a voter, the leader removed the hosts that had not redialed yet.
func TestALeaderThatIsHeardAgainWaitsForAllNodes(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		_, _, gateway := f.formWithSeparateMasters()
		require.NoError(f.t, gateway.Operator.SetFactor(f.within(time.Minute), 3))
		leader := f.MachineOf(f.settle().Leader)
		before := leader.Process().Masters.Status().Version
		f.Net.Firewall(leader.Node().Address)
		time.Sleep(3 * time.Second)
		f.Net.Heal()
		time.Sleep(5 * time.Second)
		require.Equal(f.t, before, leader.Process().Masters.Status().Version)
	})
}
