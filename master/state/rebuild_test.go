package state

import (
	"slices"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// storeOf returns the number of the store that has a position of the first group.
func (s *sim) storeOf(position int) int { return int(s.positions()[position].Config.Head().Store[0]) }

// planAll plans until nothing is left to do, without letting time pass or positions decode.
func (s *sim) planAll(reports ...chain.Report) {
	for rounds := 0; s.round(append(s.reports(), reports...), 1<<20) > 0; rounds++ {
		require.Less(s.t, rounds, 100, "the planner does not finish")
	}
}

func (s *sim) replace(store int) {
	s.set(store, Health{})
	s.addDisk(s.st.Store(sid(store)).Domain[2])
	s.offer[len(s.offer)-1].Replaces = sid(store)
}

func (s *sim) awaitReplacement() { s.now = s.now.Add(DefaultLimits().ReplaceAfter) }

// rebuildInPlace rebuilds a position of the first group on the same store.
func (s *sim) rebuildInPlace(position int) {
	c := s.positions()[position]
	require.NoError(s.t, s.change(c, ChangeRebuild, chain.ReplicaID{Store: c.Config.Head().Store, Incarnation: c.Next}))
}

func (s *sim) pending() (numbers []int) {
	for i, c := range s.positions() {
		if c.Pending {
			numbers = append(numbers, i)
		}
	}
	return numbers
}

func TestWhenAPositionIsRebuilt(t *testing.T) {
	for name, c := range map[string]struct {
		fault           func(s *sim, store int) []chain.Report
		withK, withoutK bool
	}{
		"briefly absent": {func(s *sim, store int) []chain.Report { s.set(store, Health{}); return nil }, false, false},
		"absent for long": {func(s *sim, store int) []chain.Report {
			s.set(store, Health{})
			s.awaitReplacement()
			return nil
		}, true, false},
		"absent and drained": {func(s *sim, store int) []chain.Report {
			require.NoError(t, s.propose(intent(chain.IntentDrain, store)))
			s.set(store, Health{})
			return nil
		}, true, false},
		"I/O error":               {func(s *sim, store int) []chain.Report { s.set(store, Health{Broken: true}); return nil }, true, false},
		"back after an I/O error": {func(s *sim, store int) []chain.Report { s.st.chains().markSuspect(sid(store)); return nil }, true, false},
		"replaced":                {func(s *sim, store int) []chain.Report { s.replace(store); return nil }, true, true},
		"replica lost": {func(s *sim, _ int) []chain.Report {
			cfg := s.positions()[0].Config
			return []chain.Report{{Kind: chain.ReportDiverged, Chain: cfg.Chain, Epoch: cfg.Epoch, From: cfg.Head(), Replica: cfg.Head()}}
		}, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			for hasK, want := range map[bool]bool{true: c.withK, false: c.withoutK} {
				s := withGroups(t, code21, 4)
				if !hasK {
					s.rebuildInPlace(1)
				}
				s.planAll(c.fault(s, s.storeOf(0))...)
				require.Equal(t, want, s.positions()[0].IsRebuilding(), "K complete siblings: %t", hasK)
			}
		})
	}
}

func TestARebuildFencesAllPositions(t *testing.T) {
	s := withGroups(t, code21, 4)
	before, old := s.positions(), s.storeOf(1)
	s.set(old, Health{Broken: true})
	s.planAll()
	for i, c := range s.positions() {
		require.Equal(t, before[i].Config.Epoch.Next(), c.Config.Epoch)
		require.EqualValues(t, 1, c.Config.Shard.Generation)
	}
	require.Equal(t, []int{1}, s.pending())
	require.Contains(t, s.positions()[1].Former, Former{Replica: before[1].Config.Head(), Void: true})
	require.ErrorContains(t, s.change(before[2], ChangeRebuild, rep(s.storeOf(2), 2)), "is at epoch", "planned before the fence")
	_, ok := s.st.Map().Positions(before[0].Config.Chain)
	require.False(t, ok)

	s.set(old, Health{Alive: true})
	s.planAll()
	isOfPosition := func(c Command) bool { return c.Unneeded != nil && c.Unneeded.Chain == before[1].Config.Chain }
	require.False(t, slices.ContainsFunc(s.unneeded(), isOfPosition), "the old member keeps its shards")
	s.decode()
	require.True(t, slices.ContainsFunc(s.unneeded(), isOfPosition))
	s.requireSpread(3)
}

