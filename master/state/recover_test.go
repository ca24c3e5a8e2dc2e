package state

import (
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// recoverWith returns the result of a recovery in which all stores without an answer are gone.
func (l *restoreLab) recoverWith(o Orders, surveys []Survey) (*State, Effects) {
	l.t.Helper()
	for _, s := range l.st.Stores {
		o.Nodes = append(o.Nodes, s.Node)
	}
	f := Collect(l.st, surveys)
	st, effects, err := f.Recover(f.Recovery()+1, surveys[0].Node, o)
	require.NoError(l.t, err)
	return st, effects
}

func TestRecoveryKeepsTheFactorAndLowersMinAck(t *testing.T) {
	l := newRestoreLab(t)
	st, effects := l.recoverWith(Orders{}, l.surveys(2))
	require.Equal(t, Effects{Lowered: []chain.ChainID{1}}, effects)
	cfg := st.Chain(1).Config
	require.Equal(t, []chain.ReplicaID{rep(2, 1)}, cfg.Recoverable)
	require.Equal(t, [2]uint8{3, 1}, [2]uint8{cfg.Factor, cfg.MinAck})
	require.Empty(t, st.Forced)

	st, effects = l.recoverWith(Orders{}, l.surveys(1, 3))
	require.Zero(t, effects)
	require.EqualValues(t, 2, st.Chain(1).Config.MinAck)
}

func TestRecoveryRestartsFromTheRecoverableSet(t *testing.T) {
	l := newRestoreLab(t)
	l.do(ChangeRemove, rep(2, 1), rep(3, 1))
	st, effects := l.recoverWith(Orders{}, l.surveys(3))
	require.Empty(t, effects.Older)
	require.Equal(t, []chain.ReplicaID{rep(3, 1)}, st.Chain(1).Config.Serving)
}

func TestRecoveryForcesOnlyAcceptedChainsFromTheLongestLog(t *testing.T) {
	l := newRestoreLab(t)
	for _, joiner := range []chain.ReplicaID{rep(4, 2), rep(5, 3)} {
		l.do(ChangeJoin, joiner)
		l.do(ChangePromote, joiner)
		l.do(ChangeSettle, joiner)
	}
	l.do(ChangeRemove, rep(1, 1), rep(2, 1), rep(3, 1))
	l.do(ChangeJoin, l.st.Chain(1).joiner(sid(3)))
	surveys := l.surveys(1, 2, 3)
	surveys[0].Stores[0].Held = []HeldReplica{{Chain: 1, Incarnation: 1, Seq: 7}}
	surveys[1].Stores[0].Held = []HeldReplica{{Chain: 1, Incarnation: 1, Seq: 9}}
	surveys[2].Stores[0].Held = []HeldReplica{{Chain: 1, Incarnation: 1, Seq: 20, Unusable: true}}

	st, effects := l.recoverWith(Orders{}, surveys)
	require.Equal(t, []chain.ChainID{1}, effects.Older)
	require.Equal(t, l.cfg().Serving, st.Chain(1).Config.Serving, "the loss was not accepted")
	st, _ = l.recoverWith(Orders{Accepted: effects.Older}, surveys)
	require.Equal(t, []chain.ReplicaID{rep(2, 1)}, st.Chain(1).Config.Serving)
	require.Len(t, st.Forced, 1)
}

// A store had an I/O error, and was being refilled beside its old replica when the others were lost.
func TestRecoveryUsesTheOldReplicaBesideAnUnfilledOne(t *testing.T) {
	l := newRestoreLab(t)
	require.NoError(t, l.try(ChangeChain{Kind: ChangeRemove, Replicas: []chain.ReplicaID{rep(3, 1)}, Void: true}))
	l.do(ChangeJoin, rep(3, 2))
	surveys := l.surveys(3)
	surveys[0].Stores[0].Held = []HeldReplica{{Chain: 1, Incarnation: 1, Seq: 9}, {Chain: 1, Incarnation: 2, Unusable: true}}
	st, _ := l.recoverWith(Orders{Accepted: []chain.ChainID{1}}, surveys)
	require.Equal(t, []chain.ReplicaID{rep(3, 1)}, st.Chain(1).Config.Serving)
}

func TestRecoveryLeavesSalvagedReplicasToTheOperator(t *testing.T) {
	l := newRestoreLab(t)
	l.st.Feature = chain.FeatureRecovery
	surveys := l.surveys(3)
	surveys[0].Stores[0].Held = []HeldReplica{{Chain: 1, Incarnation: 1, Salvaged: true}}
	st, effects := l.recoverWith(Orders{Accepted: []chain.ChainID{1}}, surveys)
	require.Equal(t, Effects{Salvaged: []chain.ChainID{1}}, effects)
	require.Empty(t, st.Losses)
}

// Release 0.3 refuses a snapshot with a field that it does not know.
func TestRecoveryRecordsOnlyWhatTheFeatureLevelAllows(t *testing.T) {
	for _, level := range []uint32{chain.FeatureCoding, chain.FeatureImport, chain.FeatureRecovery} {
		l := newRestoreLab(t)
		l.st.Feature = level
		st, effects := l.recoverWith(Orders{ID: chain.ID128{7}, Accepted: []chain.ChainID{1}, NewCA: true}, l.surveys(4))
		isNew := level == chain.FeatureRecovery
		require.Len(t, effects.Lost, 1)
		require.Equal(t, level, st.Feature)
		require.Equal(t, isNew, len(st.Losses) > 0)
		require.Equal(t, isNew, st.Trust.IsGone(sid(1)))
		require.Equal(t, level >= chain.FeatureSecrets, st.Node(sid(1)).Trust.Locked)
		require.Equal(t, level >= chain.FeatureSecrets, st.Trust.CANumber == 1)
		require.False(t, st.Map().ShutsOut(sid(4)), "it has answered")
		if isNew {
			require.ErrorContains(t, st.trust().change(&ChangeTrust{Kind: UnlockNode, Node: sid(1)}), "cannot return")
		}
	}
}

// The last entry of a voter's log was never committed, and another leader has used its epoch.
func TestAReplicaOverrulesAnUncommittedConfiguration(t *testing.T) {
	l := newRestoreLab(t)
	uncommitted := &lab{t: t, st: l.st.Clone(), n: l.n, id: 1}
	uncommitted.do(ChangeRemove, rep(2, 1))
	l.do(ChangeRemove, rep(1, 1))
	surveys := l.surveys(1, 2)
	surveys[0].Map, surveys[1].Map, surveys[1].Configs = nil, nil, []chain.Config{*l.cfg()}
	l.st = uncommitted.st
	st, _ := l.recoverWith(Orders{}, surveys)
	require.Equal(t, []chain.ReplicaID{rep(2, 1)}, st.Chain(1).Config.Serving)
}
