package activity

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/s3api/audit"
	"catena/s3api/edge"
)

const (
	// MaxLimit is the largest Poll.Limit.
	MaxLimit = 2000
	// maxWatches bounds the memory of a Tracer, and its work for each request.
	maxWatches = 16
	// lease is how long a watch outlasts its last poll.
	lease = 10 * time.Second
)

// Poll asks for the requests since the last poll with the same fields. The first one begins a watch.
type Poll struct {
	// ID is a random text that the watcher chooses.
	ID string `json:"id"`
	Filter
	// Limit is the number of requests that a gateway keeps between two polls. It keeps the newest.
	Limit int `json:"limit"`
}

// Validate returns an error if the poll is malformed.
func (p Poll) Validate() error {
	if p.ID == "" || len(p.ID) > 64 || p.Limit < 1 || p.Limit > MaxLimit {
		return fmt.Errorf("want an id of 1 to 64 bytes, and a limit of 1 to %d", MaxLimit)
	}
	return p.Filter.Validate()
}

// Batch is the reply to a Poll.
type Batch struct {
	// Requests is in the order in which they ended.
	Requests []*Request `json:"requests"`
	// Skipped counts the requests above the limit.
	Skipped int `json:"skipped"`
	// Began is set if the poll has begun a watch, so that earlier requests are missing.
	Began bool `json:"began"`
}

// Merge adds the batch of another gateway.
func (b *Batch) Merge(o Batch) {
	b.Requests, b.Skipped, b.Began = append(b.Requests, o.Requests...), b.Skipped+o.Skipped, b.Began || o.Began
	slices.SortStableFunc(b.Requests, func(x, y *Request) int { return x.Time.Add(x.Duration).Compare(y.Time.Add(y.Duration)) })
}

// Tracer keeps requests for those who poll it. Without a watch, it costs a request one atomic load. It is safe for concurrent use.
type Tracer struct {
	host      string
	isTracing atomic.Bool

	mu      sync.Mutex
	watches map[Poll]*watch
}

type watch struct {
	batch  Batch
	expiry *time.Timer
}

// NewTracer returns a tracer for the gateway on a host.
func NewTracer(host string) *Tracer { return &Tracer{host: host, watches: map[Poll]*watch{}} }

// IsTracing implements edge.Tracer.
func (t *Tracer) IsTracing() bool { return t.isTracing.Load() }

// Trace implements edge.Tracer.
func (t *Tracer) Trace(e *audit.Entry, ev edge.Event) {
	r := &Request{Entry: *e, Gateway: t.host, Duration: ev.Total}
	r.Keys, r.Params = nil, nil
	t.mu.Lock()
	defer t.mu.Unlock()
	for p, w := range t.watches {
		if !p.matches(r) {
			continue
		}
		b := &w.batch
		if b.Requests = append(b.Requests, r); len(b.Requests) > p.Limit {
			b.Requests, b.Skipped = b.Requests[1:], b.Skipped+1
		}
	}
}

var errTooManyWatches = errors.New("too many traces run at once: end one, and wait a few seconds")

// Poll returns the requests of a watch, and extends its lease.
func (t *Tracer) Poll(p Poll) (Batch, error) {
	if err := p.Validate(); err != nil {
		return Batch{}, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	out := Batch{Began: true}
	if old := t.watches[p]; old != nil {
		old.expiry.Stop()
		out = old.batch
	} else if len(t.watches) == maxWatches {
		return Batch{}, errTooManyWatches
	}
	w := &watch{}
	w.expiry = time.AfterFunc(lease, func() { t.expire(p, w) })
	t.watches[p] = w
	t.isTracing.Store(true)
	return out, nil
}

func (t *Tracer) expire(p Poll, w *watch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.watches[p] == w { // otherwise a poll has just replaced it
		delete(t.watches, p)
		t.isTracing.Store(len(t.watches) > 0)
	}
}
