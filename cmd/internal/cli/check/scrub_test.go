package check

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
)

func TestScrubIsHealthyOnlyIfAllIsVerified(t *testing.T) {
	require.True(t, scrubReportOf(fixture.ScrubbedStatus(func(*adminapi.Store) {}), "a").Healthy)
	for want, change := range map[string]func(*adminapi.Store){
		"it is absent":         func(s *adminapi.Store) { s.State, s.Alive = "absent", false },
		"it is not responding": func(s *adminapi.Store) { s.HangingSince = time.Now() },
		"older release":        func(s *adminapi.Store) { s.Scrub = nil },
		"has not received":     func(s *adminapi.Store) { s.Scrub.Requests = []string{"b"} },
		"was stopped":          func(s *adminapi.Store) { s.Scrub.Stopped = true },
		"cannot continue":      func(s *adminapi.Store) { s.Scrub.Requested, s.Scrub.Error = true, "denied" },
		"damaged chunks":       func(s *adminapi.Store) { s.Scrub.Problems = []string{"damaged chunks: 1"} },
		"failing":              func(s *adminapi.Store) { s.Space = &adminapi.Space{Failing: true} },
	} {
		r := scrubReportOf(fixture.ScrubbedStatus(change), "a")
		require.False(t, r.Healthy, want)
		require.Contains(t, r.Problems[0], want)
	}
}

func TestScrubWaitsForThePassAndItsRepairs(t *testing.T) {
	for repair, healthy := range map[time.Duration]bool{50 * time.Second: true, 70 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			end := time.Now().Add(5 * time.Minute)
			var shown strings.Builder
			w := scrubWaiter{repairTimeout: time.Minute, progress: cli.NewProgress(cli.Env{Stderr: &shown}), poll: func(context.Context) (scrubReport, error) {
				return scrubReportOf(fixture.ScrubbedStatus(func(s *adminapi.Store) {
					if s.Scrub.Requested = time.Now().Before(end); time.Since(end) < repair {
						s.Scrub.Problems = []string{"damaged chunks: 1"}
					}
				}), "a"), nil
			}}
			r, err := w.run(t.Context())
			require.NoError(t, err)
			require.Equal(t, healthy, r.Healthy)
			require.Regexp(t, `(?s)0%  .* verified, running on 1 store\n.*waiting for repairs \(gives up after 1m0s without progress\): .*damaged chunks: 1\n`, shown.String())
		})
	}
}

func TestScrubNamesResolvedKeys(t *testing.T) {
	r := scrubReportOf(adminapi.Status{DamagedObjects: []adminapi.DamagedObject{{Key: "done", Resolved: true}, {Key: "lost"}}}, "")
	require.Regexp(t, `already replaced.*\n.*\n.*"done"\n$`, r.text())
}
