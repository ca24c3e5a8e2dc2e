package activity

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/audit"
	"catena/s3api/edge"
)

const (
	// maxWatches bounds the memory of a Tracer, and its work for each request.
	maxWatches = 16
	// lease is how long a watch outlasts its last poll.
	lease = 10 * time.Second
)

// Tracer keeps requests for those who poll it. Without a watch, it costs a request one atomic load. It is safe for concurrent use.
type Tracer struct {
	host      string
	isTracing atomic.Bool

	mu      sync.Mutex
	watches map[adminapi.Poll]*watch
}

type watch struct {
	batch  adminapi.TraceBatch
	expiry *time.Timer
}

// NewTracer returns a tracer for the gateway on a host.
func NewTracer(host string) *Tracer { return &Tracer{host: host, watches: map[adminapi.Poll]*watch{}} }

// IsTracing implements edge.Tracer.
func (t *Tracer) IsTracing() bool { return t.isTracing.Load() }

// Trace implements edge.Tracer.
func (t *Tracer) Trace(e *audit.Entry, ev edge.Event) {
	r := &adminapi.TracedRequest{Entry: *e, Gateway: t.host, Duration: ev.Total}
	r.Keys, r.Params = nil, nil
	t.mu.Lock()
	defer t.mu.Unlock()
	for p, w := range t.watches {
		if !p.Matches(r) {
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
func (t *Tracer) Poll(p adminapi.Poll) (adminapi.TraceBatch, error) {
	if err := p.Validate(); err != nil {
		return adminapi.TraceBatch{}, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	out := adminapi.TraceBatch{Began: true}
	if old := t.watches[p]; old != nil {
		old.expiry.Stop()
		out = old.batch
	} else if len(t.watches) == maxWatches {
		return adminapi.TraceBatch{}, errTooManyWatches
	}
	w := &watch{}
	w.expiry = time.AfterFunc(lease, func() { t.expire(p, w) })
	t.watches[p] = w
	t.isTracing.Store(true)
	return out, nil
}

func (t *Tracer) expire(p adminapi.Poll, w *watch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.watches[p] == w { // otherwise a poll has just replaced it
		delete(t.watches, p)
		t.isTracing.Store(len(t.watches) > 0)
	}
}
