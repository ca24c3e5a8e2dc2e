package bench

import (
	"maps"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// maxLatency is the maximum latency in a histogram.
const maxLatency = 10 * time.Minute

// tally has the measurements of one kind of operation.
type tally struct {
	ops, bytes, items int64
	latency           *hdrhistogram.Histogram // microseconds
	errors            map[string]int64
	// sample has an error message for each code.
	sample map[string]string
	// refusals has the latencies of 503 SlowDown. It is nil if there were none.
	refusals *hdrhistogram.Histogram
}

func newHistogram() *hdrhistogram.Histogram { return hdrhistogram.New(1, maxLatency.Microseconds(), 3) }

func record(h *hdrhistogram.Histogram, took time.Duration) {
	_ = h.RecordValue(min(max(took.Microseconds(), 1), maxLatency.Microseconds())) // within range
}

func newTally() *tally {
	return &tally{latency: newHistogram(), errors: map[string]int64{}, sample: map[string]string{}}
}

// addSuccess records a successful operation.
func (t *tally) addSuccess(took time.Duration, bytes, items int64) {
	t.ops++
	t.bytes += bytes
	t.items += items
	record(t.latency, took)
}

// addRefusal records the latency of a 503 SlowDown.
func (t *tally) addRefusal(took time.Duration) { record(t.refusalLatency(), took) }

func (t *tally) refusalLatency() *hdrhistogram.Histogram {
	if t.refusals == nil {
		t.refusals = newHistogram()
	}
	return t.refusals
}

// addError records a failed operation.
func (t *tally) addError(err error) {
	code := errorCode(err)
	t.errors[code]++
	if _, ok := t.sample[code]; !ok {
		t.sample[code] = err.Error()
	}
}

func (t *tally) merge(o *tally) {
	t.ops += o.ops
	t.bytes += o.bytes
	t.items += o.items
	t.latency.Merge(o.latency)
	if o.refusals != nil {
		t.refusalLatency().Merge(o.refusals)
	}
	for code, n := range o.errors {
		t.errors[code] += n
		if _, ok := t.sample[code]; !ok {
			t.sample[code] = o.sample[code]
		}
	}
}

// tallies has a tally for each kind of operation.
type tallies map[string]*tally

func (ts tallies) of(kind string) *tally {
	if ts[kind] == nil {
		ts[kind] = newTally()
	}
	return ts[kind]
}

func (ts tallies) merge(o tallies) {
	for kind, t := range o {
		ts.of(kind).merge(t)
	}
}

// total returns the sum of all kinds.
func (ts tallies) total() *tally {
	sum := newTally()
	for _, t := range ts {
		sum.merge(t)
	}
	return sum
}

// Latency summarizes latencies in milliseconds.
type Latency struct {
	Mean float64 `json:"mean"`
	P50  float64 `json:"p50"`
	P90  float64 `json:"p90"`
	P99  float64 `json:"p99"`
	P999 float64 `json:"p999"`
	Max  float64 `json:"max"`
}

func summarize(h *hdrhistogram.Histogram) Latency {
	ms := func(us int64) float64 { return float64(us) / 1000 }
	return Latency{Mean: h.Mean() / 1000, P50: ms(h.ValueAtQuantile(50)), P90: ms(h.ValueAtQuantile(90)), P99: ms(h.ValueAtQuantile(99)), P999: ms(h.ValueAtQuantile(99.9)), Max: ms(h.Max())}
}

func (t *tally) errorsOrNil() (map[string]int64, map[string]string) {
	if len(t.errors) == 0 {
		return nil, nil
	}
	return maps.Clone(t.errors), maps.Clone(t.sample)
}
