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
		Bandwidth: MinBandwidth, Target: Target{Region: "north", CA: "pem"}, ClientDocument: &ClientDocument{Document: "of a client"},
		Rules: Rules{{ID: "one", Prefix: "a/", Tags: map[string]string{"k": "v"}, Deletes: true, SkipMarkers: true, StorageClass: "GLACIER"}},
	}
	same := Replication{Rules: Rules{{}}}
	require.NoError(t, same.KeepSettings(&old, SettingNames()))
	require.Equal(t, old, same)
	for _, name := range SettingNames() {
		r := Replication{Rules: Rules{{}}}
		require.NoError(t, r.KeepSettings(&old, allBut(name)))
		changes := r.ChangesSince(&old)
		require.Len(t, changes, 1, name)
		require.Contains(t, changes[0], "--"+name+":")
	}
	declared := Replication{Rules: Rules{{}}}
	require.NoError(t, declared.KeepSettings(&old, nil))
	require.Equal(t, Replication{Rules: Rules{{}}}, declared)
	require.ErrorContains(t, declared.KeepSettings(&old, []string{"prefixes"}), "unknown")
}

func TestNewPrefixesInheritNoAmbiguousSetting(t *testing.T) {
	old := Replication{Rules: Rules{{Prefix: "a/", Deletes: true}, {Prefix: "b/"}}}
	r := Replication{Rules: Rules{{Prefix: "c/"}}}
	require.ErrorContains(t, r.KeepSettings(&old, allBut("prefix")), "--deletes")
}
