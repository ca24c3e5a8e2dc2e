package scrub

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"catena/chain"
)

// Status describes the scrub of a store.
type Status struct {
	// Began is zero unless a pass is running. It has read Bytes, and BytesLeft is an estimate. Error is why it cannot continue.
	Began            time.Time
	Bytes, BytesLeft int64
	Error            string
	// Deadline is when a running background pass is due to end.
	Deadline time.Time
	// Next is when the next pass is due. It is zero while one runs, or if only requested passes run.
	Next time.Time
	// IntervalSeconds is the time between the beginnings of two passes, or 0 if only requested passes run.
	IntervalSeconds int64
	// LastBegan and LastEnded are zero until a pass is complete. It has verified everything that existed at LastBegan.
	// LastFound counts the damage that was found meanwhile, repaired or not.
	LastBegan, LastEnded time.Time
	LastBytes            int64
	LastFound            uint64
	// LastDamagedReads is Faults.DamagedReads at LastEnded.
	LastDamagedReads uint64
	// Requests has the latest ids given to Request. Their passes are complete unless Requested or Stopped is set.
	Requests  []string
	Requested bool
	Stopped   bool
	// Problems describes what is still damaged, and what a check could not verify.
	Problems []string
}

// Status returns the current status.
func (s *Scrubber) Status() Status {
	s.mu.Lock()
	out := s.status
	out.Requests, out.Requested = appendRecent(out.Requests, s.requests), out.Requested || len(s.requests) > 0
	s.mu.Unlock()
	out.Problems = slices.Concat(s.target.Unrepaired(), out.Problems)
	return out
}

// VerifiedAt returns the start of the last complete pass. ok reports whether the record with the given number existed then.
// It is safe for concurrent use.
func (s *Scrubber) VerifiedAt(record uint64) (at time.Time, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status.LastBegan, record < s.lastPosition
}

// publish makes the state visible to Status.
func (s *Scrubber) publish() {
	p, last := &s.state.Pass, &s.state.Last
	out := Status{
		Began: p.Began, Bytes: p.Bytes, Requests: s.state.Requests, Requested: p.Requested, Stopped: s.state.Stopped, Deadline: p.Deadline,
		LastBegan: last.Began, LastEnded: last.Ended, LastBytes: last.Bytes, LastFound: last.Found, LastDamagedReads: last.DamagedReads,
	}
	interval := s.cfg.interval()
	out.IntervalSeconds = int64(interval / time.Second)
	if p.exists() {
		out.BytesLeft = p.bytesLeft(s.size)
	} else if interval > 0 {
		out.Next = s.state.nextPass(time.Now(), interval, s.target.Faults())
	}
	if s.stepErr != nil {
		out.Error = s.stepErr.Error()
	}
	for _, c := range s.cfg.Checks {
		out.Problems = append(out.Problems, s.state.Problems[c.Name]...)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status = out
	s.lastPosition = last.Cursor.Position
}

// Collector exports the status of each store that it returns as metrics.
type Collector func() map[chain.StoreID]Status

func describe(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("catena_store_scrub_"+name, help, []string{"store"}, nil)
}

var gauges = map[*prometheus.Desc]func(Status) int64{
	describe("verified_timestamp_seconds", "Start of the last complete pass, or 0."): func(s Status) int64 { return max(s.LastBegan.Unix(), 0) },
	describe("left_bytes", "Estimate of what the running pass has yet to read."):     func(s Status) int64 { return s.BytesLeft },
	describe("interval_seconds", "Time between the starts of two passes, or 0."):     func(s Status) int64 { return s.IntervalSeconds },
	describe("found", "Damage that was found during the last complete pass."):        func(s Status) int64 { return int64(s.LastFound) },
	describe("problems", "Damage that is not repaired, and checks that failed."):     func(s Status) int64 { return int64(len(s.Problems)) },
}

// Describe implements prometheus.Collector.
func (c Collector) Describe(out chan<- *prometheus.Desc) {
	for desc := range gauges {
		out <- desc
	}
}

// Collect implements prometheus.Collector.
func (c Collector) Collect(out chan<- prometheus.Metric) {
	for id, status := range c() {
		for desc, value := range gauges {
			out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(value(status)), id.String()[:8])
		}
	}
}