func TestTwoLostPositionsAreRebuiltInTurnAndKeepTheSpread(t *testing.T) {
	s := withGroups(t, chain.DefaultCode, 4, 4, 4)
	s.set(s.storeOf(0), Health{Broken: true})
	s.set(s.storeOf(1), Health{Broken: true})
	s.round(nil, 1<<20)
	require.Equal(t, []int{0}, s.pending())
	s.planAll()
	require.Equal(t, []int{0, 1}, s.pending())
	s.decode()
	s.requireSpread(2, 2, 2)
}

func TestAPositionWithoutAFreeStoreWaitsForItsOwn(t *testing.T) {
	s := withGroups(t, code21, 3)
	store := s.storeOf(0)
	s.set(store, Health{})
	s.settleDown()
	require.Contains(t, newPlanner(s.st, s.observed(nil)).explainer.waitReason(s.positions()[0]), "need a store with room and without another position")
	s.set(store, Health{Alive: true})
	s.planAll()
	s.requireSpread(3)
	require.Zero(t, s.positions()[0].Config.Shard.Generation)
}

// Regression: the status said that the objects could not be read, because it did not count the position itself.
func TestAPositionThatIsBackAfterAnErrorIsNotShownAsAnOutage(t *testing.T) {
	s := withGroups(t, code21, 3)
	s.set(s.storeOf(1), Health{})
	s.st.chains().markSuspect(sid(s.storeOf(0)))
	s.planAll()
	require.Contains(t, newPlanner(s.st, s.observed(nil)).explainer.waitReason(s.positions()[0]), "but serves")
}

// The others waited for the list of the absent position, and that waited for K complete siblings.
func TestANewGroupDoesNotWaitForAStoreThatDiedBeforeItsStart(t *testing.T) {
	s := scene(t, 4, 3)
	s.useOneHost()
	s.st.Feature = chain.FeatureCoding
	require.NoError(t, s.try(Command{Coding: &SetCoding{Code: code21}}))
	s.planAll()
	require.Equal(t, []int{0, 1, 2}, s.pending())
	s.set(s.storeOf(0), Health{Broken: true})
	s.settleDown()
	s.requireSpread(3)
}

// The command was planned for the previous member, and committed after the next rebuild.
func TestALateMarkDoesNotCompleteAnEmptyMember(t *testing.T) {
	s := withGroups(t, code21, 3)
	s.rebuildInPlace(0)
	cfg := s.positions()[0].Config
	s.compared = map[holding]bool{{cfg.Chain, cfg.Head()}: true}
	late := Started(s.st, s.confirm())
	require.Len(t, late, 1)
	s.rebuildInPlace(0)
	s.applyAll(late)
	require.Equal(t, []int{0}, s.pending())
}

// A joiner that replaces a damaged member reports its epochs without a comparison, until it is the head.
func TestAReportOfAnEarlierEpochDoesNotCompleteAPosition(t *testing.T) {
	s := withGroups(t, code21, 3)
	s.rebuildInPlace(0)
	by := s.confirm()
	by.Installed = func(id chain.ChainID, _ chain.ReplicaID) chain.Epoch { return s.cfg(id).Prev }
	require.Empty(t, Started(s.st, by))
}

func TestARebuildLeavesAFullStore(t *testing.T) {
	for stores, moves := range map[int]bool{3: false, 4: true} {
		s := withGroups(t, code21, stores)
		s.rebuildInPlace(0)
		full := s.storeOf(0)
		s.set(full, Health{Alive: true, Full: true})
		s.planAll()
		require.Equal(t, moves, s.storeOf(0) != full)
		if !moves {
			require.Contains(t, newPlanner(s.st, s.observed(nil)).explainer.waitReason(s.positions()[0]), "its store is full; no other store")
		}
	}
}

