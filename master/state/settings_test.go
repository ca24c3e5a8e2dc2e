package state

import (
	"os"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

func TestGoldenSettingsOfRepair(t *testing.T) {
	period := Maintenance{Host: "a", FromMs: 1_800_000_000_000, ForMs: 7_200_000}
	cmds := []Command{
		{Op: chain.OpID{1}, Repair: &SetRepair{Share: new(uint8(60)), Cap: new(int64(100 << 20)), ReplaceAfterMs: new(int64(1_800_000))}},
		{Op: chain.OpID{2}, Maintain: &period},
		{Op: chain.OpID{3}, Repair: &SetRepair{Cap: new(int64(0))}},
		{Op: chain.OpID{4}, Maintain: &Maintenance{Host: "a", FromMs: period.FromMs + 1}},
		{Op: chain.OpID{5}, Factor: &SetFactor{Expect: 1, Factor: 3, Automatic: true}},
	}
	entry, err := os.ReadFile("testdata/entry-settings.golden")
	require.NoError(t, err)
	decoded, err := Decode(entry)
	require.NoError(t, err)
	require.Equal(t, cmds, decoded)

	snapshot, err := os.ReadFile("testdata/state-settings.golden") // after the first two commands
	require.NoError(t, err)
	st, err := DecodeSnapshot(snapshot)
	require.NoError(t, err)
	require.Equal(t, chain.RepairSettings{Share: 60, Cap: 100 << 20, ReplaceAfterMs: 1_800_000}, st.Repair)
	require.Equal(t, []Maintenance{period}, st.Maintenance)
	older, _ := grownCluster(t, Init{Feature: chain.FeatureRepair - 1})
	for _, cmd := range cmds[2:] {
		require.NoError(t, st.execute(cmd), cmd)
		require.Error(t, older.execute(cmd), cmd)
	}
	require.Equal(t, chain.RepairSettings{Share: 60, ReplaceAfterMs: 1_800_000}, st.Map().Repair)
	require.Empty(t, st.Maintenance)
}

func TestARestoreKeepsTheNewestSettings(t *testing.T) {
	backup, _ := grownCluster(t, Init{Feature: chain.FeatureRepair})
	backup.Repair.Share = 60
	newer := backup.Map()
	newer.Version, newer.Repair.Share = newer.Version+1, 70
	for share, m := range map[uint8]*chain.Map{60: nil, 70: newer} {
		st, err := Collect(backup, []Survey{{Map: m}}).Adopt(1, chain.Node{})
		require.NoError(t, err)
		require.Equal(t, share, st.Repair.Share)
		require.True(t, st.FactorGrows)
	}
}
