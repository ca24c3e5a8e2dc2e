package listener

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// MaxConsoleConnections is MaxConnections for the console's own listener. A browser opens up to six.
const MaxConsoleConnections = 128

// consoleIdleTimeout keeps the connection of a page that refreshes itself.
const consoleIdleTimeout = 15 * time.Second

// NewConsole returns a server that serves only cfg.Console, and is not started. It needs no Metrics, Ready or API.
func NewConsole(cfg Config) *Server {
	cfg.Metrics = prometheus.NewRegistry() // its evictions are not those of the admin listener
	cfg.Log = cfg.Log.With("listener", "console")
	return &Server{cfg: cfg, name: "console", maxConns: MaxConsoleConnections, served: make(chan struct{}), isConsole: true}
}

func newConsoleServer(cfg Config) *http.Server {
	srv := newHTTPServer(cfg, false)
	srv.Handler, srv.IdleTimeout = cfg.Console, consoleIdleTimeout
	srv.SetKeepAlivesEnabled(true)
	return srv
}

// Protect keeps strangers from evicting the connection of a request to the console. Half of the connections remain for others.
func Protect(r *http.Request) { protectConn(r, false) }
