package state

import (
	"slices"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// lowered returns a cluster of three stores whose chains were shrunk from three members to two.
func lowered(t *testing.T) *sim {
	s := scene(t, 3, 3)
	s.work()
	s.setFactor(2)
	require.Len(t, s.former(), 4, "one of each chain")
	return s
}

func (s *sim) setFactor(n uint8) {
	s.apply(Command{Op: chain.OpID{9, n, byte(s.index)}, Factor: &SetFactor{Expect: s.st.Factor, Factor: n}})
	s.settleDown()
}

// former returns the former members of all chains.
func (s *sim) former() (out []Former) {
	for _, c := range s.st.Chains {
		out = append(out, c.Former...)
	}
	return out
}

func (s *sim) applyAll(cmds []Command) {
	for _, c := range cmds {
		s.apply(c)
	}
}

func (s *sim) pass(ms int64) { s.now = s.now.Add(ms * 1e6) }

// A replica that was removed by choice used to keep its rows forever.
func TestFormerMembersAreDiscardedAfterAWhile(t *testing.T) {
	s := lowered(t)
	require.Len(t, s.unneeded(), 4)
	s.applyAll(s.unneeded())
	s.pass(keepMs - 1)
	require.Empty(t, s.unneeded())
	require.Nil(t, s.st.Map().Discarded)
	s.pass(1)
	require.Len(t, s.unneeded(), 4)
	epoch := s.cfg(1).Epoch
	s.applyAll(s.unneeded())
	require.Equal(t, epoch, s.cfg(1).Epoch, "no configuration changes")
	require.Empty(t, s.unneeded())
	require.Len(t, s.st.Map().Discarded, 4)

	before := s.former()
	s.setFactor(3)
	require.Empty(t, s.former())
	require.Nil(t, s.st.Map().Discarded)
	for _, c := range s.st.Chains {
		require.NotContains(t, before, Former{Replica: c.Config.Tail(), Void: true, Discarded: true})
		require.EqualValues(t, 2, c.Config.Tail().Incarnation, "its rows are gone, so it joins as a new incarnation")
	}
}

// A lower factor, or another directory, makes room on a full disk at once.
func TestFormerMembersOnAFullStoreAreDiscardedAtOnce(t *testing.T) {
	s := lowered(t)
	s.applyAll(s.unneeded())
	require.Empty(t, s.unneeded())
	full := s.former()[0].Replica.Store
	health := s.obs[full]
	health.Full = true
	s.obs[full] = health
	cmds := s.unneeded()
	require.NotEmpty(t, cmds)
	for _, c := range cmds {
		require.Equal(t, full, c.Discard.Replica.Store)
	}
}

// A replica that joins again within its grace period still has its rows. When it leaves again, a
// new grace period starts.
func TestFormerMemberRejoinsWithItsRows(t *testing.T) {
	s := lowered(t)
	s.applyAll(s.unneeded())
	s.pass(keepMs)
	late := s.unneeded()
	s.setFactor(3)
	require.EqualValues(t, 1, s.cfg(1).Tail().Incarnation)
	for _, c := range late {
		require.Error(t, s.st.Apply(s.index+1, c).Err(), "the command is for an older epoch")
	}
	s.setFactor(2)
	for _, f := range s.former() {
		require.Zero(t, f.UnneededMs)
	}
}

// The join was planned before the replica was discarded, but is applied after that.
func TestDiscardedReplicaDoesNotJoin(t *testing.T) {
	s := lowered(t)
	s.applyAll(s.unneeded())
	s.pass(keepMs)
	c := s.st.Chains[0]
	join := Command{Op: chain.OpID{79}, Change: &ChangeChain{Chain: c.Config.Chain, Expect: c.Config.Epoch, Kind: ChangeJoin, Replicas: []chain.ReplicaID{c.Former[0].Replica}}}
	s.applyAll(s.unneeded())
	require.ErrorContains(t, s.st.Apply(s.index+1, join).Err(), "would have to be incarnation 2")
}

func TestFormerMembersAreKeptWhileTheirChainLacksAMember(t *testing.T) {
	s := lowered(t)
	s.applyAll(s.unneeded())
	s.pass(keepMs)
	cmds := s.unneeded()
	require.Len(t, cmds, 4)
	of := func(d *FormerMember) *Chain { return s.st.Chain(d.Chain) }

	// Observations count: a member's store is down, or the member has not installed the newest
	// epoch.
	victim := of(cmds[0].Discard).Config.Head().Store
	alive := s.obs[victim]
	s.obs[victim] = Health{Reason: "silent"}
	for _, c := range s.unneeded() {
		require.Negative(t, slices.IndexFunc(of(c.Discard).Config.Serving, func(r chain.ReplicaID) bool { return r.Store == victim }))
	}
	s.obs[victim] = alive
	by := s.confirm()
	by.Installed = func(chain.ChainID, chain.ReplicaID) chain.Epoch { return chain.Epoch{N: 1} }
	require.Empty(t, Unneeded(s.st, s.observed(nil), by, int64(s.now)/1e6, keepMs))

	// The state counts too, no matter who sends the command.
	s.apply(Command{Op: chain.OpID{77}, Factor: &SetFactor{Expect: 2, Factor: 3}})
	for _, c := range cmds {
		require.ErrorContains(t, s.st.Apply(s.index+1, c).Err(), "lacks a member")
	}
}

// A store that is absent may need its rows when it returns.
func TestFormerMembersOfAStoreThatIsAwayAreKept(t *testing.T) {
	s := lowered(t)
	s.applyAll(s.unneeded())
	s.pass(keepMs)
	away := s.former()[0].Replica.Store
	s.obs[away] = Health{Reason: "silent"}
	for _, c := range s.unneeded() {
		require.NotEqual(t, away, c.Discard.Replica.Store)
	}
}

// A voter of an older release would stop at the command. So the feature level is raised first,
// and only when there is something to discard.
func TestNothingIsDiscardedBelowTheFeatureLevel(t *testing.T) {
	s := scene(t, 3, 3)
	s.st.Feature = 0
	require.Empty(t, s.unneeded())
	s = lowered(t)
	cmds := s.unneeded()
	s.st.Feature = 0
	require.ErrorContains(t, s.st.Apply(s.index+1, cmds[0]).Err(), "feature level")
	require.Equal(t, "raise the feature level to 4\n", Describe(s.unneeded()))
	s.applyAll(s.unneeded())
	require.Len(t, s.unneeded(), 4)
}

// A chain cannot be forced to start from rows that are gone.
func TestDiscardedReplicaCannotBeForced(t *testing.T) {
	s := lowered(t)
	s.applyAll(s.unneeded())
	s.pass(keepMs)
	s.applyAll(s.unneeded())
	c := s.st.Chains[0]
	r := c.Former[0].Replica
	require.NotContains(t, c.knownReplicas(), r)
	cmd := Command{Op: chain.OpID{78}, Change: &ChangeChain{Chain: c.Config.Chain, Expect: c.Config.Epoch, Kind: ChangeForce, Replicas: []chain.ReplicaID{r}, Reason: "test"}}
	require.ErrorContains(t, s.st.Apply(s.index+1, cmd).Err(), "knows no replica")
}

func TestAMovedReplicaIsDiscardedInOneBatch(t *testing.T) {
	s := lowered(t)
	s.st.Chain(1).Former[0].Moved = true
	s.applyAll(s.unneeded())
	require.Len(t, s.st.Map().Discarded, 1)
}
