package activity

import (
	"math"
	"net/http"
	"strings"
	"time"

	"catena/s3api/audit"
	"catena/s3api/edge"
)

// Sample counts the requests that ended in an interval.
type Sample struct {
	Reads, Writes              int64
	ClientErrors, ServerErrors int64
	Received, Sent             int64
	FirstByte                  Histogram `json:",omitzero"`
	// Used and Free are the space of the whole cluster. Both are zero if it was not measured in the interval.
	Used, Free int64
}

func (s *Sample) count(ev *edge.Event) {
	if isWrite(ev.Op.String()) {
		s.Writes++
	} else {
		s.Reads++
	}
	switch {
	case ev.Status >= 500 && ev.Status != http.StatusNotImplemented, ev.Abort == edge.AbortServer:
		s.ServerErrors++
	case ev.Status >= 400 && !audit.IsExpected(ev.Via, ev.Status):
		s.ClientErrors++
	}
	s.Received += ev.Received
	s.Sent += ev.Sent
	s.FirstByte.add(ev.FirstByte)
}

func isWrite(operation string) bool {
	for _, verb := range [...]string{"Put", "Upload", "Delete", "Copy", "Create", "Complete", "Abort", "Post"} {
		if strings.HasPrefix(operation, verb) {
			return true
		}
	}
	return false
}

// Merge adds the sample of a later interval, or of another gateway.
func (s *Sample) Merge(o *Sample) {
	s.Reads += o.Reads
	s.Writes += o.Writes
	s.ClientErrors += o.ClientErrors
	s.ServerErrors += o.ServerErrors
	s.Received += o.Received
	s.Sent += o.Sent
	for i, n := range o.FirstByte {
		s.FirstByte[i] += n
	}
	if o.Used+o.Free > 0 {
		s.Used, s.Free = o.Used, o.Free
	}
}

// Histogram counts durations. Bucket i begins at shortest × √2^i. The first and the last one also have all beyond them.
// Gateways exchange histograms, so these bounds must not change.
type Histogram [48]int64

const shortest = 25 * time.Microsecond

func (h *Histogram) add(d time.Duration) {
	h[min(int(2*math.Log2(float64(max(d, shortest))/float64(shortest))), len(h)-1)]++
}

// Quantile estimates the duration below which the part q of all lie. It returns 0 for an empty histogram.
func (h *Histogram) Quantile(q float64) time.Duration {
	var total int64
	for _, n := range h {
		total += n
	}
	rank := q * float64(total)
	for i, n := range h {
		if n > 0 && rank <= float64(n) {
			return time.Duration(float64(shortest) * math.Exp2((float64(i)+rank/float64(n))/2))
		}
		rank -= float64(n)
	}
	return 0
}
