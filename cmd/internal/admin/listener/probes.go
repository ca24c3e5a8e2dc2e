package listener

import (
	"bytes"
	"context"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
)

// scrapeTimeout is how long a scrape waits for the collection of metrics.
const scrapeTimeout = 10 * time.Second

// readyHandler serves /readyz.
func readyHandler(check func(context.Context) error) http.HandlerFunc {
	ready := &sharedCall[struct{}]{name: "readiness check", timeout: ReadyTimeout,
		call: func(ctx context.Context) (struct{}, error) { return struct{}{}, check(ctx) }}
	return func(w http.ResponseWriter, r *http.Request) {
		if _, err := ready.do(r.Context()); err != nil {
			respond(w, http.StatusServiceUnavailable, "not ready: "+err.Error())
			return
		}
		respond(w, http.StatusOK, "ready")
	}
}

// metricsHandler serves /metrics. Concurrent scrapes share the encoded response, so it is always uncompressed text, which
// every scraper accepts. Errors go to the client and not to the log, which anonymous clients must not be able to fill.
func metricsHandler(metrics prometheus.Gatherer) http.HandlerFunc {
	scrape := &sharedCall[[]byte]{name: "collection of metrics", timeout: scrapeTimeout,
		call: func(context.Context) ([]byte, error) { return collect(metrics) }}
	return func(w http.ResponseWriter, r *http.Request) {
		setGrace(r, scrapeGrace) // the wait is not the client's fault
		text, err := scrape.do(r.Context())
		setGrace(r, clientGrace)
		if err != nil {
			respond(w, http.StatusInternalServerError, err.Error())
			return
		}
		w.Header().Set("Content-Type", string(expfmt.NewFormat(expfmt.TypeTextPlain)))
		_, _ = w.Write(text) // fails only if the client is gone
	}
}

// collect returns all metrics in the text format.
func collect(metrics prometheus.Gatherer) ([]byte, error) {
	families, err := metrics.Gather()
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	for _, f := range families {
		if _, err := expfmt.MetricFamilyToText(&text, f); err != nil {
			return nil, err
		}
	}
	return text.Bytes(), nil
}
