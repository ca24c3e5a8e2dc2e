package listener

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/tlsconf"
	"catena/cmd/internal/manage/adminapi"
)

func config(ready func(context.Context) error) Config {
	reg := prometheus.NewRegistry()
	c := prometheus.NewCounter(prometheus.CounterOpts{Name: "catena_test_total", Help: "x"})
	reg.MustRegister(c)
	c.Add(3)
	return Config{Addr: "127.0.0.1:0", Log: slog.New(slog.DiscardHandler), Metrics: reg, Ready: ready}
}

func get(h http.Handler, method, path string) (int, string) {
	w := httptest.NewRecorder()
	r := httptest.NewRequest(method, path, nil)
	r.Host = "127.0.0.1:9001"
	h.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

func TestRoutes(t *testing.T) {
	why := errors.New("no map yet")
	var err atomic.Pointer[error]
	err.Store(&why)
	h := newMux(config(func(context.Context) error {
		if e := err.Load(); e != nil {
			return *e
		}
		return nil
	}), false)
	code, body := get(h, "GET", "/healthz")
	require.Equal(t, 200, code)
	require.Equal(t, "ok\n", body)
	code, body = get(h, "GET", "/readyz")
	require.Equal(t, 503, code)
	require.Equal(t, "not ready: no map yet\n", body)
	err.Store(nil)
	code, body = get(h, "GET", "/readyz")
	require.Equal(t, 200, code)
	require.Equal(t, "ready\n", body)
	code, body = get(h, "GET", "/metrics")
	require.Equal(t, 200, code)
	require.Contains(t, body, "catena_test_total 3")
	for path, want := range map[string]int{"/": 404, "/debug/pprof/": 404, "/metrics/x": 404} {
		code, _ = get(h, "GET", path)
		require.Equal(t, want, code, path)
	}
	code, _ = get(h, "POST", "/healthz")
	require.Equal(t, 405, code)
}

// A client that disconnected during a scrape used to cause a warning. So anonymous clients could
// fill the log.
func TestADisconnectDuringAScrapeIsNotLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		cfg := config(nil)
		cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		ctx, disconnect := context.WithCancel(t.Context())
		cfg.Metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "catena_test", Help: "x"}, func() float64 {
			disconnect()
			time.Sleep(time.Second)
			return 1
		}))
		newMux(cfg, false).ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", "/metrics", nil))
		time.Sleep(2 * time.Second)
		synctest.Wait()
		require.Empty(t, log.String())
	})
}

// The log does not contain the error of a collection, so the response must.
func TestAFailedCollectionIsReportedToTheClient(t *testing.T) {
	cfg := config(nil)
	broken := prometheus.NewDesc("catena_broken", "x", nil, nil)
	cfg.Metrics.MustRegister(brokenCollector{prometheus.NewInvalidMetric(broken, errors.New("disk d1 does not respond"))})
	code, body := get(newMux(cfg, false), "GET", "/metrics")
	require.Equal(t, 500, code)
	require.Contains(t, body, "disk d1 does not respond")
}

type brokenCollector struct{ m prometheus.Metric }

func (c brokenCollector) Describe(ch chan<- *prometheus.Desc) { ch <- c.m.Desc() }
func (c brokenCollector) Collect(ch chan<- prometheus.Metric) { ch <- c.m }

func TestProfilingOnlyOnLoopback(t *testing.T) {
	code, _ := get(newMux(config(nil), true), "GET", "/debug/pprof/")
	require.Equal(t, 200, code)
	code, _ = get(newMux(config(nil), false), "GET", "/debug/pprof/heap")
	require.Equal(t, 404, code)
}

func TestProfilesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newMux(config(nil), true)
		for _, seconds := range []string{"61", "-1", "1e9", "NaN"} {
			code, _ := get(h, "GET", "/debug/pprof/heap?seconds="+seconds)
			require.Equal(t, 400, code, seconds)
		}
		var wg sync.WaitGroup
		for range maxProfiles {
			wg.Go(func() {
				code, _ := get(h, "GET", "/debug/pprof/heap?seconds=60")
				require.Equal(t, 200, code)
			})
		}
		synctest.Wait()
		code, _ := get(h, "GET", "/debug/pprof/heap")
		require.Equal(t, 503, code)
		wg.Wait()
		for range 3 {
			synctest.Wait()
			for range maxProfiles {
				code, _ = get(h, "GET", "/debug/pprof/heap?gc=1")
				require.Equal(t, 200, code)
			}
			code, _ = get(h, "GET", "/debug/pprof/heap?gc=1")
			require.Equal(t, 503, code, "limit per second")
			time.Sleep(profileInterval)
		}
	})
}

