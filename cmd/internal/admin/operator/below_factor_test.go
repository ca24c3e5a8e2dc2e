package operator

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

func TestScrapesShareCountsAndDoNotWaitForAbsentNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leads, results := true, make(chan int64, 1)
		defer close(results)
		reg := prometheus.NewRegistry()
		reg.MustRegister(&belowFactor{leads: func() bool { return leads }, count: func() map[string]int64 { return map[string]int64{"chunks": <-results} }})
		scrapeAfter := func(d time.Duration) (values []float64) {
			time.Sleep(d)
			families, err := reg.Gather()
			require.NoError(t, err)
			for _, f := range families {
				values = append(values, f.GetMetric()[0].GetGauge().GetValue())
			}
			return values
		}
		results <- 1
		require.Equal(t, []float64{1}, scrapeAfter(0))
		results <- 2
		require.Equal(t, []float64{1}, scrapeAfter(countEvery/2), "no count is due")
		require.Equal(t, []float64{2}, scrapeAfter(countEvery))
		require.Equal(t, []float64{2}, scrapeAfter(countEvery), "the count hangs")
		require.Empty(t, scrapeAfter(countMaxAge))
		results <- 3
		require.Equal(t, []float64{3}, scrapeAfter(time.Second))
		leads = false
		require.Empty(t, scrapeAfter(0))
	})
}
