package live

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"catena/cmd/internal/events/message"
	"catena/s3api/access"
	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
)

// maxListeners bounds the work that a write does for listeners. One account can have half as many.
const maxListeners = 1024

// Targets sends events to the targets of rules.
type Targets interface {
	Site() message.Site
	// WantsReads reports whether a bucket has a rule for reads. Neither it nor PublishRead blocks.
	WantsReads(bucket string) bool
	PublishRead(message.Event)
}

// Config has the parts of a gateway that a Service calls. All are required.
type Config struct {
	Hub        *Hub
	Peers      Peers
	Backend    objects.Backend
	Targets    Targets
	Registerer prometheus.Registerer
}

// Service serves the listen calls of one gateway. Each call is a response that never ends, with one line for each event.
type Service struct {
	cfg       Config
	poller    *poller
	overflows prometheus.Counter
	open      prometheus.Gauge

	mu sync.Mutex
	// listeners has the number of streams for each account that has any.
	listeners map[string]int
	total     int
}

// New returns a Service. It has no goroutine while nobody listens.
func New(cfg Config) (*Service, error) {
	s := &Service{cfg: cfg, poller: newPoller(cfg.Hub, cfg.Peers), listeners: map[string]int{}}
	s.open = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "catena_s3_events_listeners", Help: "Live streams of events that this gateway serves.",
	})
	s.overflows = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "catena_s3_events_listeners_overflowed_total", Help: "Live streams that were broken off because their readers fell too far behind.",
	})
	return s, errors.Join(cfg.Registerer.Register(s.open), cfg.Registerer.Register(s.overflows))
}

// Attach wraps the handler of an S3 server, so that listeners get an event when a bucket is created or deleted.
func (s *Service) Attach(s3 edge.Config) edge.Config {
	next := s3.Handler
	s3.Handler = func(ctx context.Context, req *edge.Request) (*edge.Response, error) {
		if req.Op != route.CreateBucket && req.Op != route.DeleteBucket || !s.cfg.Hub.IsWatched() {
			return next(ctx, req)
		}
		_, lookupErr := s.cfg.Backend.Bucket(ctx, req.Bucket) // its owner can create a bucket again
		res, err := next(ctx, req)
		switch {
		case err != nil:
		case req.Op == route.DeleteBucket:
			s.cfg.Hub.publish(requestEvent(req, bucketRemoved, time.Now()))
		case lookupErr != nil:
			s.cfg.Hub.publish(requestEvent(req, bucketCreated, time.Now()))
		}
		return res, err
	}
	return s3
}

// Listen implements s3api.Config.Listen. It answers once all nodes collect events for the listener. So the client sees each write that
// begins after it has received the headers.
func (s *Service) Listen(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	if req.SignedAt.IsZero() { // it does not sign the parameter that makes a listing a listen call
		return nil, s3err.NewMessage(s3err.InvalidRequest, "Listening for events needs Signature Version 4.")
	}
	f, err := parseFilter(req.Query)
	if err != nil {
		return nil, err
	}
	permit := req.Permit.(*access.Permit)
	within := scope{Bucket: permit.Bucket().ID(), Account: req.Principal.ID, HasReads: f.hasReads()}
	if !s.admit(within.Account) {
		return nil, s3err.NewMessage(s3err.SlowDown, "This server has too many listeners for events.")
	}
	st := &stream{
		Service: s, ctx: ctx, permit: permit, req: req, scope: within, buffer: newBuffer(f, within), expires: expiryOf(req),
		ping: time.NewTicker(f.ping), check: time.NewTicker(checkInterval), names: map[objects.BucketID]string{},
	}
	s.cfg.Hub.add(st.buffer)
	version := s.poller.addListener(within)
	s.poller.await(ctx, version)
	res := &edge.Response{Stream: st, Length: edge.Endless}
	return res.Set("Content-Type", "text/event-stream").Set("Cache-Control", "no-cache").Set("X-Accel-Buffering", "no"), nil
}

// expiryOf returns when a presigned URL expires, or zero.
func expiryOf(req *edge.Request) time.Time {
	seconds, err := strconv.Atoi(req.Query.Get("X-Amz-Expires"))
	if err != nil || req.Auth == sigv4.AuthHeader {
		return time.Time{}
	}
	return req.SignedAt.Add(time.Duration(seconds) * time.Second)
}

// admit counts a new listener of an account, unless there are too many.
func (s *Service) admit(account string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.total >= maxListeners || s.listeners[account] >= maxListeners/2 {
		return false
	}
	s.total++
	s.listeners[account]++
	s.open.Inc()
	return true
}

func (s *Service) removeFromCount(account string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total--
	s.listeners[account]--
	if s.listeners[account] == 0 {
		delete(s.listeners, account)
	}
	s.open.Dec()
}
