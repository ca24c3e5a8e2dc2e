package state

import (
	"slices"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// restoreLab is a lab in which each store has its own node, with the same id.
type restoreLab struct {
	*lab
	backup *State
}

func newRestoreLab(t *testing.T) *restoreLab {
	l := newLab(t, 3, chain.KindIndex)
	l.must(Command{Feature: &SetFeature{Level: chain.FeatureNodes}})
	for _, s := range l.st.Stores {
		l.must(Command{Node: &chain.Node{ID: s.ID, Roles: chain.AllRoles, Feature: chain.NewestFeature, Voter: true}})
		l.must(Command{Domain: &SetDomain{ID: s.ID, Domain: s.Domain, Node: s.ID}})
	}
	l.st.Chains, l.st.Tablets = l.st.Chains[:1], []chain.Tablet{{ID: 1, Chain: 1, Generation: 1}}
	return &restoreLab{l, l.st.Clone()}
}

// surveys returns the answers of nodes that have the present map.
func (l *restoreLab) surveys(stores ...int) (out []Survey) {
	for _, n := range stores {
		s := SurveyedStore{Offer: Offer{Store: NewStore{ID: sid(n), Node: sid(n)}}, Replicas: map[chain.ChainID]uint64{}}
		for _, r := range l.st.Chain(l.id).knownReplicas() {
			if r.Store == sid(n) {
				s.Replicas[l.id] = r.Incarnation
			}
		}
		out = append(out, Survey{Node: chain.Node{ID: sid(n)}, Map: l.st.Map(), Stores: []SurveyedStore{s}})
	}
	return out
}

func (l *restoreLab) fail(stores ...int) {
	for _, n := range stores {
		l.must(Command{SetStore: &SetStoreState{ID: sid(n), Expect: chain.StoreLive, State: chain.StoreFailed}})
	}
}

func (l *restoreLab) awaited(surveys []Survey) (stores []int) {
	for _, a := range Collect(l.backup, surveys).Awaited() {
		stores = append(stores, int(a.Store[0]))
	}
	return stores
}

// restore replaces the state with a restored one.
func (l *restoreLab) restore(surveys []Survey) *Chain {
	l.t.Helper()
	f := Collect(l.backup, surveys)
	st, err := f.Adopt(f.Recovery()+1, chain.Node{ID: sid(9), Feature: chain.NewestFeature})
	require.NoError(l.t, err)
	l.st, l.n = st, st.Version
	return st.Chain(l.id)
}

func TestRestoreAwaitsEveryReplicaThatCouldGoOn(t *testing.T) {
	l := newRestoreLab(t)
	require.Equal(t, []int{3, 5}, l.awaited(l.surveys(1, 2, 4)), "a member, and a live store")
	l.do(ChangeJoin, rep(4, 2))
	l.do(ChangeRemove, rep(3, 1))
	l.do(ChangeRemove, rep(2, 1))
	l.fail(2, 3, 4, 5)
	require.Equal(t, []int{2, 4}, l.awaited(l.surveys(1)), "the recoverable set, and the joiner")
	require.Empty(t, l.awaited(l.surveys(1, 2, 4)))

	answers := l.surveys(1, 2, 4)
	answers[1].Stores = nil
	require.Equal(t, []Awaited{{Store: sid(2), Node: sid(2), Host: "h1", NodeAnswers: true, Chains: 1}}, Collect(l.backup, answers).Awaited())
	answers[1].Replaced = []chain.StoreID{sid(2)}
	require.Empty(t, l.awaited(answers))
}

func TestRestoreAdoptsAConfigurationThatOnlyAReplicaHas(t *testing.T) {
	l := newRestoreLab(t)
	answers := l.surveys(1, 2, 3, 4, 5)
	l.must(Command{AddStore: &AddStore{Store: NewStore{ID: sid(6)}}})
	l.do(ChangeRemove, rep(1, 1))
	l.do(ChangeJoin, rep(6, 2))
	l.do(ChangePromote, rep(6, 2))
	newest := l.cfg().Clone()
	answers[2].Configs = []chain.Config{newest}
	require.Equal(t, []int{6}, l.awaited(answers), "a store that no map has")

	c := l.restore(append(answers, Survey{Node: chain.Node{ID: sid(6)}, Stores: l.surveys(6)[0].Stores}))
	want := newest.Clone()
	want.Prev, want.Epoch = newest.Epoch, chain.Epoch{Recovery: 1, N: newest.Epoch.N + 1}
	require.Equal(t, want, c.Config)
	require.Equal(t, []Former{{Replica: rep(1, 1), Void: true}}, c.Former)
	require.True(t, c.Started)
	require.Equal(t, chain.StoreLive, l.st.Store(sid(6)).State)
	require.Equal(t, []chain.Node{{ID: sid(9), Feature: chain.NewestFeature, Voter: true}}, slices.DeleteFunc(slices.Clone(l.st.Nodes), func(n chain.Node) bool { return !n.Voter }))
	require.ErrorContains(t, l.try(ChangeChain{Kind: ChangeSettle, Replicas: []chain.ReplicaID{rep(6, 2)}, Reported: newest.Epoch}), "held a lease in")
	l.do(ChangeSettle, rep(6, 2))
	l.refused("would have to be incarnation 1000000", ChangeJoin, rep(1, 1))
}

func TestRestoreKeepsTheRecoverableSetOfAChainBelowMinAck(t *testing.T) {
	l := newRestoreLab(t)
	l.do(ChangeRemove, rep(3, 1))
	l.do(ChangeRemove, rep(2, 1))
	l.restore(l.surveys(1, 2, 3, 4, 5))
	l.refused("not in the recoverable set", ChangeRestart, rep(3, 1))
	l.do(ChangeRestart, rep(2, 1))
}

func TestRestoreKeepsWhatWasDecidedAfterTheBackup(t *testing.T) {
	l := newRestoreLab(t)
	l.must(Command{Feature: &SetFeature{Level: chain.FeatureVersions}})
	l.must(Command{Factor: &SetFactor{Expect: 3, Factor: 2}})
	require.NoError(t, l.try(ChangeChain{Kind: ChangeResize, Factor: 2, MinAck: 2}))
	l.do(ChangeRemove, rep(3, 1))
	gone := FormerMember{Chain: l.id, Expect: l.cfg().Epoch, Replica: rep(3, 1)}
	l.must(Command{Unneeded: &MarkUnneeded{FormerMember: gone, SinceMs: 1}})
	l.must(Command{Discard: &gone})
	before := l.st.Map()
	l.restore(l.surveys(1, 2, 3, 4, 5))
	require.EqualValues(t, 2, l.st.Factor)
	require.EqualValues(t, chain.FeatureVersions, l.st.Feature)
	require.Equal(t, before.Discarded, l.st.Map().Discarded)
}

// A store that was given up may have gone on alone, so its rows must not count when it returns.
func TestReplicasOfAGivenUpStoreAreSuspect(t *testing.T) {
	l := newRestoreLab(t)
	c := l.restore(l.surveys(1, 2, 4, 5))
	require.Equal(t, []chain.ReplicaID{rep(3, 1)}, c.Suspect)
	require.True(t, l.st.Store(sid(3)).Broken)
	require.False(t, l.backup.Store(sid(3)).Broken, "the backup may be needed again")
}

func TestEachRestoreGetsAHigherRecoveryNumber(t *testing.T) {
	l := newRestoreLab(t)
	l.restore(l.surveys(1, 2, 3, 4, 5))
	l.do(ChangeJoin, rep(4, 1_000_000))
	answers := l.surveys(1, 2, 3, 4, 5)
	answers[0].Leader = &Leader{Recovery: 1}
	require.NotNil(t, Collect(l.backup, answers).Leader())
	answers[1].Recovery = 2 // a restore has fenced this node, and ended before its first map
	require.Nil(t, Collect(l.backup, answers).Leader())
	_, err := Collect(l.backup, answers).Adopt(1, chain.Node{})
	require.ErrorContains(t, err, "want a higher one")
	c := l.restore(answers)
	require.Equal(t, chain.Epoch{Recovery: 3, N: 4}, c.Config.Epoch)
	require.EqualValues(t, 3_000_000, c.Next)
	require.EqualValues(t, uint64(3_000_000_000_000), l.st.Version)
}

func TestMembersOfAChainThatNeverRanMayStillBeginEmpty(t *testing.T) {
	l := newRestoreLab(t)
	answers := l.surveys(1, 2, 3, 4, 5)
	for _, s := range answers {
		clear(s.Stores[0].Replicas)
	}
	c := l.restore(answers)
	require.False(t, c.Started)
	require.Zero(t, c.Config.Prev)
}

func TestRestoreAdoptsGrowthAndReusesNoChainID(t *testing.T) {
	l := newRestoreLab(t)
	l.must(Command{Feature: &SetFeature{Level: chain.FeatureGrowth}})
	members := []chain.StoreID{sid(2), sid(3), sid(4)}
	l.must(Command{AddChains: &AddChains{After: 1, Members: [][]chain.StoreID{members, members}}})
	l.must(Command{Intent: &SetIntent{Node: sid(1), Intent: chain.IntentDrain}})
	l.st.RemovedNodes = []chain.NodeID{sid(8)}
	answers := l.surveys(1, 2, 3, 4, 5)
	answers[1].Stores[0].Replicas[2] = 1
	_, err := Collect(l.backup, answers).Adopt(1, chain.Node{ID: sid(8)})
	require.ErrorContains(t, err, "was removed")

	l.restore(answers)
	require.Equal(t, map[chain.ChainID]bool{3: true}, l.st.Map().Pending, "a silent gateway may know that chain 2 has started")
	require.Equal(t, chain.IntentDrain, l.st.Store(sid(1)).Intent)
	require.Equal(t, []chain.NodeID{sid(8)}, l.st.RemovedNodes)
	l.must(Command{AddChains: &AddChains{After: 3, Members: [][]chain.StoreID{members}}})
	require.EqualValues(t, 1_000_000, l.st.chains().lastID())
}

// Regression: a chain of a single process had moved since the backup, and its new store was not mounted. The restore adopted the
// old members in a higher epoch, so the chain's only data was stranded.
func TestRestoreOfOneProcessAwaitsTheStoreToWhichAChainMayHaveMoved(t *testing.T) {
	l := newRestoreLab(t)
	alone := Survey{Missing: []chain.StoreID{sid(8)}}
	for _, s := range l.surveys(1, 2, 3) {
		alone.Stores = append(alone.Stores, s.Stores...)
	}
	require.Empty(t, l.awaited([]Survey{alone}), "all members have their replicas")

	clear(alone.Stores[0].Replicas)
	require.Equal(t, []int{8}, l.awaited([]Survey{alone}))
	l.restore([]Survey{alone})
	require.True(t, l.st.Store(sid(8)).Broken, "an operator can give it up")
}
