package bench

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// pipeListener connects clients and a server in a synctest bubble.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error   { close(l.closed); return nil }
func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

// serveInBubble runs a server and makes dial connect to it.
func serveInBubble(t *testing.T, h http.HandlerFunc) Target {
	l := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	srv, realDial := &http.Server{Handler: h}, dial
	go srv.Serve(l)
	dial = func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		l.conns <- far
		return near, nil
	}
	t.Cleanup(func() {
		dial = realDial
		srv.Close()
		time.Sleep(time.Hour) // stalled handlers and slow connections finish
	})
	return Target{Name: "a", Endpoint: "127.0.0.1:1", AccessKey: "ACCESS", SecretKey: "secret"}
}

func emptyFake(t *testing.T) *fakeS3 {
	return &fakeS3{t: t, buckets: map[string]map[string][]byte{}, uploads: map[string]map[int][]byte{}}
}

// TestTheTimeoutCoversEveryRequest repeats a run, and stalls another one of its requests each time.
func TestTheTimeoutCoversEveryRequest(t *testing.T) {
	set := small()
	set.Sizes, set.Concurrency, set.Objects, set.Prepare, set.ListKeys = []int64{100}, 1, 1, 1, 1
	set.MultipartSize, set.IdleConnections, set.Timeout = 100, 1, 3*time.Second
	for _, where := range []string{"head", "body", "error body"} {
		t.Run(where, func(t *testing.T) {
			for n, stalled := int64(1), true; stalled; n++ {
				synctest.Test(t, func(t *testing.T) {
					f := emptyFake(t)
					var requests atomic.Int64
					target := serveInBubble(t, func(w http.ResponseWriter, r *http.Request) {
						rec := httptest.NewRecorder()
						f.ServeHTTP(rec, r)
						for k, v := range rec.Header() {
							w.Header()[k] = v
						}
						if requests.Add(1) != n {
							w.WriteHeader(rec.Code)
							w.Write(rec.Body.Bytes())
							return
						}
						if where == "error body" {
							rec.Code = http.StatusInternalServerError
						}
						if where != "head" {
							w.Header().Set("Content-Length", "100")
							w.WriteHeader(rec.Code)
							w.(http.Flusher).Flush()
						}
						select {
						case <-r.Context().Done():
						case <-time.After(time.Hour):
						}
					})
					begin := time.Now()
					_, _ = Run(t.Context(), Config{Settings: set, Targets: []Target{target}, Run: "r"}) // some stalls fail the run, others an operation
					require.Less(t, time.Since(begin), set.Timeout+time.Second, "request %d", n)
					if stalled = requests.Load() >= n; !stalled {
						require.Greater(t, n, int64(15), "the run has made too few requests")
					}
				})
			}
		})
	}
}

func TestAStalledListingCountsAsATimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		target := serveInBubble(t, func(w http.ResponseWriter, r *http.Request) {
			io.WriteString(w, "<ListBucketResult>")
			w.(http.Flusher).Flush()
			select {
			case <-r.Context().Done():
			case <-time.After(time.Hour):
			}
		})
		s, err := newS3Store(target, small(), dial)
		require.NoError(t, err)
		_, err = s.List(t.Context(), "", "")
		require.Equal(t, "Timeout", errorCode(err))
	})
}

func TestAnEndlessListingEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pages atomic.Int64
		target := serveInBubble(t, func(w http.ResponseWriter, _ *http.Request) {
			time.Sleep(time.Second)
			fmt.Fprintf(w, "<ListBucketResult><IsTruncated>%t</IsTruncated><NextContinuationToken>x</NextContinuationToken></ListBucketResult>", pages.Add(1) < 100)
		})
		s, err := newS3Store(target, small(), dial)
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		require.ErrorIs(t, keysOf(ctx, s, "", nil), context.DeadlineExceeded)
	})
}

func TestSlowUploadsGetTheTimeThatSendingTakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := emptyFake(t)
		set := small()
		set.SlowConnections, set.Timeout = 1, time.Second
		r := &runner{cfg: Config{Settings: set}}
		f.buckets[set.Bucket] = map[string][]byte{}
		b, err := r.startBackground(t.Context(), &side{target: serveInBubble(t, f.ServeHTTP)})
		require.NoError(t, err)
		time.Sleep(30 * time.Second)
		require.Equal(t, &Background{SlowDone: 1}, b.end())
	})
}
