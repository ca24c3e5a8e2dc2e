package status

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/admin/redundancy"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
	"catena/master/state"
)

// codedStatus returns the status of six stores with one group of 4+2, of which the first are lost. Only positions have a problem.
func codedStatus(lost int) adminapi.Status {
	g := state.GroupStatus{ID: 10, Code: chain.DefaultCode}
	st := adminapi.Status{Leader: "x", Factor: 3, Tablets: 2, DataChains: 3, Chains: 11, VotersWanted: 5, VotersReady: 5}
	for i := range 6 {
		id := chain.StoreID{byte(i + 1)}
		s := adminapi.Store{ID: id.String(), Path: fmt.Sprint("/d", i+1), State: "live", Alive: true}
		if i < lost {
			s.State, s.Alive = "absent", false
			c := adminapi.Chain{ID: chain.ChainID(10 + i), Kind: "coded", Group: 10, Serving: []adminapi.Replica{{Store: id, Incarnation: 1}}, Next: "wait"}
			if lost > 2 {
				c.Down, c.Unwritable, s.OnlyCopy, s.NeededShards = true, true, 1, 1
				st.Unwritable++
			}
			g.Down, st.Trouble, st.Below = append(g.Down, c.ID), append(st.Trouble, c), st.Below+1
		}
		st.Stores = append(st.Stores, s)
	}
	settings := chain.Coding{Code: chain.DefaultCode, IsDefault: true, Codes: []chain.Code{chain.DefaultCode}}
	coding := &master.CodingStatus{Settings: settings, TabletFactor: 4, Voters: 5, Groups: []state.GroupStatus{g}}
	st.Coding = codingOf(&master.Status{VotersWanted: 5, Coding: coding}, redundancy.Lacking{Chunks: 7, Bytes: 14 << 20})
	return st
}

func TestTheMarginCountsACodeThatIsBeingLeft(t *testing.T) {
	codes := []chain.Code{chain.DefaultCode}
	coding := &master.CodingStatus{Settings: chain.Coding{Codes: codes, Leaving: codes}, Groups: []state.GroupStatus{{Code: chain.DefaultCode}}}
	require.Equal(t, 2, codingOf(&master.Status{Coding: coding}, redundancy.Lacking{}).Margin)
}

func TestStatusSaysWhatEachCodeSurvives(t *testing.T) {
	weak := chain.Code{K: 2, M: 1}
	for lost, want := range []string{
		"2 of 2 groups are complete\n  files coded with 4+2 survive the loss of 2 shards\n  files coded with 2+1 survive the loss of 1 shard\n",
		"0 of 2 groups are complete\n  files coded with 4+2 survive the loss of 1 more shard\n  files coded with 2+1 survive the loss of 0 more shards\n",
		"complete, 1 cannot be read\n  files coded with 4+2 survive the loss of 0 more shards\n  no group",
	} {
		down := make([]chain.ChainID, lost)
		coding := &master.CodingStatus{
			Settings: chain.Coding{Code: chain.DefaultCode, Codes: []chain.Code{chain.DefaultCode, weak}},
			Groups:   []state.GroupStatus{{Code: chain.DefaultCode, Down: down}, {Code: weak, Down: down}},
		}
		var b strings.Builder
		PrintCoding(&b, adminapi.Status{Coding: codingOf(&master.Status{Coding: coding}, redundancy.Lacking{})})
		require.Contains(t, b.String(), want)
	}
}

func TestTooFewVotersAreAWarning(t *testing.T) {
	c := codingOf(&master.Status{VotersWanted: 3, Coding: &master.CodingStatus{Voters: 5}}, redundancy.Lacking{})
	require.Len(t, c.Warnings, 1)
	require.Contains(t, c.Warnings[0], "need 5 voters to survive the loss of 2 disks, but can have only 3; add 2 more: join")
}

func TestStatusCountsObjectsThatAreNotCoded(t *testing.T) {
	var b strings.Builder
	st := codedStatus(0)
	st.Coding.Objects = &adminapi.CodedObjects{ToCode: adminapi.Tally{Objects: 2, Bytes: 4 << 20}, Small: adminapi.Tally{Objects: 3, Bytes: 30}}
	PrintCoding(&b, st)
	require.Contains(t, b.String(), "files: 0 coded (0B), 2 waiting to be coded (4.0MiB), 3 too small to code and kept in copies (30B)\n")
}

func TestStatusSpeaksOfGroups(t *testing.T) {
	for lost, want := range []string{
		"survive the loss of two disks.*1 of 1 groups are complete.*coded with 4\\+2 by default; the index has 4 copies",
		"survive the loss of one more disk.*0 of 1 groups.*converted later.*missing from 7 chunks",
		"may not survive the loss of one more disk.*positions in coding group 10: wait",
		"Some files cannot be read.*1 cannot be read",
	} {
		st := codedStatus(lost)
		text := verboseText(t, st)
		require.Regexp(t, "(?s)"+want, text)
		require.Contains(t, text, "chains: 5 (2 tablets, 3 data), below factor 0, above factor 0, unwritable 0")
		require.Contains(t, text, fmt.Sprint("\npositions: 6, incomplete ", lost))
		require.NotContains(t, text, "force")
	}
}

func TestWaitNamesTheWorstCondition(t *testing.T) {
	require.NoError(t, CheckAwaited(codedStatus(0), false))
	require.EqualError(t, CheckAwaited(codedStatus(1), false), "Disk /d1 is missing.")
	require.ErrorContains(t, CheckAwaited(codedStatus(2), false), "may not survive the loss of one more disk")
	require.ErrorContains(t, CheckAwaited(codedStatus(3), false), "are missing. Some files cannot be read.")
	st := codedStatus(0)
	st.Below, st.Trouble = 1, []adminapi.Chain{{ID: 10, Group: 10}}
	require.Error(t, CheckAwaited(st, false))
}
