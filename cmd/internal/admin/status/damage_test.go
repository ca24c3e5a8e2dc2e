package status

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/master"
)

func TestForcedStartsShareALine(t *testing.T) {
	for all, lines := range map[bool]int{false: 1, true: 45} {
		var b strings.Builder
		require.NoError(t, Print(&b, adminapi.Status{Forced: make([]adminapi.Forced, 45)}, all))
		require.Equal(t, lines, strings.Count(b.String(), "forced:"))
	}
}

func TestNextPassIsNotInThePast(t *testing.T) {
	require.Contains(t, scheduleText([]adminapi.Store{{Scrub: &adminapi.Scrub{Next: time.Now().Add(-time.Hour)}}}, "store"), "about to begin")
}

func TestVerifiedStoreIsNotSaidToHaveMoreDamage(t *testing.T) {
	r := replacements{st: &master.Status{Factor: 2}, stores: []adminapi.Store{
		{Alive: true, Space: &adminapi.Space{DamagedReads: 1}, Scrub: &adminapi.Scrub{LastDamagedReads: 1}}, {Alive: true},
	}}
	require.Contains(t, r.damageElsewhere(1), "has had the most damage")
}