// The part that the position has decoded so far would fit.
func TestARebuildDoesNotMoveToAStoreThatIsTooSmall(t *testing.T) {
	s := withGroups(t, code21, 4)
	s.rebuildInPlace(0)
	full := s.storeOf(0)
	s.sizes = map[chain.ChainID]int64{s.positions()[1].Config.Chain: 1 << 40}
	s.set(full, Health{Alive: true, Full: true})
	s.planAll()
	require.Equal(t, full, s.storeOf(0))
}

func TestAPositionWithDamagedRowsIsRebuiltFromIntactSiblings(t *testing.T) {
	for name, c := range map[string]struct {
		isRebuilding bool
		damaged      []int
		want         bool
	}{
		"complete":        {false, []int{0}, true},
		"rebuilding":      {true, []int{0}, true},
		"damaged sibling": {false, []int{0, 1}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := withGroups(t, code21, 4)
			if c.isRebuilding {
				s.rebuildInPlace(0)
			}
			var reports []chain.Report
			for _, i := range c.damaged {
				cfg := &s.positions()[i].Config
				reports = append(reports, damage(cfg, cfg.Head()))
			}
			s.planAll(reports...)
			require.Equal(t, c.want, s.positions()[0].Config.Head() != reports[0].Replica)
		})
	}
}

// One chunk with too few shards keeps a rebuild from ending.
func TestBalanceDoesNotWaitForARebuild(t *testing.T) {
	s := withGroups(t, code21, 4)
	s.rebuildInPlace(0)
	s.lackChunks = map[chain.ChainID]bool{s.positions()[0].Config.Chain: true}
	s.addDisk("h0")
	s.planAll()
	hasMoved := func(c *Chain) bool { return c.HasMember(sid(5)) && c.Next > 2 }
	require.NotEmpty(t, s.st.chains().where(hasMoved))
	require.True(t, s.positions()[0].IsRebuilding())
}

func TestARebuildReservesTheSizeOfItsSiblings(t *testing.T) {
	s := withGroups(t, code21, 3)
	s.rebuildInPlace(0)
	s.sizes = map[chain.ChainID]int64{s.positions()[0].Config.Chain: gib, s.positions()[1].Config.Chain: 3 * gib}
	p, store := newPlanner(s.st, s.observed(nil)), sid(s.storeOf(0))
	require.EqualValues(t, 3*gib, p.cluster.store(store).usage.Bytes())
	require.EqualValues(t, 2*gib, p.cluster.store(store).room.free-p.cluster.store(store).room.left())
}

func TestADrainDoesNotWaitForARebuild(t *testing.T) {
	s := withGroups(t, chain.DefaultCode, 8)
	s.rebuildInPlace(0)
	require.NoError(t, s.propose(intent(chain.IntentDrain, s.storeOf(1))))
	require.Positive(t, s.round(s.reports(), 1<<20))
}

func TestTheForecastHasRebuilds(t *testing.T) {
	s := withGroups(t, code21, 3)
	s.sizes = map[chain.ChainID]int64{}
	for _, c := range s.st.chains().where((*Chain).isCoded) {
		s.sizes[c.Config.Chain] = gib
	}
	s.replace(1)
	for _, isRunning := range []bool{false, true} {
		f := Predict(s.st, s.observed(nil))
		moves := slices.DeleteFunc(f.Moves, func(m Move) bool { return m.Kind != chain.KindCoded })
		require.Len(t, moves, positionsPerStore)
		for _, m := range moves {
			require.Equal(t, Move{Chain: m.Chain, Kind: m.Kind, To: sid(4), Bytes: gib, Reason: m.Reason, Running: isRunning}, m)
		}
		require.EqualValues(t, positionsPerStore*gib, f.Bytes)
		require.Empty(t, f.Notes)
		s.planAll()
	}
}

