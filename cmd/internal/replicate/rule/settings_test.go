package rule

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func allBut(name string) []string {
	return slices.DeleteFunc(SettingNames(), func(other string) bool { return other == name })
}

func TestOnlyTheNamedSettingChanges(t *testing.T) {
	old := Replication{
		Bandwidth: MinBandwidth, Target: Target{Region: "north", CA: "pem"}, Written: &Written{Document: "of a client"},
		Rules: Rules{{ID: "one", Prefix: "a/", Tags: map[string]string{"k": "v"}, Deletes: true, SkipMarkers: true, StorageClass: "GLACIER"}},
	}
	same := Replication{Rules: Rules{{}}}
	require.NoError(t, same.Keep(&old, SettingNames()))
	require.Equal(t, old, same)
	for _, name := range SettingNames() {
		r := Replication{Rules: Rules{{}}}
		require.NoError(t, r.Keep(&old, allBut(name)))
		changes := r.ChangesSince(&old)
		require.Len(t, changes, 1, name)
		require.Contains(t, changes[0], "--"+name+":")
	}
	declared := Replication{Rules: Rules{{}}}
	require.NoError(t, declared.Keep(&old, nil))
	require.Equal(t, Replication{Rules: Rules{{}}}, declared)
	require.ErrorContains(t, declared.Keep(&old, []string{"prefixes"}), "unknown")
}

func TestNewPrefixesInheritNoAmbiguousSetting(t *testing.T) {
	old := Replication{Rules: Rules{{Prefix: "a/", Deletes: true}, {Prefix: "b/"}}}
	r := Replication{Rules: Rules{{Prefix: "c/"}}}
	require.ErrorContains(t, r.Keep(&old, allBut("prefix")), "--deletes")
}
