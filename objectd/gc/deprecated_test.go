package gc

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

func TestDeprecatedMetricsHaveTheCurrentValues(t *testing.T) {
	c, reg := newChains(t), prometheus.NewRegistry()
	c.put(1, "a", 5)
	c.delete("a")
	w := c.worker(func(cfg *Config) { cfg.Registry = reg })
	c.now = c.now.Add(time.Hour)
	_, err := w.Pass(ctx)
	require.NoError(t, err)

	families, err := reg.Gather()
	require.NoError(t, err)
	got, want := map[string]float64{}, map[string]float64{}
	for _, f := range families {
		got[f.GetName()] = f.Metric[0].GetCounter().GetValue() + f.Metric[0].GetGauge().GetValue()
	}
	for name, value := range map[string]float64{
		"chunks_removed_total": 5, "releases_done_total": 1, "failures_total": 0, "orphans_removed_total": 0, "release_age_seconds": 0,
	} {
		want["catena_store_gc_"+name], want["catena_gc_"+name] = value, value
	}
	require.Equal(t, want, got)
}
