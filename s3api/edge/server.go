package edge

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"catena/s3api/body"
	"catena/s3api/guess"
	"catena/s3api/sigv4"

	"github.com/valyala/fasthttp"
)

// Server serves the S3 API.
type Server struct {
	cfg         Config
	verifier    *sigv4.Verifier
	fast        *fasthttp.Server
	ids         idSource
	slots       *slots
	conns       *connTable
	bodies      *budget // documents in requests
	documents   *budget // responses that the client has not read
	deletions   *budget // those of DeleteObjects
	completions *budget // the bodies of CompleteMultipartUpload
	building    *budget // listings being built
	handshakes  *budget // TLS handshakes that use a processor
	hashing     *budget // uploads that use a processor
	downloads   *budget // downloads that begin a frame
	arrivals    *budget // requests that are being authenticated
	corsReads   *Semaphore
	probes      map[string]*healthCheck // by path
	parties     parties
	guesses     guess.Pacer
	surplus     surplus
	md5         body.Parallel
	overload    *overloadLog
	buffers     sync.Pool // *[]byte, larger than the largest head
	stopping    atomic.Bool
	logLimit    logLimiter
	ctx         context.Context // parent of all request contexts
	cancel      context.CancelFunc
	draining    context.Context // ends when Shutdown begins
	drain       context.CancelFunc

	began time.Time

	connClosed chan struct{} // signals during shutdown that a connection has closed

	mu        sync.Mutex
	listeners map[net.Listener]struct{}
}

// New returns a Server.
func New(cfg Config) (*Server, error) {
	cfg = cfg.WithDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	verifier, err := sigv4.New(sigv4.Config{Store: cfg.Credentials, Now: cfg.Now, RefuseSigV2: cfg.RefuseSigV2})
	if err != nil {
		return nil, err
	}
	s := &Server{
		cfg:         cfg,
		verifier:    verifier,
		ids:         newIDSource(),
		conns:       newConnTable(cfg.MaxConns),
		bodies:      newBodyBudget(cfg.DocumentMemory),
		documents:   newDocumentBudget(cfg.DocumentMemory),
		deletions:   newBudget(cfg.DocumentMemory/2, cfg.DocumentMemory/2),
		completions: newBodyBudget(cfg.DocumentMemory),
		building:    newBuildBudget(),
		handshakes:  newHandshakeBudget(),
		hashing:     newHashBudget(),
		downloads:   newDownloadBudget(),
		arrivals:    newArrivalBudget(),
		corsReads:   NewSemaphore(maxCORSReads, maxCORSReads/2),
		probes:      newProbes(cfg.Health),
		parties:     parties{urls: map[string]*urlUsers{}},
		overload:    &overloadLog{logger: cfg.Logger, observer: cfg.Observer},
		began:       time.Now(),
		connClosed:  make(chan struct{}, 1),
		listeners:   map[net.Listener]struct{}{},
	}
	// A connection whose request holds a slot cannot be evicted. There are at most half as many
	// slots as connections, so there is always one that can be evicted.
	requests := max(1, min(cfg.MaxRequests, cfg.MaxConns/2))
	if requests < cfg.MaxRequests {
		cfg.Logger.Warn("limiting concurrent S3 requests to half of the connections",
			"requests", requests, "configured", cfg.MaxRequests, "connections", cfg.MaxConns)
	}
	s.slots = newSlots(requests)
	size := cfg.Head.MaxRequestLine + cfg.Head.MaxFields + 4<<10
	s.buffers.New = func() any {
		b := make([]byte, size)
		return &b
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.draining, s.drain = context.WithCancel(context.Background())
	s.fast = s.newFastHTTP()
	return s, nil
}

// newFastHTTP returns the server that runs the connections.
func (s *Server) newFastHTTP() *fasthttp.Server {
	return &fasthttp.Server{
		Handler:     s.serve,
		Logger:      fastLogger{s.cfg.Logger},
		Concurrency: 2*s.cfg.MaxConns + 1, // connTable enforces the actual limit
		// fasthttp reads only our constant heads, and we set the deadlines. With
		// ReduceMemoryUsage it releases its buffers between requests. An idle connection then
		// uses 3 KB of heap instead of 14 KB, at no measurable cost.
		ReadBufferSize:               256,
		WriteBufferSize:              8 << 10,
		DisablePreParseMultipartForm: true,
		NoDefaultServerHeader:        true,
		NoDefaultContentType:         true,
		SecureErrorLogMessage:        true,
		LazyRequestTime:              true,
		ReduceMemoryUsage:            true,
	}
}

// Serve serves connections from ln until ln is closed or Shutdown is called, and then returns
// nil. It may be called for several listeners at once.
func (s *Server) Serve(ln net.Listener) error {
	return s.serveListener(&listener{Listener: ln, srv: s})
}

func (s *Server) serveListener(l *listener) error {
	s.mu.Lock()
	if s.stopping.Load() {
		s.mu.Unlock()
		return l.Close()
	}
	s.listeners[l] = struct{}{}
	s.mu.Unlock()
	err := s.fast.Serve(l)
	if s.stopping.Load() {
		return nil
	}
	return err
}

// Shutdown closes the listeners and the idle connections, and lets requests in progress finish.
// It returns nil when all connections are closed. If ctx ends first, it closes the remaining ones
// and returns the error of ctx.
func (s *Server) Shutdown(ctx context.Context) error {
	s.stopping.Store(true)
	s.drain()
	s.mu.Lock()
	for l := range s.listeners {
		l.Close()
	}
	s.mu.Unlock()
	s.conns.each(func(c *conn) {
		if !c.active.Load() {
			c.closeHard() // without a reset: the last response may still be on its way
		}
	})
	// fasthttp has nothing left to do once its listeners and connections are closed. Its own
	// Shutdown is not used, because it closes connections from another goroutine.
	err := s.waitForConns(ctx)
	s.cancel()
	s.conns.each((*conn).reset)
	s.overload.flush()
	return err
}

// clock returns the time since the server was created.
func (s *Server) clock() time.Duration { return time.Since(s.began) }

func (s *Server) waitForConns(ctx context.Context) error {
	for {
		if s.conns.len() == 0 {
			s.wakeShutdown() // another call may be waiting too
			return nil
		}
		select {
		case <-s.connClosed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *Server) forget(c *conn) {
	s.conns.remove(c)
	if s.stopping.Load() {
		s.wakeShutdown()
	}
	s.cfg.Observer.ConnClosed()
}

// wakeShutdown makes one call of Shutdown count the connections again.
func (s *Server) wakeShutdown() {
	select {
	case s.connClosed <- struct{}{}:
	default:
	}
}

// addrOf returns the address of a peer. It returns the zero Addr if there is none, as for a pipe.
func addrOf(a net.Addr) netip.Addr {
	if t, ok := a.(*net.TCPAddr); ok {
		return t.AddrPort().Addr().Unmap()
	}
	ap, err := netip.ParseAddrPort(a.String())
	if err != nil {
		return netip.Addr{}
	}
	return ap.Addr().Unmap()
}

// fastLogger writes fasthttp's messages to slog.
type fastLogger struct{ l *slog.Logger }

func (f fastLogger) Printf(format string, args ...any) {
	f.l.Debug("connection ended", "reason", fmt.Sprintf(format, args...))
}