// survey returns the answer of a single process, which stores no map. The given stores are missing.
func (s *sim) survey(missing ...int) Survey {
	var out Survey
	for _, store := range s.st.Stores {
		if slices.Contains(missing, int(store.ID[0])) {
			out.Missing = append(out.Missing, store.ID)
			continue
		}
		found := SurveyedStore{Offer: Offer{Store: NewStore{ID: store.ID, Domain: store.Domain}}, Replicas: map[chain.ChainID]uint64{}}
		for _, c := range s.st.Chains {
			for _, r := range c.Config.Serving {
				if r.Store == store.ID {
					found.Replicas[c.Config.Chain], out.Configs = r.Incarnation, append(out.Configs, c.Config)
				}
			}
		}
		out.Stores = append(out.Stores, found)
	}
	return out
}

func (s *sim) restore(backup *State, survey Survey) {
	st, err := Collect(backup, []Survey{survey}).Adopt(1, chain.Node{})
	require.NoError(s.t, err)
	s.st, s.index = st, st.Version
}

func TestRestoredMastersRebuildAPositionThatNoStoreKnows(t *testing.T) {
	s := scene(t, 4, 3)
	s.useOneHost()
	backup := s.st.Clone()
	s.enable(code21)
	lost := s.storeOf(1)
	s.set(lost, Health{})
	s.restore(backup, s.survey(lost))
	require.Equal(t, []chain.Code{code21}, s.st.Coding.Codes)
	require.EqualValues(t, chain.FeatureCoding, s.st.Feature)
	require.EqualValues(t, 3, s.st.Factor)
	require.Empty(t, s.pending())
	require.EqualValues(t, idsPerRecovery, s.positions()[1].Config.Shard.Generation)

	clear(s.acked) // the model knows nothing of the member that does not exist
	s.planAll()
	require.Equal(t, []int{1}, s.pending())
	s.settleDown()
	s.requireSpread(3)
}

// A position counted as complete because its new member had run.
func TestRestoredMastersDoNotCompleteARebuild(t *testing.T) {
	for name, c := range map[string]struct {
		// answer returns the survey during a rebuild of position 0, which began after the backup.
		answer func(*sim) Survey
		want   []int
	}{
		"no map knows the rebuild": {func(s *sim) Survey { return s.survey() }, []int{0}},
		"a map has it as pending": {func(s *sim) Survey {
			survey := s.survey()
			survey.Map = s.st.Map()
			return survey
		}, []int{0}},
		"only the siblings know it": {func(s *sim) Survey {
			survey := s.survey()
			survey.Configs = slices.DeleteFunc(survey.Configs, func(c chain.Config) bool { return c.Chain == s.positions()[0].Config.Chain })
			return survey
		}, []int{0}},
		"a map has its end": {func(s *sim) Survey {
			s.decode()
			survey := s.survey()
			survey.Map = s.st.Map()
			return survey
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			s := withGroups(t, code21, 3)
			backup := s.st.Clone()
			s.rebuildInPlace(0)
			s.restore(backup, c.answer(s))
			require.Equal(t, c.want, s.pending())
		})
	}
}

// Regression: the space that the lost member had reserved counted against its successor.
func TestALostRebuildStartsAgainOnItsStore(t *testing.T) {
	s := withGroups(t, chain.DefaultCode, 6)
	s.sizes = map[chain.ChainID]int64{}
	for _, c := range s.st.chains().where((*Chain).isCoded) {
		s.sizes[c.Config.Chain] = 100 * gib
	}
	id := sid(s.storeOf(0))
	s.rebuildInPlace(0)
	cfg := s.positions()[0].Config
	s.sizes[cfg.Chain] = 0
	obs := s.observed([]chain.Report{{Kind: chain.ReportDiverged, Chain: cfg.Chain, Epoch: cfg.Epoch, From: cfg.Head(), Replica: cfg.Head()}})
	health := obs.Stores[id]
	health.Free = 200 * gib
	obs.Stores[id] = health
	p := newPlanner(s.st, obs)
	require.NotNil(t, p.chooser.rebuildTarget(p.cluster.view(s.positions()[0])))
}
