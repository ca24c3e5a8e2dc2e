package notify

import (
	"github.com/prometheus/client_golang/prometheus"

	"catena/cmd/internal/base/gauge"
)

func newDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, []string{"target"}, nil)
}

// gauges come from the report, so each gateway has the values of the whole cluster. The table is read-only.
var gauges = newGauges()

func newGauges() *gauge.Table[*TargetReport] {
	gauges := &gauge.Table[*TargetReport]{Labels: []string{"target"}}
	gauges.Add("catena_s3_events_backlog", "Events that wait for a target in the whole cluster. Like the other gauges of events, it is the same on every gateway.",
		func(t *TargetReport) float64 { return float64(t.Backlog) })
	gauges.Add("catena_s3_events_backlog_bytes", "Bytes of the events that wait for a target, counting one copy.",
		func(t *TargetReport) float64 { return float64(t.BacklogBytes) })
	gauges.Add("catena_s3_events_backlog_fill_ratio", "The part of its bound that the fullest backlog of a target has reached. At 1, further events are dropped.",
		func(t *TargetReport) float64 { return t.Fill })
	gauges.Add("catena_s3_events_backlog_lacks_space", "1 if events wait for a target on disks with little free space, which lowers the bound.",
		func(t *TargetReport) float64 { return gauge.Flag(t.LacksSpace) })
	gauges.Add("catena_s3_events_backlog_age_seconds", "Age of the oldest event that waits for a target, or 0.",
		func(t *TargetReport) float64 { return gauge.Age(t.Oldest) })
	gauges.Add("catena_s3_events_dropped", "Events that were lost because a backlog was at its bound, since an operator last acknowledged that.",
		func(t *TargetReport) float64 { return float64(t.Dropped) })
	gauges.Add("catena_s3_events_set_aside", "Messages that a target has refused, and that wait for an operator.",
		func(t *TargetReport) float64 { return float64(t.SetAside) })
	gauges.Add("catena_s3_events_target_failing", "1 if events wait for a target, and the last attempt to send has failed or none can be made.",
		func(t *TargetReport) float64 { return gauge.Flag(t.IsFailing || t.Problem != "" && t.Backlog > 0) })
	gauges.Add("catena_s3_events_target_missing", "1 if rules name a target that does not exist, or that the environment of a gateway lacks.",
		func(t *TargetReport) float64 {
			return gauge.Flag(len(t.MissingAt) > 0 && (len(t.Buckets) > 0 || t.Backlog > 0))
		})
	return gauges
}

var counters = []struct {
	desc  *prometheus.Desc
	value func(*health) uint64
}{
	{newDesc("catena_s3_events_delivered_total", "Messages from this gateway that a target has confirmed."),
		func(h *health) uint64 { return h.delivered.Load() }},
	{newDesc("catena_s3_events_failures_total", "Attempts of this gateway to send the event of a write that have failed."),
		func(h *health) uint64 { return h.failures.Load() }},
	{newDesc("catena_s3_events_reads_dropped_total", "Events of reads that this gateway could not deliver. They are not retried."),
		func(h *health) uint64 { return h.droppedReads.Load() }},
}

// collector exports the metrics of the targets that exist now, so a removed target leaves no series.
type collector struct{ s *Service }

// Describe implements prometheus.Collector.
func (c collector) Describe(out chan<- *prometheus.Desc) {
	gauges.Describe(out)
	for _, n := range counters {
		out <- n.desc
	}
}

// Collect implements prometheus.Collector.
func (c collector) Collect(out chan<- prometheus.Metric) {
	for _, t := range c.s.LastReport().Targets {
		gauges.Collect(out, &t, string(t.ID()))
	}
	for id, snd := range c.s.senders.peek() {
		for _, n := range counters {
			out <- prometheus.MustNewConstMetric(n.desc, prometheus.CounterValue, float64(n.value(snd.health)), string(id))
		}
	}
}
