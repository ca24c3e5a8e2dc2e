package state

import (
	"os"
	"slices"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

const lossTimeMs = 1_800_000_000_000

// unplug makes stores absent, and plans the consequences.
func (s *sim) unplug(ids ...chain.StoreID) {
	for _, id := range ids {
		s.set(int(id[0]), Health{Reason: "unplugged"})
	}
	s.round(nil, 100)
}

// giveUp gives up all lost chains, and returns them. The sim forgets their writes.
func (s *sim) giveUp() []LostChain {
	lost := LostChains(s.st, s.observed(nil))
	cmds, err := GiveUpLost(s.st, s.observed(nil), lossTimeMs, "the disks burned")
	require.NoError(s.t, err)
	s.applyAll(cmds)
	for _, l := range lost {
		for _, id := range append(s.cfg(l.Chain).Siblings(), l.Chain) {
			s.acked[id] = 0
		}
	}
	return lost
}

// withoutSystemTablet returns a sim in which all members of chain 1 are absent, and these members.
func withoutSystemTablet(t *testing.T) (*sim, []chain.ReplicaID) {
	s := scene(t, 8, 3)
	s.st.Feature = chain.FeatureRecovery
	members := slices.Clone(s.cfg(1).Serving)
	s.unplug(storesWith(members)...)
	return s, members
}

func TestALostChainStartsEmpty(t *testing.T) {
	s, old := withoutSystemTablet(t)
	before := s.st.Tablets[0]
	lost := s.giveUp()
	require.True(t, lost[0].IsSystem())
	require.Equal(t, storesWith(old), lost[0].Stores)

	m := s.st.Map()
	require.True(t, m.Pending[1], "its member may begin empty")
	require.Len(t, s.cfg(1).Serving, 1)
	require.Greater(t, m.Tablets[0].Generation, before.Generation+1, "the lost log may have begun a split")
	require.Greater(t, m.Losses.Of(1).Rev, uint64(1<<50))
	require.Empty(t, LostChains(s.st, s.observed(nil)))

	s.applyAll(Started(s.st, s.confirm()))
	s.settleDown()
	require.False(t, s.st.Chain(1).Pending)
	require.Empty(t, s.st.BelowFactor(s.confirm()))
}

func TestOnlyChainsWithoutAUsableReplicaAreLost(t *testing.T) {
	isLost := func(s *sim) bool {
		return slices.ContainsFunc(LostChains(s.st, s.observed(nil)), func(l LostChain) bool { return l.Chain == 1 })
	}
	s, older, _ := moved(t)
	require.True(t, isLost(s))
	s.bringBack(older)
	require.False(t, isLost(s), "a forced start keeps more")

	s = scene(t, 8, 3)
	clear(s.obs)
	require.False(t, isLost(s), "a new leader has not heard from any store yet")
}

func TestGivingUpIsRefused(t *testing.T) {
	for want, spoil := range map[string]func(*sim, *GiveUp){
		"catena upgrade": func(s *sim, _ *GiveUp) { s.st.Feature = chain.FeatureRecovery - 1 },
		"is at epoch":    func(_ *sim, c *GiveUp) { c.Expect = c.Expect.Next() },
		"needs a reason": func(_ *sim, c *GiveUp) { c.Reason = "" },
		"is not live":    func(s *sim, c *GiveUp) { c.Store = s.cfg(1).Head().Store },
		"is not known":   func(_ *sim, c *GiveUp) { c.Chain = 999 },
	} {
		s, _ := withoutSystemTablet(t)
		cmds, err := GiveUpLost(s.st, s.observed(nil), lossTimeMs, "gone")
		require.NoError(t, err)
		spoil(s, cmds[0].GiveUp)
		before := s.st.Map()
		require.ErrorContains(t, s.try(cmds[0]), want)
		require.Equal(t, before, s.st.Map())
	}
}

func TestOldReplicasAreKeptUntilTheLossIsReleased(t *testing.T) {
	s, old := withoutSystemTablet(t)
	s.giveUp()
	s.applyAll(Started(s.st, s.confirm()))
	s.settleDown()
	s.bringBack(old[0])
	require.NoError(t, s.propose(Proposal{Intent: &SetIntent{Stores: []chain.StoreID{old[1].Store}, Intent: chain.IntentRemove}}))
	for range 2 {
		s.applyAll(s.unneeded())
		s.pass(2 * keepMs)
	}
	require.Empty(t, s.st.Map().Discarded[1])
	require.Empty(t, s.removals(), "a removed store deletes its files when it returns")
	require.True(t, s.st.Losses.KeepsChunksOf(nil))

	require.Error(t, s.try(Command{Release: &ReleaseLosses{Expect: len(s.st.Losses) + 1}}))
	require.NoError(t, s.try(Command{Release: &ReleaseLosses{Expect: len(s.st.Losses)}}))
	s.applyAll(s.unneeded())
	require.Equal(t, old[:1], s.st.Map().Discarded[1])
	require.Len(t, s.removals(), 1)
	require.False(t, s.st.Losses.KeepsChunksOf(nil))
}

func TestAnOldReplicaNeverServesAgain(t *testing.T) {
	s, old := withoutSystemTablet(t)
	s.giveUp()
	first := *s.st.Losses.Of(1)
	s.unplug(s.cfg(1).Head().Store)
	s.bringBack(old[0])
	require.ErrorContains(t, CheckForce(s.st, s.observed(nil), 1, old[0], true), "before the data of chain 1 was given up")

	require.EqualValues(t, 1, s.giveUp()[0].Chain)
	second := s.st.Losses.Of(1)
	require.Greater(t, second.Rev, first.Rev+1<<32, "although the clock stands still")
	require.Greater(t, second.Incarnation, first.Incarnation)
}

func TestAPendingSplitOutlivesTheLossOfItsParent(t *testing.T) {
	s := scene(t, 8, 3)
	s.st.Feature = chain.FeatureRecovery
	require.NoError(t, s.try(Command{BeginSplit: &BeginSplit{Chain: 2, Generation: 1, Key: chain.OwnerKey(chain.BucketID{9}, "m")}}))
	reserved := s.st.Chain(2).Child.Chain
	old := slices.Clone(s.cfg(2).Serving)
	s.unplug(storesWith(old)...)
	s.giveUp()
	s.settleDown()

	child := *s.st.Chain(2).Child
	require.Equal(t, reserved, child.Chain)
	require.NoError(t, s.try(Command{FinishSplit: &FinishSplit{Chain: 2, Expect: s.cfg(2).Epoch, Child: child}}))
	require.True(t, s.st.Losses.KeepsChunksOf(child.Start))

	m := s.st.Map()
	cfg := m.Chains[reserved]
	require.Subset(t, m.Discarded[reserved], old)
	require.True(t, m.Losses.KeepsReplica(&cfg, old[0]), "a lost disk may have half of the rows in its child")
	require.False(t, m.Losses.KeepsReplica(&cfg, cfg.Head()))
	require.NoError(t, s.try(Command{Release: &ReleaseLosses{Expect: len(m.Losses)}}))
	require.False(t, s.st.Losses.KeepsReplica(&cfg, old[0]))
}

func TestALostGroupIsRebuiltWithoutItsShards(t *testing.T) {
	s := withGroups(t, chain.Code{K: 2, M: 1}, 1, 1, 1, 1, 1, 1)
	s.st.Feature = chain.FeatureRecovery
	group := s.positions()[0].Config.Chain
	s.unplug(s.cfg(group).Head().Store, s.cfg(group+1).Head().Store)
	s.settleDown()
	_, takesChunks := s.st.Map().Positions(group)
	require.False(t, takesChunks)
	require.Contains(t, Explain(s.st, s.observed(nil)).Waits[group], "`catena recover`")

	s.giveUp()
	require.Equal(t, []chain.ChainID{group, group + 1}, s.st.Losses.Of(group).Positions)
	require.Empty(t, LostChains(s.st, s.observed(nil)))
	s.settleDown()
	_, takesChunks = s.st.Map().Positions(group)
	require.True(t, takesChunks)
	require.Empty(t, s.st.Losses.Of(group).Positions, "a later loss needs another decision")
}

func TestLossesKeepTheirEncoding(t *testing.T) {
	entry, err := os.ReadFile("testdata/entry-loss.golden")
	require.NoError(t, err)
	cmds, err := Decode(entry)
	require.NoError(t, err)
	require.Equal(t, []Command{
		{Op: chain.OpID{1}, GiveUp: &GiveUp{Chain: 2, Expect: chain.Epoch{N: 3}, Store: sid(4), AtMs: lossTimeMs, Reason: "fire"}},
		{Op: chain.OpID{2}, GiveUp: &GiveUp{Chain: 5, Expect: chain.Epoch{N: 1}, Positions: []chain.ChainID{5, 6}, AtMs: lossTimeMs, Reason: "fire"}},
		{Op: chain.OpID{3}, Release: &ReleaseLosses{Expect: 2}},
	}, cmds)

	snapshot, err := os.ReadFile("testdata/state-loss.golden")
	require.NoError(t, err)
	st, err := DecodeSnapshot(snapshot)
	require.NoError(t, err)
	require.Equal(t, chain.Losses{
		{Chain: 2, Kind: chain.KindIndex, AtMs: lossTimeMs, Stores: []chain.StoreID{sid(1)}, Incarnation: 2, Tablet: st.Tablets[1], Rev: lossTimeMs << 11, Released: true},
		{Chain: 5, Kind: chain.KindCoded, AtMs: lossTimeMs, Stores: []chain.StoreID{sid(1), sid(2)}, Positions: []chain.ChainID{5, 6}},
	}, st.Losses)
	require.True(t, st.Forced[0].GivenUp)
}

func TestAFullDiskLosesNoChain(t *testing.T) {
	for name, s := range map[string]*sim{"copies": scene(t, 8, 3), "shards": withGroups(t, chain.Code{K: 2, M: 1}, 1, 1, 1, 1, 1, 1)} {
		s.st.Feature = chain.FeatureRecovery
		setAll := func(h Health) {
			for _, store := range s.st.Stores {
				s.set(int(store.ID[0]), h)
			}
			s.round(nil, 100)
		}
		setAll(Health{WaitsForSpace: true})
		require.Empty(t, LostChains(s.st, s.observed(nil)), name)
		setAll(Health{WaitsForSpace: true, Broken: true})
		require.NotEmpty(t, LostChains(s.st, s.observed(nil)), name)
	}
}

func TestTheReplicasOfALostChainCountAsKept(t *testing.T) {
	s, old := withoutSystemTablet(t)
	id := old[0].Store
	require.Zero(t, s.st.KeptOn(id))
	s.giveUp()
	require.Positive(t, s.st.KeptOn(id))
	require.Equal(t, s.st.GivenUpOn(id), s.st.KeptOn(id))
	require.NoError(t, s.st.losses().release(&ReleaseLosses{Expect: len(s.st.Losses)}))
	require.Zero(t, s.st.KeptOn(id))
}
