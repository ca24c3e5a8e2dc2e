package chaintest

import (
	"slices"
	"strings"
	"testing"

	"catena/chain/longtest"

	"github.com/stretchr/testify/require"
)

// TestExplore visits every state of the quick scopes.
func TestExplore(t *testing.T) {
	longtest.Skip(t)
	for _, s := range quickScopes() {
		t.Run(s.Name, func(t *testing.T) {
			t.Parallel()
			res := Explore(s, ExploreOptions{Calm: 500})
			t.Log(res)
			require.NoError(t, res.Err, strings.Join(res.Story, "\n"))
			require.True(t, res.Exhausted)
			// Only the scope's bounds may limit what the chain reaches.
			require.Equal(t, s.Epochs, res.Epochs)
			require.Equal(t, s.Warm+len(s.Ops), res.Answers)
			require.NotZero(t, res.Entries)
			require.NotZero(t, res.Calmed)
			require.Equal(t, s.Split, res.SplitEnded)
		})
	}
}

func quickScope(name string) Scope {
	all := quickScopes()
	return all[slices.IndexFunc(all, func(s Scope) bool { return s.Name == name })]
}

// TestExploreInAnyOrder checks that the result does not depend on the order of actions. Of all
// states with the same fingerprint, only the first is expanded. If two of them behaved differently,
// the order would matter.
func TestExploreInAnyOrder(t *testing.T) {
	longtest.Skip(t)
	for _, name := range []string{"abc-drain", "ab-snapshot", "ab-join", "abc-removal", "ab-split"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := quickScope(name)
			there, back := Explore(s, ExploreOptions{Calm: 500}), Explore(s, ExploreOptions{backwards: true})
			require.NoError(t, there.Err)
			require.NoError(t, back.Err)
			require.Equal(t, there.States, back.States)
			require.Equal(t, there.Transitions, back.Transitions)
			require.Equal(t, there.Depth, back.Depth)
		})
	}
}

