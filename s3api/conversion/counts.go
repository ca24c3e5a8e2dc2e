package conversion

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// Counts is what a worker has done since it started.
type Counts struct {
	// Versions counts the versions whose conversion is complete. Bytes counts all bytes that were read.
	Versions, Bytes int64
	// Superseded counts the conversions that lost a race.
	Superseded, Failures int64
}

type counters struct{ versions, bytes, superseded, failures atomic.Int64 }

// Counts returns the worker's counts. It is safe for concurrent use.
func (w *Worker) Counts() Counts {
	c := &w.counters
	return Counts{Versions: c.versions.Load(), Bytes: c.bytes.Load(), Superseded: c.superseded.Load(), Failures: c.failures.Load()}
}

// register exports the counters as metrics.
func (c *counters) register(r prometheus.Registerer) {
	counter := func(name, help string, n *atomic.Int64) {
		opts := prometheus.CounterOpts{Namespace: "catena", Subsystem: "store_conversion", Name: name, Help: help}
		r.MustRegister(prometheus.NewCounterFunc(opts, func() float64 { return float64(n.Load()) }))
	}
	counter("versions_total", "Versions that were converted to or from erasure coding.", &c.versions)
	counter("bytes_total", "Bytes that were read for conversions.", &c.bytes)
	counter("superseded_total", "Conversions that ended because their version changed.", &c.superseded)
	counter("failures_total", "Conversions and scans that failed. They are retried.", &c.failures)
}
