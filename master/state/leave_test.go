package state

import (
	"os"
	"slices"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

var fourDiskCode = chain.Code{K: 2, M: 2}

// withLeavableCode returns a sim in which a code is the default, and hosts have the given numbers of disks.
func withLeavableCode(t *testing.T, code chain.Code, disks ...int) *sim {
	s := withGroups(t, code, disks...)
	s.st.Feature, s.st.PlainTablets = chain.FeatureLayouts, true
	require.NoError(t, s.setLayout(code, 3))
	s.settleDown()
	return s
}

func (s *sim) setLayout(code chain.Code, factor uint8, without ...int) error {
	c := SetLayout{Layout: LayoutSpec{Code: code, Factor: factor}}
	for _, n := range without {
		c.Remove = append(c.Remove, sid(n))
	}
	return s.try(Command{Layout: &c})
}

// fenceOf returns the command that retires a code whose fence is in force.
func (s *sim) fenceOf(code chain.Code) Command {
	cmd, err := s.st.CheckFence(code, s.observed(nil))
	require.NoError(s.t, err)
	return Command{Retire: &cmd}
}

func (s *sim) retireCode(code chain.Code) {
	require.NoError(s.t, s.try(s.fenceOf(code)))
	require.NoError(s.t, s.st.Check())
}

func (s *sim) headsOfPositions() (heads []chain.ReplicaID) {
	for _, c := range s.st.chains().where((*Chain).isCoded) {
		heads = append(heads, c.Config.Head())
	}
	return heads
}

func requireSnapshotIsWhole(t *testing.T, st *State) {
	b, err := st.EncodeSnapshot()
	require.NoError(t, err)
	back, err := DecodeSnapshot(b)
	require.NoError(t, err)
	require.Equal(t, st.Coding, back.Coding)
}

func TestTheFenceWaitsForOneCompletePositionOfEachGroup(t *testing.T) {
	s := withLeavableCode(t, fourDiskCode, 4)
	before, group := s.st.Map(), s.positions()
	require.NoError(t, s.setLayout(chain.Code{}, 3))
	m := s.st.Map()
	for _, c := range group {
		id := c.Config.Chain
		require.Equal(t, before.Chains[id].Epoch.Next(), m.Chains[id].Epoch)
		require.Error(t, m.CheckFence(id, m.Chains[id].Epoch))
		put(&s.unmeasured, id, true)
	}
	_, takesChunks := m.Positions(group[0].Config.Chain)
	require.False(t, takesChunks)
	_, err := s.st.CheckFence(fourDiskCode, s.observed(nil))
	require.ErrorContains(t, err, "has confirmed")

	last := group[3].Config.Chain
	delete(s.unmeasured, last)
	s.lackChunks = map[chain.ChainID]bool{last: true}
	s.fenceOf(fourDiskCode)

	s.st.Chain(last).Pending, s.st.Chain(last).Next = true, 9
	_, err = s.st.CheckFence(fourDiskCode, s.observed(nil))
	require.Error(t, err, "a gateway may still use the member before a rebuild")
}

func TestAProofIsVoidOnceRowsMayNameTheCodeAgain(t *testing.T) {
	leave := func(s *sim) { require.NoError(t, s.setLayout(chain.Code{}, 3)) }
	for name, meanwhile := range map[string]func(*sim){
		"used again by a layout": func(s *sim) { require.NoError(t, s.setLayout(fourDiskCode, 3)); leave(s) },
		"enabled again":          func(s *sim) { require.NoError(t, s.try(Command{Coding: &SetCoding{Code: fourDiskCode}})); leave(s) },
		"a tablet was forced": func(s *sim) {
			force := ChangeChain{Chain: 2, Expect: s.cfg(2).Epoch, Kind: ChangeForce, Replicas: s.cfg(2).Serving[:1], Reason: "test"}
			require.NoError(t, s.try(Command{Change: &force}))
		},
		"the masters were restored": func(s *sim) { s.restore(s.st.Clone(), s.survey()) },
	} {
		s := withLeavableCode(t, fourDiskCode, 4)
		leave(s)
		old := s.fenceOf(fourDiskCode)
		meanwhile(s)
		require.ErrorContains(t, s.try(old), "since they were counted", name)
		s.retireCode(fourDiskCode)
	}
}

func TestALeavingCodeReturnsOnlyIfTheStoresAndTheFactorSuitIt(t *testing.T) {
	s := withLeavableCode(t, fourDiskCode, 4)
	group := s.positions()[0].Config.Chain
	enable := Command{Coding: &SetCoding{Code: fourDiskCode, IsDefault: true}}
	keep := Command{Layout: &SetLayout{Layout: LayoutSpec{Factor: 3}, Keep: []chain.Code{fourDiskCode}}}
	require.NoError(t, s.setLayout(chain.Code{}, 2, 4))
	old := s.fenceOf(fourDiskCode)
	for _, cmd := range []Command{enable, keep} {
		require.ErrorContains(t, s.try(cmd), "needs 4 disks")
	}
	require.NoError(t, s.propose(intent("", 4)))
	require.ErrorContains(t, s.try(enable), "a factor of at least 3")
	require.NoError(t, s.try(keep))
	require.ErrorContains(t, s.try(old), "is not leaving")
	require.Equal(t, chain.Code{}, s.st.LayoutSpec().Code)
	_, takesChunks := s.st.Map().Positions(group)
	require.True(t, takesChunks)
}

func TestAServerShrinksOnceItsCodeIsRetired(t *testing.T) {
	for _, c := range []struct {
		name    string
		factor  uint8
		without []int
		health  Health
	}{
		{"one disk that works", 3, []int{4}, Health{Alive: true, Incarnation: 1}},
		{"one that has failed", 3, []int{4}, Health{Broken: true}},
		{"one that is absent", 3, []int{4}, Health{}},
		{"two that have failed", 2, []int{3, 4}, Health{Broken: true}},
		{"three that work", 1, []int{2, 3, 4}, Health{Alive: true, Incarnation: 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := withLeavableCode(t, fourDiskCode, 4)
			for _, n := range c.without {
				s.set(n, c.health)
			}
			require.ErrorContains(t, s.propose(intent(chain.IntentRemove, 4)), "catena layout apply --without")
			heads := s.headsOfPositions()
			require.NoError(t, s.setLayout(chain.Code{}, c.factor, c.without...))
			s.settleDown()
			require.Equal(t, heads, s.headsOfPositions())
			require.Empty(t, s.removals(), "the objects still need their shards")

			s.retireCode(fourDiskCode)
			s.settleDown()
			s.applyAll(s.removals())
			for _, n := range c.without {
				require.True(t, s.st.Store(sid(n)).Removed)
			}
			require.Empty(t, s.st.BelowFactor(s.confirm()))
			require.False(t, s.st.Coding.IsEnabled())
			requireSnapshotIsWhole(t, s.st)
		})
	}
}

func TestLeavingPositionsAreRebuiltAndDrainedButNeverCrowdAHost(t *testing.T) {
	s := withLeavableCode(t, code21, 2, 2, 2)
	require.NoError(t, s.setLayout(chain.Code{}, 2, 5, 6))
	s.set(1, Health{Broken: true})
	s.settleDown()
	require.Zero(t, s.positionsOn(sid(1), 3))
	require.NotZero(t, s.positionsOn(sid(5), 3))
	require.Empty(t, s.st.CrowdedDomains(), "both layouts survive the loss of a host")
	require.NoError(t, s.propose(intent(chain.IntentDrain, 3)))
	s.settleDown()
	require.Zero(t, s.positionsOn(sid(3), 3))
}

func TestRetiredIdsAreNeverUsedAgain(t *testing.T) {
	s := withLeavableCode(t, fourDiskCode, 4)
	last, bound := s.st.chains().lastID(), chain.Bound(1<<20)
	require.NoError(t, s.try(Command{Coding: &SetCoding{Code: fourDiskCode, MinCoded: bound}}))
	require.NoError(t, s.setLayout(chain.Code{}, 3))
	s.retireCode(fourDiskCode)
	require.Less(t, s.st.chains().lastID(), last)
	require.NoError(t, s.setLayout(fourDiskCode, 3))
	s.settleDown()
	require.Greater(t, s.positions()[0].Config.Chain, last)
	require.Equal(t, bound, s.st.Coding.MinCoded)
}

func TestACodeIsNotRetiredWhileALossAwaitsItsRelease(t *testing.T) {
	for _, kind := range []chain.Kind{chain.KindCoded, chain.KindIndex} {
		s := withLeavableCode(t, code21, 3)
		require.NoError(t, s.setLayout(chain.Code{}, 1))
		group := s.st.Groups(code21)[0].Config.Chain
		if kind == chain.KindCoded {
			s.unplug(sid(2), sid(3))
			require.NotEmpty(t, s.giveUp())
		} else {
			require.NoError(t, s.try(Command{GiveUp: &GiveUp{Chain: 2, Expect: s.cfg(2).Epoch, Store: sid(1), Reason: "test"}}))
		}
		require.ErrorContains(t, s.try(s.fenceOf(code21)), "catena lost release", kind)
		require.NoError(t, s.try(Command{Release: &ReleaseLosses{Expect: len(s.st.Losses)}}))
		s.retireCode(code21)
		require.True(t, s.st.Map().MayDeleteRetired(group))
		require.False(t, slices.ContainsFunc(s.st.Losses, func(l chain.Loss) bool { return len(l.Positions) > 0 }))
		require.Empty(t, LostChains(s.st, s.observed(nil)))
	}
}

func TestARestoreBringsBackNoRetiredGroup(t *testing.T) {
	s := withLeavableCode(t, fourDiskCode, 4)
	backup, stale, group := s.st.Clone(), s.survey(), s.positions()[0].Config.Chain
	require.NoError(t, s.setLayout(code21, 3))
	s.settleDown()
	s.retireCode(fourDiskCode)
	survey := s.survey()
	survey.Configs = append(stale.Configs, survey.Configs...) // some store has yet to delete its replicas

	withMap := survey
	withMap.Map = s.st.Map()
	updated := backup.Clone()
	updated.ApplyRetirements(s.st.Coding)
	for _, f := range []*Findings{Collect(backup, []Survey{withMap}), Collect(updated, []Survey{survey})} {
		st, _, err := f.Recover(1, chain.Node{}, Orders{DataChains: []chain.ChainID{group}})
		require.NoError(t, err)
		require.Equal(t, s.st.Coding, st.Coding)
		require.Len(t, st.Chains, len(s.st.Chains))
	}

	newer := s.st.Clone()
	newer.ApplyRetirements(backup.Coding)
	require.Equal(t, s.st.Coding, newer.Coding)
}

func TestStoresKeepRetiredShardsWhileARecoveryHoldsChunks(t *testing.T) {
	s := withLeavableCode(t, fourDiskCode, 4)
	group := s.positions()[0].Config.Chain
	require.NoError(t, s.setLayout(chain.Code{}, 3))
	require.False(t, s.st.Map().MayDeleteRetired(group))
	s.retireCode(fourDiskCode)
	s.st.hold(nil, lossTimeMs)
	require.False(t, s.st.Map().MayDeleteRetired(group))
}

func TestGoldenLayouts(t *testing.T) {
	code32 := chain.Code{K: 3, M: 2}
	cmds := []Command{
		{Op: chain.OpID{1}, Retire: &RetireCode{Code: code21, Fence: 40}},
		{Op: chain.OpID{2}, Layout: &SetLayout{
			Layout: LayoutSpec{Code: fourDiskCode, Factor: 3, SSDs: chain.SSDsForIndex}, Keep: []chain.Code{code32}, Remove: []chain.StoreID{sid(6)},
		}},
	}
	entry, err := os.ReadFile("testdata/entry-layout.golden")
	require.NoError(t, err)
	decoded, err := Decode(entry)
	require.NoError(t, err)
	require.Equal(t, cmds, decoded)

	snapshot, err := os.ReadFile("testdata/state-layout.golden")
	require.NoError(t, err)
	st, err := DecodeSnapshot(snapshot)
	require.NoError(t, err)
	require.Equal(t, chain.SSDsShared, st.SSDs)
	want := chain.Coding{Codes: []chain.Code{code21, code32}, Leaving: []chain.Code{code21, code32}, Fence: 40, Retired: chain.Retired{{First: 5, Last: 8}}}
	require.Equal(t, want, st.Coding)
	older := st.Clone()
	older.Feature--
	for _, cmd := range cmds {
		require.ErrorIs(t, older.execute(cmd), ErrNeedsUpgrade)
		require.NoError(t, st.execute(cmd), cmd)
	}
	require.Equal(t, chain.Retired{{First: 5, Last: 11}}, st.Coding.Retired)
	require.Equal(t, []chain.Code{code32, fourDiskCode}, st.Coding.InUse())
}
