package state

import (
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// Regression: a disk that a recovery had given up was overwritten when it returned to a node that still ran.
func TestRecoveryKeepsTheReplicasOfAStoreWhoseNodeAnswers(t *testing.T) {
	l := newRestoreLab(t)
	l.st.Feature = chain.FeatureRecovery
	surveys := l.surveys(1, 2)
	st, _ := l.recoverWith(Orders{}, surveys)
	require.Empty(t, st.Losses, "nodes that are gone are refused")

	surveys[1].Stores = nil
	st, _ = l.recoverWith(Orders{}, surveys)
	cfg := &st.Chain(1).Config
	require.True(t, st.Losses.KeepsReplica(cfg, rep(2, 1)))
	require.False(t, st.Losses.KeepsReplica(cfg, st.Chain(1).joiner(sid(2))))
	require.False(t, st.Losses.KeepsStore(sid(3)))
	require.True(t, st.Losses.KeepsChunksOf([]byte("any key")))
	require.Nil(t, st.Losses.Of(1), "the chain has not started empty")
	require.Equal(t, 1, st.KeptOn(sid(2)))

	require.NoError(t, st.losses().release(&ReleaseLosses{Expect: 1}))
	require.False(t, st.Losses.KeepsReplica(cfg, rep(2, 1)))
	require.False(t, st.Losses.KeepsChunksOf([]byte("any key")))
	require.Zero(t, st.GivenUpOn(sid(2)))

	l.st.Feature = chain.FeatureImport
	surveys[0].Map, surveys[1].Map = nil, nil
	st, _ = l.recoverWith(Orders{}, surveys)
	require.Empty(t, st.Losses, "release 0.3 cannot read them")
}

func TestRecoveryFromAnOlderReplicaKeepsAllChunks(t *testing.T) {
	l := newRestoreLab(t)
	l.st.Feature = chain.FeatureRecovery
	l.do(ChangeRemove, rep(3, 1))
	st, effects := l.recoverWith(Orders{Accepted: []chain.ChainID{1}}, l.surveys(3))
	require.Len(t, effects.Older, 1)
	require.True(t, st.Losses.KeepsChunksOf([]byte("any key")))
}

// Regression: masters that were restored from a backup from before a loss freed what the loss had kept.
func TestRestoreFindsALossThatItsBackupLacks(t *testing.T) {
	l := newRestoreLab(t)
	l.st.Feature, l.backup.Feature = chain.FeatureRecovery, chain.FeatureRecovery
	require.NoError(t, l.st.giveUpChain(&GiveUp{Chain: 1, Expect: l.cfg().Epoch, Store: sid(4), AtMs: lossTimeMs, Reason: "fire"}))
	newest := l.st.Clone()
	surveys := l.surveys(1, 4) // the first of the lost disks is back
	surveys[0].Map, surveys[1].Map = nil, nil
	surveys[1].Configs, surveys[1].Tablets = []chain.Config{*l.cfg()}, []SurveyedTablet{{Tablet: l.st.Tablets[0]}}
	c := l.restore(surveys)
	require.True(t, l.st.Losses.KeepsChunksOf([]byte("any key")))
	for store := 1; store <= 3; store++ {
		require.True(t, l.st.Losses.KeepsReplica(&c.Config, rep(store, 1)), store)
	}
	require.False(t, l.st.Losses.KeepsStore(sid(4)))

	l.backup = newest
	l.restore(surveys)
	require.Equal(t, newest.Losses, l.st.Losses, "a loss that is known needs no hold")
}

// Regression: the loss named only the store that had received the placeholder of the chain.
func TestAPresumedChainMayHaveBeenOnAnyAbsentStore(t *testing.T) {
	l := newRestoreLab(t)
	l.st.Feature = chain.FeatureRecovery
	surveys := l.surveys(1, 2)
	surveys[0].Missing = []chain.StoreID{sid(8)}
	st, _ := l.recoverWith(Orders{DataChains: []chain.ChainID{7}, Accepted: []chain.ChainID{7}}, surveys)
	require.Subset(t, st.Losses.Of(7).Stores, []chain.StoreID{sid(3), sid(4), sid(5), sid(8)})
	require.NotContains(t, st.Losses.Of(7).Stores, sid(1))
}

// Regression: after a loss was accepted, the removal of its stores spoke of a forced start, and of deleting what it keeps.
func TestTheRemovalOfAKeptStoreWaitsForTheRelease(t *testing.T) {
	s, old := withoutSystemTablet(t)
	s.giveUp()
	id := old[0].Store
	p := &Proposal{Intent: &SetIntent{Stores: []chain.StoreID{id}, Intent: chain.IntentRemove}}
	require.NoError(t, p.checkDataLoss(s.st))
	removed := *s.st.Store(id)
	removed.Intent = chain.IntentRemove
	notes := s.st.removalNotes(&removed, s.st.unkeptOn(id))
	require.Len(t, notes, 1)
	require.Contains(t, notes[0], "waits for `catena lost release`")
}
