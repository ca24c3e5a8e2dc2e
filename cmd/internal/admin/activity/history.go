package activity

import (
	"fmt"
	"sync"
	"time"

	"catena/s3api/edge"
)

const keptMinutes = 24 * 60

// SpaceInterval is how often a gateway measures the space of the cluster.
const SpaceInterval = 5 * time.Minute

// History keeps a Sample for each minute of the last day. It is safe for concurrent use.
type History struct {
	since time.Time

	mu sync.Mutex
	// minutes is a ring. A minute in which nothing happens takes no memory.
	minutes [keptMinutes]*minute
}

type minute struct {
	number uint64
	Sample
}

func minuteOf(t time.Time) uint64 { return uint64(t.Unix() / 60) }

// NewHistory returns a history that begins now.
func NewHistory() *History { return &History{since: time.Now()} }

func (h *History) update(change func(*Sample)) {
	now := minuteOf(time.Now())
	h.mu.Lock()
	defer h.mu.Unlock()
	m := &h.minutes[now%keptMinutes]
	if *m == nil || (*m).number != now {
		*m = &minute{number: now}
	}
	change(&(*m).Sample)
}

// SetSpace records the space of the cluster.
func (h *History) SetSpace(used, free int64) {
	h.update(func(s *Sample) { s.Used, s.Free = used, free })
}

// Observer returns an observer that counts each request, and passes all events on to next.
func (h *History) Observer(next edge.Observer) edge.Observer { return observer{next, h} }

type observer struct {
	edge.Observer
	history *History
}

// RequestDone implements edge.Observer.
func (o observer) RequestDone(ev edge.Event) {
	o.Observer.RequestDone(ev)
	o.history.update(func(s *Sample) { s.count(&ev) })
}

// Range is Count intervals of the length Step.
type Range struct {
	Start time.Time
	Step  time.Duration
	Count int
}

// Last returns the range of a length whose last interval contains now. step must be a whole number of minutes.
func Last(length, step time.Duration, now time.Time) Range {
	return Range{Start: now.Truncate(step).Add(step - length), Step: step, Count: int(length / step)}
}

// At returns the start of an interval.
func (r Range) At(i int) time.Time { return r.Start.Add(time.Duration(i) * r.Step) }

// Series has a sample for each interval of a Range.
type Series struct {
	// Since is when the first gateway began to count, and AllSince when the last one did.
	Since, AllSince time.Time
	Samples         []Sample
}

// Read returns the samples of a range.
func (h *History) Read(r Range) (Series, error) {
	step := int(r.Step / time.Minute)
	if step < 1 || r.Count < 1 || r.Count > keptMinutes/step {
		return Series{}, fmt.Errorf("history of %d intervals of %s: want between a minute and a day", r.Count, r.Step)
	}
	out := Series{Since: h.since, AllSince: h.since, Samples: make([]Sample, r.Count)}
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range r.Count * step {
		number := minuteOf(r.Start) + uint64(i)
		if m := h.minutes[number%keptMinutes]; m != nil && m.number == number {
			out.Samples[i/step].Merge(&m.Sample)
		}
	}
	return out, nil
}

// Merge adds the series of another gateway for the same range.
func (s *Series) Merge(o Series) {
	if s.Since.IsZero() || o.Since.Before(s.Since) {
		s.Since = o.Since
	}
	if o.AllSince.After(s.AllSince) {
		s.AllSince = o.AllSince
	}
	for i := range min(len(s.Samples), len(o.Samples)) {
		s.Samples[i].Merge(&o.Samples[i])
	}
}
