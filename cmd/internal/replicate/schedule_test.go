package replicate_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/replicate"
	"catena/cmd/internal/replicate/rule"
)

// The test counts the requests of real checks, and multiplies them with the checks that the default schedule has in a month.
func TestAnIdleMonthStaysWithinTheEstimate(t *testing.T) {
	t.Parallel()
	const checksInAMonth, counted = 30 * 24 / 3, 5
	for name, isRefused := range map[string]func(*http.Request) bool{
		"an ordinary store": func(*http.Request) bool { return false },
		"keys with few rights": func(r *http.Request) bool {
			return isRecord(r) || r.URL.Query().Has("versioning")
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, plain)
			w.restart(func(c *replicate.Config) { c.ForeignSchedule = replicate.Schedule{} })
			w.from.enableLock()
			w.from.do("PUT a/sample", "s", "X-Amz-Tagging", "a=b")
			w.refuseIf(http.StatusForbidden, "AccessDenied", isRefused)
			notes := strings.Join(w.add(rule.Rule{Prefix: "a/"}, rule.Rule{Prefix: "b/"}).Notes, " ")
			estimate, err := strconv.Atoi(regexp.MustCompile(`at most (\d+) requests`).FindStringSubmatch(notes)[1])
			require.NoError(t, err)
			require.LessOrEqual(t, estimate, 3000)
			require.Contains(t, notes, "every 7 days")

			w.restart(func(c *replicate.Config) {
				c.ForeignSchedule = replicate.Schedule{Check: 2 * checkEvery, Compare: time.Hour}
			})
			w.awaitComparison()
			w.awaitRest()
			first := w.count("HEAD /data/a/sample") + 2
			w.await(func(status) bool { return w.count("HEAD /data/a/sample") > first+counted })
			month := checksInAMonth * w.countBetween("HEAD /data/a/sample", first, first+counted) / counted
			t.Logf("%d requests a month", month)
			require.LessOrEqual(t, month, estimate)
		})
	}
}

// countBetween returns the number of all requests between two occurrences of one.
func (w *world) countBetween(request string, first, last int) (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	seen := 0
	for _, line := range w.requests {
		if line == request {
			seen++
		}
		if first <= seen && seen < last {
			n++
		}
	}
	return n
}

// awaitQuiet waits until the target has got no request for a time.
func (w *world) awaitQuiet(d time.Duration) {
	w.await(func(status) bool {
		before := w.count("")
		time.Sleep(d)
		return before == w.count("")
	})
}

// At a Catena, the longest pause between two attempts is 90 checks.
func TestAKeyThatFailsForGoodCostsEverFewerRequests(t *testing.T) {
	const every = 10 * time.Millisecond
	w := newWorld(t, plain)
	w.restart(func(c *replicate.Config) { c.ForeignSchedule, c.CheckEvery = replicate.Schedule{}, every })
	w.copied("v", rule.Rule{})
	w.refuseIf(http.StatusForbidden, "AccessDenied", isPut)
	w.from.do("PUT denied", "d")
	w.await(func(s status) bool { return s.Failed > 0 && w.count("PUT /data/denied") >= 3 })
	w.awaitQuiet(200 * every)
	w.heal()
	w.awaitEqual()
}

func TestAnIdleTargetIsLeftAloneUntilThereIsWork(t *testing.T) {
	w := newWorld(t, plain)
	w.restart(func(c *replicate.Config) { c.ForeignSchedule = replicate.Schedule{} })
	w.copied("v", rule.Rule{})
	w.awaitRest()
	w.awaitQuiet(10 * checkEvery)
	checked := w.status().CheckedAt
	require.NotZero(t, checked)
	w.from.do("PUT k", "work")
	w.requireEqual()
	w.await(func(s status) bool { return s.CheckedAt.After(checked) })
}

func TestAChangeOfTheSampleCausesAtMostOneComparison(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*site){
		"a tag":       func(s *site) { s.tag("k", "scanned") },
		"metadata":    func(s *site) { s.do("PUT k", "v", "X-Amz-Meta-Scanned", "yes") },
		"other bytes": func(s *site) { s.do("PUT k", "w") },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, plain)
			w.restart(func(c *replicate.Config) { c.ForeignSchedule.Compare = time.Hour })
			w.copied("v", rule.Rule{})
			awaitChecks := func() status {
				heads := w.count("HEAD /data/k")
				return w.await(func(s status) bool { return w.count("HEAD /data/k") >= heads+15 && s.Comparing == nil })
			}
			awaitChecks()
			change(w.to())
			compared := awaitChecks().Compared
			require.Equal(t, fmt.Sprint(compared), fmt.Sprint(awaitChecks().Compared))
			require.Equal(t, "v", w.to().read("k"))
		})
	}
}
