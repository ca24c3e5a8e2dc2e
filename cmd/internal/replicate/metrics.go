package replicate

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"catena/cmd/internal/base/gauge"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/remote"
	"catena/cmd/internal/replicate/rule"
)

// labels are those of all metrics. The slice is read-only.
var labels = []string{"bucket", "target"}

// metrics implements prometheus.Collector. The gauges describe the cluster, and the counters this gateway.
type metrics struct {
	reports                  func() []adminapi.ReplicationStatus
	gauges                   gauge.Table[*adminapi.ReplicationStatus]
	objects, bytes, failures *prometheus.CounterVec
}

func newMetrics(reports func() []adminapi.ReplicationStatus) *metrics {
	type report = adminapi.ReplicationStatus
	m := &metrics{reports: reports, gauges: gauge.Table[*report]{Labels: labels}}
	add := m.gauges.Add
	isIn := func(states ...string) func(*report) float64 {
		return func(r *report) float64 { return gauge.Flag(slices.Contains(states, r.State)) }
	}
	add("catena_s3_replication_complete_timestamp_seconds",
		"Time before which the target has confirmed every change, or 0 during the first copy and after a difference was found. Each gateway reports the cluster.",
		func(r *report) float64 { return gauge.Timestamp(r.CompleteUpTo) })
	add("catena_s3_replication_lag_seconds", "Age of the oldest change that waits for the target.",
		func(r *report) float64 { return gauge.Age(r.PendingSince) })
	add("catena_s3_replication_pending", "Changes that wait for the target.", func(r *report) float64 { return float64(r.Pending) })
	add("catena_s3_replication_failed", "Changes that could not be copied. `catena replicate status BUCKET` lists them.",
		func(r *report) float64 { return float64(r.Failed) })
	add("catena_s3_replication_failing", "1 if the target is offline, refuses this source, or does not accept some objects.",
		isIn(adminapi.ReplicationFailing, adminapi.ReplicationOffline, adminapi.ReplicationRefused))
	add("catena_s3_replication_paused", "1 if an operator or a recovery has paused the replication.", isIn(adminapi.ReplicationPaused, adminapi.ReplicationHeld))
	add("catena_s3_replication_compared_timestamp_seconds", "End of the last whole comparison of both sides, or 0.", func(r *report) float64 {
		if r.Compared == nil {
			return 0
		}
		return gauge.Timestamp(r.Compared.Finished)
	})
	counter := func(name, help string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	}
	m.objects = counter("catena_s3_replication_copied_objects_total", "Versions that this gateway has sent, and the target has confirmed.")
	m.bytes = counter("catena_s3_replication_copied_bytes_total", "Bytes of the versions that this gateway has sent, and the target has confirmed.")
	m.failures = counter("catena_s3_replication_errors_total", "Attempts of this gateway to copy a key that have failed.")
	return m
}

func (m *metrics) counters() []*prometheus.CounterVec {
	return []*prometheus.CounterVec{m.objects, m.bytes, m.failures}
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(out chan<- *prometheus.Desc) {
	m.gauges.Describe(out)
	for _, c := range m.counters() {
		c.Describe(out)
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(out chan<- prometheus.Metric) {
	seen := map[[2]string]bool{} // a deleted bucket and its successor can have the same labels
	for _, r := range m.reports() {
		id := [2]string{r.Bucket, r.Target}
		if r.State == adminapi.ReplicationInactive || seen[id] {
			continue
		}
		seen[id] = true
		m.gauges.Collect(out, &r, id[:]...)
	}
	for _, c := range m.counters() {
		c.Collect(out)
	}
}

func (m *metrics) countCopied(r *rule.Replication, work remote.Work) {
	m.objects.WithLabelValues(r.Bucket, r.Target.URL()).Add(float64(work.Objects))
	m.bytes.WithLabelValues(r.Bucket, r.Target.URL()).Add(float64(work.Bytes))
}

func (m *metrics) countFailure(r *rule.Replication) {
	m.failures.WithLabelValues(r.Bucket, r.Target.URL()).Inc()
}

func (m *metrics) forget(r *rule.Replication) {
	for _, c := range m.counters() {
		c.DeleteLabelValues(r.Bucket, r.Target.URL())
	}
}
