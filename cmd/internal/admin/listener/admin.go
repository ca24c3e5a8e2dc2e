package listener

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// ReadyTimeout bounds one readiness check.
const ReadyTimeout = 2 * time.Second

// Config of the admin server.
type Config struct {
	// Addr is host:port. Required.
	Addr string
	// TLS makes the server use https, if set.
	TLS *tls.Config
	Log *slog.Logger
	// Metrics is the registry behind /metrics. The server adds its own metrics. Required.
	Metrics *prometheus.Registry
	// Ready returns nil if the process can serve requests, or else the reason why not.
	// Required.
	Ready func(context.Context) error
	// API serves the paths below /v1/. Without it, there are none.
	API http.Handler
	// Console serves all other paths. It is optional.
	Console http.Handler
}

// Validate returns all problems, joined.
func (c Config) Validate() error {
	var errs []error
	if c.Addr == "" {
		errs = append(errs, errors.New("admin: no address"))
	}
	if c.Metrics == nil {
		errs = append(errs, errors.New("admin: no metrics"))
	}
	if c.Ready == nil {
		errs = append(errs, errors.New("admin: no readiness"))
	}
	if c.Log == nil {
		errs = append(errs, errors.New("admin: no log"))
	}
	return errors.Join(errs...)
}

// Server is the admin server. It can be started and stopped once.
type Server struct {
	name      string
	maxConns  int
	isConsole bool

	cfg    Config
	srv    *http.Server
	ln     net.Listener
	served chan struct{}
}

// New returns a server that is not started.
func New(cfg Config) (*Server, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	return &Server{cfg: cfg, name: "admin", maxConns: MaxConnections, served: make(chan struct{})}, nil
}

// Start listens and serves in the background. If serving fails later, it calls fail.
func (s *Server) Start(fail func(error)) error {
	ln, err := net.Listen("tcp", s.cfg.Addr)
	if err != nil {
		return fmt.Errorf("%s: %w", s.name, err)
	}
	s.ln = &listener{Listener: ln, max: s.maxConns, log: s.cfg.Log, evicted: promauto.With(s.cfg.Metrics).NewCounter(prometheus.CounterOpts{
		Name: "catena_node_admin_connections_evicted_total", Help: "Admin connections that were closed to make room for new ones.",
	})}
	if s.isConsole {
		s.srv = newConsoleServer(s.cfg)
	} else {
		loopback := isLoopback(ln.Addr())
		s.srv = newHTTPServer(s.cfg, loopback)
		s.cfg.Log.Info("admin listener started", "address", ln.Addr().String(), "tls", s.cfg.TLS != nil, "profiling", loopback)
	}
	go func() {
		defer close(s.served)
		var err error
		if s.cfg.TLS != nil {
			err = s.srv.ServeTLS(s.ln, "", "")
		} else {
			err = s.srv.Serve(s.ln)
		}
		if !errors.Is(err, http.ErrServerClosed) {
			fail(fmt.Errorf("%s: %w", s.name, err))
		}
	}()
	return nil
}

// newHTTPServer returns a server that handles one request per connection. Only then does the
// listener's limit bound work and memory: HTTP/2 would allow hundreds of requests on each.
func newHTTPServer(cfg Config, loopback bool) *http.Server {
	srv := &http.Server{
		Handler: newMux(cfg, loopback), TLSConfig: cfg.TLS, ConnContext: withConn, Protocols: new(http.Protocols),
		// WriteTimeout includes the time in the handler, which is up to apiTimeout. The pprof
		// handlers extend it by the time of the profile.
		ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 10 * time.Second, WriteTimeout: 2 * apiTimeout, MaxHeaderBytes: 16 << 10,
		ErrorLog: slog.NewLogLogger(cfg.Log.Handler(), slog.LevelDebug),
	}
	srv.Protocols.SetHTTP1(true)
	srv.SetKeepAlivesEnabled(false)
	return srv
}

// Addr returns the server's address. It must not be called before Start.
func (s *Server) Addr() net.Addr { return s.ln.Addr() }

// Stop closes the listener and waits for requests in progress until ctx ends.
func (s *Server) Stop(ctx context.Context) error {
	err := s.srv.Shutdown(ctx)
	if err != nil {
		err = errors.Join(err, s.srv.Close())
	}
	<-s.served
	return err
}

func isLoopback(a net.Addr) bool {
	t, ok := a.(*net.TCPAddr)
	return ok && t.IP.IsLoopback()
}

// newMux returns a handler for all paths of the server. loopback reports whether the listener has a
// loopback address: it then serves profiles, and only requests for this machine.
func newMux(cfg Config, loopback bool) http.Handler {
	const maxRequest = 1 << 20
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { respond(w, http.StatusOK, "ok") })
	mux.Handle("GET /readyz", protected(readyHandler(cfg.Ready)))
	mux.Handle("GET /metrics", protected(metricsHandler(cfg.Metrics)))
	if cfg.API != nil {
		mux.Handle("/v1/", http.MaxBytesHandler(cfg.API, maxRequest))
	}
	if cfg.Console != nil {
		mux.Handle("/", cfg.Console) // it takes uploads, and has its own limits
	}
	var h http.Handler = mux
	if loopback {
		mux.Handle("/debug/pprof/", http.MaxBytesHandler(profiles(), maxRequest))
		h = onlyLocalHost(h, cfg.Addr)
	}
	return h
}

func respond(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	fmt.Fprintln(w, text)
}