// probe returns the body of the response to /readyz.
func probe(h http.Handler) string {
	_, body := get(h, "GET", "/readyz")
	return body
}

func TestConcurrentProbesShareACheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int32
		r := readyHandler(func(ctx context.Context) error {
			asked.Add(1)
			time.Sleep(time.Second)
			return nil
		})
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() { require.Equal(t, "ready\n", probe(r)) })
		}
		wg.Wait()
		require.Equal(t, int32(1), asked.Load())
		require.Equal(t, "ready\n", probe(r))
		require.Equal(t, int32(2), asked.Load(), "the result is not cached")
	})
}

func TestProbeDoesNotWaitForAStuckCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		r := readyHandler(func(context.Context) error { <-release; return nil })
		begin := time.Now()
		require.Contains(t, probe(r), "readiness check timed out")
		require.Equal(t, ReadyTimeout, time.Since(begin))
		close(release)
		synctest.Wait()
		require.Equal(t, "ready\n", probe(r))
	})
}

func TestPanickingCheckMeansNotReady(t *testing.T) {
	r := readyHandler(func(context.Context) error { panic("nil map") })
	require.Contains(t, probe(r), "nil map")
}

func TestValidateReportsEverything(t *testing.T) {
	_, err := New(Config{})
	for _, want := range []string{"no address", "no metrics", "no readiness", "no log"} {
		require.ErrorContains(t, err, want)
	}
}

func TestServeAndCheck(t *testing.T) {
	for _, withTLS := range []bool{false, true} {
		ready := errors.New("starting")
		cfg := config(func(context.Context) error { return ready })
		if withTLS {
			made, err := tlsconf.SelfSigned{Dirs: []string{t.TempDir()}, Now: time.Now()}.LoadOrMake()
			require.NoError(t, err)
			f, err := tlsconf.Load(tlsconf.Config{CertFile: made.CertFile, KeyFile: made.KeyFile, Log: cfg.Log})
			require.NoError(t, err)
			cfg.TLS = f.TLS()
		}
		s, err := New(cfg)
		require.NoError(t, err)
		require.NoError(t, s.Start(func(err error) { t.Error(err) }))
		addr := s.Addr().String()
		require.ErrorContains(t, adminapi.Check(t.Context(), addr), "503 Service Unavailable: not ready: starting")
		ready = nil
		require.NoError(t, adminapi.Check(t.Context(), addr))

		client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true}}
		scheme := map[bool]string{true: "https", false: "http"}[withTLS]
		res, err := client.Get(scheme + "://" + addr + "/debug/pprof/cmdline")
		require.NoError(t, err)
		_, _ = io.Copy(io.Discard, res.Body)
		require.NoError(t, res.Body.Close())
		require.Equal(t, 404, res.StatusCode, "the command line is not public")
		require.Equal(t, "HTTP/1.1", res.Proto)
		require.True(t, res.Close, "one request per connection")
		require.NoError(t, s.Stop(t.Context()))
		require.Error(t, adminapi.Check(t.Context(), addr))
	}
}

func TestAddressInUse(t *testing.T) {
	a, err := New(config(alwaysReady))
	require.NoError(t, err)
	require.NoError(t, a.Start(func(err error) { t.Error(err) }))
	cfg := config(alwaysReady)
	cfg.Addr = a.Addr().String()
	b, err := New(cfg)
	require.NoError(t, err)
	require.ErrorContains(t, b.Start(nil), "address already in use")
	require.NoError(t, a.Stop(t.Context()))
}

func alwaysReady(context.Context) error { return nil }

// pprof read the duration from a form in the body, which the limit did not check.
func TestAFormCannotExtendAProfile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		form := "--x\r\nContent-Disposition: form-data; name=seconds\r\n\r\n86400\r\n--x--\r\n"
		req := httptest.NewRequest("GET", "/debug/pprof/heap", strings.NewReader(form))
		req.Header.Set("Content-Type", "multipart/form-data; boundary=x")
		began := time.Now()
		profiles().ServeHTTP(httptest.NewRecorder(), req)
		require.Less(t, time.Since(began), maxProfileSeconds*time.Second)
		time.Sleep(profileInterval)
	})
}
