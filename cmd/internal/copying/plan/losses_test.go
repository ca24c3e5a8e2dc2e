package plan

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLossesOfAKey(t *testing.T) {
	version := func(id string, date int64) Version { return Version{ID: id, Modified: time.Unix(date, 0)} }
	var l Losses
	require.False(t, l.Add(Pair{Source: []Version{version("new", 1)}}))
	require.False(t, l.Add(Pair{Source: []Version{version("a", 1), version("new", 2)}, Target: []Version{version("a", 1)}}))
	require.True(t, l.Add(Pair{Source: []Version{version(NullID, 2)}, Target: []Version{version(NullID, 1)}}))
	require.True(t, l.Add(Pair{Source: []Version{version("b", 2)}, Target: []Version{version("a", 1), version("b", 2), version("c", 3)}}))
	require.True(t, l.Add(Pair{Source: []Version{version(NullID, 1)}, Target: []Version{version(NullID, 2)}}))
	require.Equal(t, Losses{Kept: 2, Replaced: 1, Reverted: 1, Gone: 2, Added: 2}, l)
}

func TestSuspiciousLosses(t *testing.T) {
	for name, c := range map[string]struct {
		losses Losses
		want   bool
	}{
		"nothing is here":              {Losses{}, false},
		"the only object is replaced":  {Losses{Replaced: 1}, false},
		"the only object is gone":      {Losses{Gone: 1}, true},
		"set up again with some keys":  {Losses{Replaced: 1, Gone: 3}, true},
		"set up again with all keys":   {Losses{Replaced: 2, Origin: Recreated}, true},
		"a queue moves on":             {Losses{Gone: 1, Added: 1, Origin: Original}, false},
		"an older snapshot":            {Losses{Kept: 1000, Reverted: 1}, true},
		"a few of a small bucket":      {Losses{Kept: 1, Gone: 9}, false},
		"most of a small bucket":       {Losses{Kept: 5, Gone: 10}, true},
		"a twentieth of a large one":   {Losses{Kept: 19_000, Gone: 1000}, false},
		"one erasure set of eight":     {Losses{Kept: 7000, Gone: 1000}, true},
		"all replaced, and none taken": {Losses{Replaced: 10_000}, false},
	} {
		require.Equal(t, c.want, c.losses.IsSuspicious(), name)
	}
}
