package status

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/health"
)

func TestTheOtherSiteHearsWhatTheStatusSays(t *testing.T) {
	now := time.Now()
	for _, c := range conditions {
		st := newScene(c.apply)
		h, effect := HealthOf(st), OverviewOf(st).Effect
		h.Checked = now
		readable := health.Readable(&h, now)
		switch {
		case strings.HasPrefix(effect, "All files can be read"):
			require.Empty(t, health.ObstacleToHandover(&h, false, now), effect)
		case strings.Contains(effect, "cannot tell"):
			require.Equal(t, adminapi.ReadableUnknown, readable, effect)
		case strings.Contains(effect, "cannot be read"), strings.Contains(effect, "No file can be read") && !lacksGateway(st):
			require.True(t, adminapi.LacksData(readable) || h.HasLost, effect)
		case strings.HasPrefix(effect, "Files can be read, but"):
			require.NotEmpty(t, health.ObstacleToHandover(&h, true, now), effect)
		}
	}
}

func TestACopyIsCalledCompleteOnlyIfItCanBeRead(t *testing.T) {
	now := time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)
	for words, h := range map[string]*adminapi.SiteHealth{
		"release 0.4":                nil,
		"its last report is from":    {Checked: now.Add(-time.Hour)},
		"cannot tell":                {Checked: now, IsUnsure: true},
		"CANNOT READ":                {Checked: now, HasUnreadable: true},
		`"b/k" is damaged there`:     {Checked: now, Damaged: 1, DamagedKeys: []string{"b/k"}},
		"knows of no fault":          {Checked: now},
		"has less redundancy than i": {Checked: now, IsDegraded: true},
	} {
		c := health.Assess(health.Completeness{CompleteUpTo: now}, h, now)
		source := &adminapi.SourceStatus{State: adminapi.SiteSending, CompleteUpTo: c.CompleteUpTo, Except: c.Except, Readable: c.Readable, Health: h}
		text := replicationText(&adminapi.ReplicationOverview{Time: now, Source: source})
		require.Contains(t, text, words)
		require.Equal(t, c.Readable == adminapi.ReadableYes, strings.Contains(text, "is complete up to 2027-03-01T12:00:00Z (a second ago).\n"), text)

		standby := &adminapi.StandbyStatus{State: adminapi.SiteStandby, LastContact: now, SourceHealth: h}
		require.Contains(t, replicationText(&adminapi.ReplicationOverview{Time: now, Standby: standby}), words)
	}
}

func TestTheStandbyOfAHeldSourceSaysUpToWhenItWasComplete(t *testing.T) {
	now := time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)
	standby := &adminapi.StandbyStatus{State: adminapi.SiteStandby, LastContact: now, WasCompleteUpTo: now.Add(-time.Hour), IsSourceHeld: true}
	require.Regexp(t, "(?s)source was recovered.*was complete up to 2027-03-01T11:00:00Z", replicationText(&adminapi.ReplicationOverview{Time: now, Standby: standby}))
}

func TestATimeInTheFutureHasNoAge(t *testing.T) {
	now := time.Now()
	require.Contains(t, MomentText(now.Add(10*time.Minute), now), "10 minutes in the future")
}
