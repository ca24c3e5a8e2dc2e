package main

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/admin"
	"catena/master"
)

func (f *fakeCluster) Scrub(context.Context, admin.ScrubRequest) (admin.ScrubResponse, error) {
	return admin.ScrubResponse{}, nil
}

// scrubbedStatus returns a healthy status in which request "a" is complete, after a change to its store.
func scrubbedStatus(change func(*admin.Store)) admin.Status {
	s := admin.Store{ID: "0123456789", State: "live", Alive: true, Replicas: 1, Scrub: &admin.Scrub{Requests: []string{"a"}}}
	change(&s)
	return admin.Status{Leader: s.ID, Chains: 1, Stores: []admin.Store{s, {State: "replaced"}}}
}

func TestScrubIsHealthyOnlyIfAllIsVerified(t *testing.T) {
	require.True(t, scrubReportOf(scrubbedStatus(func(*admin.Store) {}), "a").Healthy)
	for want, change := range map[string]func(*admin.Store){
		"it is absent":         func(s *admin.Store) { s.State, s.Alive = "absent", false },
		"it is not responding": func(s *admin.Store) { s.HangingSince = time.Now() },
		"older release":        func(s *admin.Store) { s.Scrub = nil },
		"has not received":     func(s *admin.Store) { s.Scrub.Requests = []string{"b"} },
		"was stopped":          func(s *admin.Store) { s.Scrub.Stopped = true },
		"cannot continue":      func(s *admin.Store) { s.Scrub.Requested, s.Scrub.Error = true, "denied" },
		"damaged chunks":       func(s *admin.Store) { s.Scrub.Problems = []string{"damaged chunks: 1"} },
		"failing":              func(s *admin.Store) { s.Space = &admin.Space{Failing: true} },
	} {
		r := scrubReportOf(scrubbedStatus(change), "a")
		require.False(t, r.Healthy, want)
		require.Contains(t, r.Problems[0], want)
	}
}

func TestScrubWaitsForThePassAndItsRepairs(t *testing.T) {
	for repair, healthy := range map[time.Duration]bool{50 * time.Second: true, 70 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			end := time.Now().Add(5 * time.Minute)
			var shown strings.Builder
			w := scrubWaiter{repairTimeout: time.Minute, progress: &progress{w: &shown}, poll: func(context.Context) (scrubReport, error) {
				return scrubReportOf(scrubbedStatus(func(s *admin.Store) {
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

func TestStatusShowsAFailingDisk(t *testing.T) {
	for intent, want := range map[string]string{"": "NOT being drained", admin.ActionDrain: "replicas move"} {
		st := scrubbedStatus(func(s *admin.Store) { s.Space, s.Intent = &admin.Space{Failing: true}, intent })
		addDiskAdvice(&replacements{stores: st.Stores}, 0, &nodeView{})
		var b strings.Builder
		printAdvice(&b, st.Stores)
		require.Contains(t, b.String(), "failing\n")
		require.Contains(t, b.String(), want)
	}
}

func TestAdviceReflectsAFinishedScrub(t *testing.T) {
	stores := []admin.Store{{Alive: true, Space: &admin.Space{DamagedReads: 1}, Scrub: &admin.Scrub{LastDamagedReads: 1}}}
	plan := planReplacements(stores, &master.Status{Stores: []master.StoreStatus{{Alive: true}}}, nil)
	require.Contains(t, damagedReadsAdvice(plan, 0), "1 read found damaged data on its disk; all of it is repaired")
	require.NotContains(t, damagedReadsAdvice(plan, 0), "scrub --wait")
	stores[0].Space.DamagedReads++
	require.Contains(t, damagedReadsAdvice(plan, 0), "more may be damaged")
}

func TestStatusAgreesWithKnownDamage(t *testing.T) {
	require.Contains(t, belowText(admin.Status{Below: 1, DamagedObjects: []admin.DamagedObject{{}}}), "only the damaged objects")
	require.Contains(t, lastCopyAdvice(&master.StoreStatus{OnlyCopy: 1}, 3, true), "waiting does not repair them")
	require.Contains(t, failingAdvice(&admin.Store{Intent: admin.ActionDrain}), "no replicas left")
}
