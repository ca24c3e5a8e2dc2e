package copies

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAClaimAllowsOnlyStatesFromItsTimeOn(t *testing.T) {
	s := &subject{}
	for i, facts := range []Facts{{"a": "1", "b": "1"}, {"a": "2"}, {"a": "3", "c": "1"}} {
		s.record(state{since: time.Unix(int64(10*i), 0), facts: facts})
	}
	covered, _ := s.coverage(time.Unix(15, 0))
	for name, c := range map[string]struct {
		seen    Facts
		isFalse bool
	}{
		"the claimed state":     {seen: Facts{"a": "2"}},
		"a part of a later one": {seen: Facts{"a": "2", "c": "1"}},
		"an old value":          {seen: Facts{"a": "1"}, isFalse: true},
		"a missing write":       {seen: Facts{}, isFalse: true},
		"a missing deletion":    {seen: Facts{"a": "2", "b": "1"}, isFalse: true},
		"an invented fact":      {seen: Facts{"a": "2", "d": "1"}, isFalse: true},
	} {
		t.Run(name, func(t *testing.T) {
			found := s.contradiction(sighting{covered: covered, known: 3, facts: c.seen})
			require.Equal(t, c.isFalse, found != "", found)
		})
	}
}

func TestAVersionMayArriveWithAChangeFromAfterItWasCurrent(t *testing.T) {
	s := &subject{}
	s.record(state{facts: Facts{"k bytes": "1"}})
	s.record(state{facts: Facts{"k bytes": "2"}})
	s.record(state{facts: Facts{"k bytes": "2"}, older: Facts{"k bytes": "1", "k tag a": "late"}})
	seen := sighting{covered: 1, known: 3, facts: Facts{"k bytes": "1", "k tag a": "late"}}
	require.Empty(t, s.contradiction(seen))
	seen.covered = 2
	require.NotEmpty(t, s.contradiction(seen), "the claim covers the newer version")
}
