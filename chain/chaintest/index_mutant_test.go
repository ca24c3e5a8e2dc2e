package chaintest

import (
	"sync"
	"testing"

	"catena/chain/internal/rule"

	"github.com/stretchr/testify/require"
)

// mutantSeeds is the number of seeds within which a missing rule must be detected. Only the seeds
// with the mutant's focus are run.
const mutantSeeds = 30000

// indexMutants are the rules of an index chain, as named in chain/testdata/rules. The simulator must
// detect the absence of each of them, in a run that has no violation if all rules hold.
var indexMutants = []struct {
	rule  string
	focus focus
}{
	{"AckAfterSync", focusNone},
	{"EpochCheck", focusNone},
	{"EpochPersisted", focusNone},
	{"ReadUnderLease", focusTail},
	{"CommitAfterAll", focusNone},
	{"CommitByTail", focusNone},
	{"PresentStream", focusCrash},
	{"AnswerConfirmed", focusHead},
	{"AnswerAfterPending", focusNone},
	{"PromoteOnPath", focusReport},
	{"PathPersisted", focusReport},
	{"InSyncAtLogEnd", focusNone},
	{"ReportOfEpoch", focusReport},
	{"LeaseFromRequest", focusTail},
	{"LeaseOfEpoch", focusTail},
	{"LeaseWithinParent", focusTail},
	{"WaitOut", focusTail},
	{"SurvivorWaits", focusPromotion},
	{"RestartWaits", focusTail},
	{"RestartWaitsInEpoch", focusTail},
	{"TailBarrier", focusNone},
	{"CommitAtMinAck", focusNone},
	{"ReadAtMinAck", focusNone},
	{"DurablePrefix", focusNone},
	{"TruncateToSource", focusNone},
	{"SettledMember", focusPromotion},
	{"HelloAfterAgreed", focusCrash},
	{"OrderAfterHello", focusCrash},
	{"ApplyCommitted", focusNone},
	{"SnapshotWithLog", focusNone},
	{"OmitOnlyNewRows", focusNone},
	{"PositionAtStart", focusNone},
	{"BacklogMatches", focusNone},
	{"CopyAll", focusNone},
	{"JoinerBehindSource", focusReport},
	{"HandBackFinal", focusDrain},
}

// snapshotMutants are the rules that matter only if a row changes while its page is in flight.
var snapshotMutants = []string{"SnapshotAtStart", "PageAfterLog", "PageBeforeDelete"}

// firstViolation runs the seeds of a focus (all seeds for focusNone) until one violates an
// invariant.
func firstViolation(within uint64, f focus, o IndexOptions) (Result, bool) {
	var mu sync.Mutex
	var first Result
	found := false
	forSeeds(within, func(seed uint64) bool {
		if f != focusNone && focusOf(seed) != f {
			return true
		}
		res := RunIndex(seed, o)
		mu.Lock()
		defer mu.Unlock()
		if res.Err != nil && (!found || seed < first.Seed) {
			first, found = res, true
		}
		return !found
	})
	return first, found
}

func TestIndexMutantsAreCaught(t *testing.T) {
	for _, m := range indexMutants {
		t.Run(m.rule, func(t *testing.T) {
			t.Parallel()
			if removed(t, m.rule) {
				requireViolation(t, m.focus, IndexOptions{})
			}
		})
	}
}

func TestSnapshotMutantsAreCaught(t *testing.T) {
	for _, name := range snapshotMutants {
		t.Run(name, func(t *testing.T) {
			if removed(t, name) {
				requireViolation(t, focusNone, busyJoins)
			}
		})
	}
}

// requireViolation checks that a seed violates an invariant because a rule is removed.
func requireViolation(t *testing.T, f focus, o IndexOptions) {
	res, found := firstViolation(mutantSeeds, f, o)
	require.True(t, found, "no seed up to %d detects the missing rule", mutantSeeds)
	t.Log(res)
	rule.Removed = ""
	require.NoError(t, RunIndex(res.Seed, o).Err)
}