// exploreMutants are rules of an index chain, each with a scope in which the explorer detects its
// absence.
var exploreMutants = []struct {
	rule  string
	scope Scope
}{
	{"AckAfterSync", mTwo},
	{"EpochCheck", mThree},
	{"EpochPersisted", Scope{Serving: 3, Replicas: 3, Epochs: 2, Remove: "C", SlowState: true}},
	{"ReadUnderLease", mThree},
	{"CommitAfterAll", Scope{Serving: 2, Replicas: 2, Epochs: 1, Ops: []opKind{opPut}, Window: 2}},
	{"CommitByTail", mThree},
	{"PresentStream", mTwo},
	{"AnswerConfirmed", Scope{Serving: 3, Replicas: 3, Epochs: 2, Ops: []opKind{opPut, opDelete, opPutAbsent}, Ticks: 1, Remove: "A"}},
	{"AnswerAfterPending", Scope{Serving: 2, Replicas: 2, Epochs: 1, Ops: []opKind{opPut, opPutAbsent}}},
	{"PromoteOnPath", Scope{Serving: 2, Replicas: 3, Epochs: 4, Ops: []opKind{opPut}, Join: "C"}},
	{"PathPersisted", Scope{Serving: 2, Replicas: 3, Epochs: 4, Ops: []opKind{opPut}, Crashes: 1, Fail: "B", Join: "C"}},
	{"InSyncAtLogEnd", Scope{Serving: 2, Replicas: 3, Epochs: 4, Warm: 1, Crashes: 1, Fail: "B", Strays: 1, Join: "C"}},
	{"ReportOfEpoch", Scope{Serving: 2, Replicas: 3, MinAck: 1, Epochs: 5, Ops: []opKind{opPut}, Ticks: 1, Window: 2, Remove: "B", Join: "C"}},
	{"LeaseFromRequest", Scope{Serving: 3, Replicas: 3, Epochs: 2, Ops: []opKind{opPut}, Ticks: 2, Remove: "C"}},
	{"LeaseWithinParent", Scope{Serving: 3, Replicas: 3, MinAck: 1, Epochs: 3, Ops: []opKind{opPut}, Ticks: 3, Pass: []int{11}, Remove: "BC"}},
	{"WaitOut", mThree},
	{"SurvivorWaits", Scope{Serving: 2, Replicas: 3, Epochs: 5, Ops: []opKind{opPut}, Remove: "B", Join: "C"}},
	{"RestartWaits", mThreeCrash},
	{"RestartWaitsInEpoch", mThreeCrash},
	{"TailBarrier", Scope{Serving: 2, Replicas: 2, Epochs: 1, Ops: []opKind{opPut}, Crashes: 1, Fail: "B", Strays: 1, Ticks: 1, Pass: []int{10}}},
	{"CommitAtMinAck", Scope{Serving: 2, Replicas: 2, Epochs: 2, Ops: []opKind{opPut}, Ticks: 1, Remove: "AB"}},
	{"ReadAtMinAck", Scope{Serving: 2, Replicas: 2, Epochs: 2, Ops: []opKind{opPut}, Ticks: 1, Remove: "AB"}},
	{"DurablePrefix", mTwo},
	{"TruncateToSource", Scope{Serving: 2, Replicas: 2, Epochs: 3, Ops: []opKind{opPut}, Remove: "A", Join: "A"}},
	{"TruncationSynced", Scope{Serving: 2, Replicas: 2, MinAck: 1, Epochs: 4, Ops: []opKind{opPut, opPut}, Crashes: 1, Fail: "A", Remove: "A", Join: "A"}},
	{"SettledMember", Scope{Serving: 2, Replicas: 3, MinAck: 1, Epochs: 5, Ops: []opKind{opPut}, Remove: "AB", Join: "C"}},
	{"HelloAfterAgreed", Scope{Serving: 3, Replicas: 3, Epochs: 1, Ops: []opKind{opPut, opPut}, Crashes: 2}},
	{"OrderAfterHello", mTwo},
	{"ApplyCommitted", mTwo},
	{"SnapshotWithLog", mSnap},
	{"SnapshotAtStart", Scope{Serving: 2, Replicas: 3, Epochs: 4, Ops: []opKind{opPut}, Join: "C", Warm: 3, Retain: 1, PageRows: 8, SlowPages: true}},
	{"CopyAll", mSnap},
	{"JoinerBehindSource", Scope{Serving: 1, Replicas: 2, MinAck: 1, Epochs: 3, Ops: []opKind{opPut, opPut}, Crashes: 1, Join: "B"}},
	{"HandBackFinal", Scope{Serving: 3, Replicas: 3, Epochs: 2, Ops: []opKind{opPut}, Crashes: 1, Drains: 1, Remove: "C"}},
	{"RangeFromRows", mSplit},
	{"RangeWhilePending", mSplit},
	{"BucketFrozen", mSplitParent},
	{"TimeAfterSplit", mSplitParent},
	{"OpsUntilSplit", mSplitParent},
	{"ChildAfterCommit", mSplit},
	{"EndAfterStart", mSplit},
	{"OldMapIgnored", mSplit},
}

var (
	mTwo        = Scope{Serving: 2, Replicas: 2, Epochs: 1, Ops: []opKind{opPut, opPut}, Crashes: 2, Strays: 1}
	mThree      = Scope{Serving: 3, Replicas: 3, Epochs: 2, Ops: []opKind{opPut}, Ticks: 1, Remove: "ABC"}
	mThreeCrash = Scope{Serving: 3, Replicas: 3, Epochs: 2, Ops: []opKind{opPut}, Crashes: 1, Ticks: 1, Remove: "ABC"}
	mSnap       = Scope{Serving: 2, Replicas: 3, Epochs: 4, Ops: []opKind{opPut}, Join: "C", Warm: 3, Retain: 1}

	mSplit       = quickScope("ab-split")
	mSplitParent = quickScope("ab-split-parent")
)

func TestExploreMutants(t *testing.T) {
	for _, m := range exploreMutants {
		t.Run(m.rule, func(t *testing.T) {
			t.Parallel()
			if !removed(t, m.rule) {
				return
			}
			res := Explore(m.scope, ExploreOptions{States: 3_000_000})
			require.Error(t, res.Err, "%s", res)
			t.Logf("%s\n%s", res, strings.Join(res.Story, "\n"))
			if m.rule != "EpochPersisted" { // violated before the first step
				require.Equal(t, "     violation: "+res.Err.Error(), res.Story[len(res.Story)-1])
			}
		})
	}
}
