package gauge

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Table has the gauges of one kind of report. They all have the same labels.
type Table[Report any] struct {
	Labels []string
	rows   []row[Report]
}

type row[Report any] struct {
	desc  *prometheus.Desc
	value func(Report) float64
}

// Add defines a gauge. It must not be called once the table is in use.
func (t *Table[Report]) Add(name, help string, value func(Report) float64) {
	t.rows = append(t.rows, row[Report]{prometheus.NewDesc(name, help, t.Labels, nil), value})
}

// Describe is like that of prometheus.Collector.
func (t *Table[Report]) Describe(out chan<- *prometheus.Desc) {
	for _, g := range t.rows {
		out <- g.desc
	}
}

// Collect sends the values of one report.
func (t *Table[Report]) Collect(out chan<- prometheus.Metric, r Report, labelValues ...string) {
	for _, g := range t.rows {
		out <- prometheus.MustNewConstMetric(g.desc, prometheus.GaugeValue, g.value(r), labelValues...)
	}
}

// Flag returns 1 for true, and 0 for false.
func Flag(isSet bool) float64 {
	if isSet {
		return 1
	}
	return 0
}

// Timestamp returns the seconds since 1970, or 0 for the zero time.
func Timestamp(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixMilli()) / 1000
}

// Age returns the seconds since t, or 0 for the zero time. It is never negative, although t may come from another host's clock.
func Age(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return max(time.Since(t).Seconds(), 0)
}
