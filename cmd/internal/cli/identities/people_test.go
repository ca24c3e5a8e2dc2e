package identities

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/iamclient"
)

func TestNewKeyOfALockedOutPersonIsExplained(t *testing.T) {
	past := time.Date(2020, 1, 2, 0, 0, 0, 0, time.UTC)
	for want, p := range map[string]*iamclient.Person{"no longer has ann": {Left: past}, "lapsed at 2020-01-02": {Lapses: past}} {
		note := newKeyNote(iamclient.Entry{Name: "ann", Person: p}, iamclient.Key{Lapses: p.Lapses})
		require.Contains(t, note, "does not work now")
		require.Contains(t, note, want)
	}
	require.Empty(t, newKeyNote(iamclient.Entry{Name: "ann"}, iamclient.Key{}))
}
