package standby

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/cluster/clustertest"
)

// A source chooses the name of an item, which becomes a part of the name of an entry.
func FuzzTheCatalogLogReturnsEachItem(f *testing.F) {
	f.Add("bucket/data", []byte("{}"))
	f.Add("key/1/../-", []byte("-"))
	f.Add("entity/"+strings.Repeat("a", 300), []byte{0})
	f.Add("bucket/a 1 b", []byte("{}"))
	f.Fuzz(func(t *testing.T, name string, item []byte) {
		if !itemName.MatchString(name) || len(item) == 0 || len(item) > maxItem {
			t.Skip("it is no item")
		}
		backend, _ := clustertest.NewBackend(clustertest.Config{})
		s := New(Config{Backend: backend, Secrets: func() [][32]byte { return [][32]byte{{1}} }, Allowed: func() bool { return true }})
		require.NoError(t, s.catalogs.add(t.Context(), map[string][]byte{name: item}))
		entries, err := s.catalogs.entriesAt(t.Context(), present)
		require.NoError(t, err)
		got, _, err := s.catalogs.openEntries(t.Context(), entries, nil)
		require.NoError(t, err)
		require.Equal(t, catalog{name: item}, got)
	})
}
