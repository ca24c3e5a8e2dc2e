package replicate_test

import (
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/replicate"
	"catena/cmd/internal/replicate/rule"
)

const metricPrefix = "catena_s3_replication_"

// scrape has the values of the metrics, by their names without metricPrefix.
type scrape map[string]float64

// awaitMetrics waits for the exact values in want, and returns all. Each series must have the labels by which the alerts group.
func (w *world) awaitMetrics(registry *prometheus.Registry, want scrape) (got scrape) {
	w.t.Helper()
	wantLabels := map[string]string{"bucket": bucket, "target": w.proxy.URL + "/" + bucket}
	require.EventuallyWithT(w.t, func(t *assert.CollectT) {
		families, err := registry.Gather()
		require.NoError(t, err)
		got = scrape{}
		for _, f := range families {
			require.Len(t, f.GetMetric(), 1)
			m, labels := f.GetMetric()[0], map[string]string{}
			for _, l := range m.GetLabel() {
				labels[l.GetName()] = l.GetValue()
			}
			require.Equal(t, wantLabels, labels)
			got[strings.TrimPrefix(f.GetName(), metricPrefix)] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
		require.Subset(t, got, want)
	}, patience, 10*time.Millisecond)
	return got
}

func unixSeconds(t time.Time) float64 { return float64(t.UnixMilli()) / 1000 }

func TestTheMetricsFollowACopy(t *testing.T) {
	w := newWorld(t, plain)
	registry := prometheus.NewRegistry()
	w.restart(func(c *replicate.Config) { c.Registerer = registry })
	began := time.Now()
	w.add(rule.Rule{})
	w.awaitComplete()

	require.NoError(t, w.SetPaused(t.Context(), bucket, "", true))
	w.from.do("PUT one", "12345")
	w.from.do("PUT two", "678")
	s := w.status()
	require.NotZero(t, s.CompleteUpTo)
	age := time.Since(s.PendingSince)
	got := w.awaitMetrics(registry, scrape{"paused": 1, "failing": 0, "pending": 2, "failed": 0, "complete_timestamp_seconds": unixSeconds(s.CompleteUpTo)})
	require.GreaterOrEqual(t, got["lag_seconds"], age.Seconds())
	require.LessOrEqual(t, got["lag_seconds"], time.Since(s.PendingSince).Seconds())
	require.GreaterOrEqual(t, got["compared_timestamp_seconds"], unixSeconds(began))
	require.LessOrEqual(t, got["compared_timestamp_seconds"], unixSeconds(time.Now()))
	require.Zero(t, got["copied_objects_total"])

	w.refuseIf(http.StatusForbidden, "AccessDenied", func(r *http.Request) bool { return isPut(r) && strings.HasSuffix(r.URL.Path, "/two") })
	require.NoError(t, w.SetPaused(t.Context(), bucket, "", false))
	got = w.awaitMetrics(registry, scrape{"paused": 0, "failing": 1, "pending": 0, "failed": 1, "copied_objects_total": 1, "copied_bytes_total": 5})
	require.Positive(t, got["errors_total"])

	w.heal()
	got = w.awaitMetrics(registry, scrape{"failing": 0, "pending": 0, "failed": 0, "lag_seconds": 0, "copied_objects_total": 2, "copied_bytes_total": 8})
	require.Greater(t, got["complete_timestamp_seconds"], unixSeconds(s.CompleteUpTo))
	w.await(func(s status) bool { return s.Copied.Bytes == 8 })

	w.cutLink()
	w.awaitMetrics(registry, scrape{"failing": 1, "failed": 0})

	for _, file := range []string{"alerts.yml", "dashboard.json"} {
		text, err := os.ReadFile("../../../deploy/monitoring/" + file)
		require.NoError(t, err)
		used := regexp.MustCompile(metricPrefix+`(\w+)`).FindAllStringSubmatch(string(text), -1)
		require.NotEmpty(t, used)
		for _, name := range used {
			require.Contains(t, got, name[1], "%s uses a metric that does not exist", file)
		}
	}
}
