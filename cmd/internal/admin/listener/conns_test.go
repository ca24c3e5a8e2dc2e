package listener

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

// More clients than the listener allows connect and send nothing, or half a request. The
// operator can still connect, and requests in progress are not interrupted.
func TestIdleConnectionsDoNotKeepTheOperatorOut(t *testing.T) {
	asked, answer := make(chan struct{}), make(chan struct{})
	s, err := New(config(func(context.Context) error {
		close(asked)
		<-answer
		return nil
	}))
	require.NoError(t, err)
	require.NoError(t, s.Start(func(err error) { t.Error(err) }))
	url := "http://" + s.Addr().String()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	slow := make(chan int, 1)
	go func() {
		res, err := client.Get(url + "/readyz")
		if err != nil {
			t.Error(err)
			slow <- 0
			return
		}
		slow <- res.StatusCode
		res.Body.Close()
	}()
	<-asked
	for i := range 3 * MaxConnections {
		c, err := net.Dial("tcp", s.Addr().String())
		require.NoError(t, err)
		defer c.Close()
		if i%2 == 0 {
			_, err = io.WriteString(c, "GET /healthz HTTP/1.1\r\n")
			require.NoError(t, err)
		}
	}
	for range 3 {
		for _, path := range []string{"/healthz", "/metrics"} {
			res, err := client.Get(url + path)
			require.NoError(t, err)
			_, err = io.Copy(io.Discard, res.Body)
			require.NoError(t, err)
			require.NoError(t, res.Body.Close())
			require.Equal(t, 200, res.StatusCode)
		}
	}
	l := s.ln.(*listener)
	l.mu.Lock()
	require.LessOrEqual(t, len(l.conns), MaxConnections)
	l.mu.Unlock()
	res, err := client.Get(url + "/metrics")
	require.NoError(t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	require.Regexp(t, `catena_node_admin_connections_evicted_total [1-9]`, string(text))
	close(answer)
	require.Equal(t, 200, <-slow, "a request in progress is not interrupted")
	require.NoError(t, s.Stop(t.Context()))
}

// The listener evicted the operator's connection before its request arrived, because all others
// were busy with profiles that took 100 seconds.
func TestAnonymousRequestsDoNotKeepTheOperatorOut(t *testing.T) {
	synctest.Test(t, testAnonymousRequests)
}

func testAnonymousRequests(t *testing.T) {
	l := &listener{max: 8, log: config(nil).Log, evicted: prometheus.NewCounter(prometheus.CounterOpts{})}
	open := func() *conn {
		client, server := net.Pipe()
		t.Cleanup(func() { client.Close() })
		return l.admit(server).(*conn)
	}
	for range 2 * l.max {
		open().protect(false)
	}
	operator := open()
	for range l.max/2 - 1 {
		open().protect(false)
	}
	require.Contains(t, l.conns, operator, "it has time to send its request")
	operator.protect(true)
	for range 10 * l.max {
		open().protect(false)
	}
	require.Contains(t, l.conns, operator, "a signed request is not interrupted")
	require.Len(t, l.conns, l.max)
}

// pipes is a listener whose connections are pipes in memory. Like the kernel, it hands them over in order.
type pipes struct {
	net.Listener
	conns chan net.Conn
	done  <-chan struct{}
}

func (p pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.done:
		return nil, net.ErrClosed
	}
}

func (pipes) Close() error { return nil }

// exchange sends text on a new connection after a millisecond. It returns what arrives until the server closes it.
func (p pipes) exchange(text string, read bool) string {
	client, server := net.Pipe()
	defer client.Close()
	select {
	case p.conns <- server:
	case <-p.done:
		return ""
	}
	time.Sleep(time.Millisecond)
	io.WriteString(client, text)
	for !read {
		if _, err := client.Write([]byte("x")); err != nil {
			return ""
		}
	}
	response, _ := io.ReadAll(client)
	return string(response)
}

// Regression: beside 48 clients that connected again at once, half of all scrapes were evicted.
func TestScrapesSucceedBesideAnonymousClients(t *testing.T) {
	const scrape = "GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n"
	for name, c := range map[string]struct {
		text string
		read bool
	}{"idle": {"", true}, "slow": {scrape[:10], true}, "busy": {scrape, true}, "unread": {scrape, false}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := config(nil)
				cfg.Metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "slow", Help: "x"}, func() float64 {
					time.Sleep(10 * time.Millisecond)
					return 1
				}))
				p, srv := pipes{conns: make(chan net.Conn), done: t.Context().Done()}, newHTTPServer(cfg, false)
				t.Cleanup(func() { srv.Close(); time.Sleep(time.Minute) })
				go srv.Serve(&listener{Listener: p, max: MaxConnections, log: cfg.Log, evicted: prometheus.NewCounter(prometheus.CounterOpts{})})
				for range 3 * MaxConnections / 2 {
					go func() {
						for t.Context().Err() == nil {
							p.exchange(c.text, c.read)
						}
					}()
				}
				for range 10 {
					time.Sleep(7 * time.Millisecond)
					require.Contains(t, p.exchange(scrape, true), "slow 1")
				}
			})
		})
	}
}

// Each scrape had a collection of its own, so a backlog of 3,000 made health checks time out.
func TestScrapesShareACollection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := config(nil)
		var collections atomic.Int32
		cfg.Metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "slow", Help: "x"}, func() float64 {
			time.Sleep(time.Second / 10)
			return float64(collections.Add(1))
		}))
		h := newMux(cfg, false)
		var wg sync.WaitGroup
		for range MaxConnections {
			wg.Go(func() {
				code, body := get(h, "GET", "/metrics")
				require.Equal(t, 200, code)
				require.Contains(t, body, "slow 1\n")
			})
		}
		wg.Wait()
		_, body := get(h, "GET", "/metrics")
		require.Contains(t, body, "slow 2\n", "a later scrape gets new values")
	})
}

// A scrape went on after its connection was closed. A flood of them kept the processors busy, and readiness checks
// failed.
func TestAScrapeWhoseClientIsGoneCausesNoWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := config(nil)
		var collections atomic.Int32
		cfg.Metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "slow", Help: "x"}, func() float64 {
			time.Sleep(time.Second)
			return float64(collections.Add(1))
		}))
		h := newMux(cfg, false)
		var wg sync.WaitGroup
		wg.Go(func() { get(h, "GET", "/metrics") })
		synctest.Wait()
		ctx, disconnect := context.WithCancel(t.Context())
		for range MaxConnections {
			wg.Go(func() {
				h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", "/metrics", nil))
			})
		}
		synctest.Wait()
		disconnect()
		wg.Wait()
		require.EqualValues(t, 1, collections.Load())
	})
}

// stuckReader is a response that its client does not read.
type stuckReader struct {
	*httptest.ResponseRecorder
	read chan struct{}
}

func (s stuckReader) Write(b []byte) (int, error) {
	<-s.read
	return s.ResponseRecorder.Write(b)
}

// One client that did not read its response kept everybody else from the metrics.
func TestAnUnreadScrapeDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, stuck := newMux(config(nil), false), stuckReader{httptest.NewRecorder(), make(chan struct{})}
		go h.ServeHTTP(stuck, httptest.NewRequest("GET", "/metrics", nil))
		synctest.Wait()
		began := time.Now()
		code, _ := get(h, "GET", "/metrics")
		require.Equal(t, 200, code)
		require.Zero(t, time.Since(began))
		close(stuck.read)
	})
}

// failing is a listener whose Accept fails a few times.
type failing struct {
	net.Listener
	errs []error
}

func (f *failing) Accept() (net.Conn, error) {
	if len(f.errs) == 0 {
		c, _ := net.Pipe()
		return c, nil
	}
	err := f.errs[0]
	f.errs = f.errs[1:]
	return nil, &net.OpError{Op: "accept", Err: err}
}

// Accept fails only if the listener is closed.
func TestAcceptSurvivesErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &failing{}
		for range 50 {
			f.errs = append(f.errs, syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ECONNABORTED, errors.New("unknown"))
		}
		l := &listener{Listener: f, max: 2, log: config(nil).Log}
		begin := time.Now()
		c, err := l.Accept()
		require.NoError(t, err)
		require.Greater(t, time.Since(begin), 10*time.Second, "it pauses between attempts")
		require.NoError(t, c.Close())
		require.Empty(t, l.conns)
		f.errs = []error{net.ErrClosed}
		_, err = l.Accept()
		require.ErrorIs(t, err, net.ErrClosed)
	})
}

// A TLS client needs a round trip before its request, so 40 silent connections of one address evicted it every time.
func TestTheAddressWithTheMostConnectionsLosesThem(t *testing.T) {
	l := &listener{max: 3, conns: []*conn{{host: "operator"}, {host: "stranger", safeUntil: time.Now().Add(time.Hour)}, {host: "stranger"}}}
	victim, ok := l.findRoom()
	require.True(t, ok)
	require.Same(t, l.conns[2], victim)
	victim.safeUntil = l.conns[1].safeUntil
	_, ok = l.findRoom()
	require.False(t, ok, "the next connection waits for the stranger's grace period")
	l.conns = append(l.conns, make([]*conn, 9)...)
	for i := 3; i < len(l.conns); i++ {
		l.conns[i] = &conn{host: strconv.Itoa(i)}
	}
	l.max = len(l.conns)
	_, ok = l.findRoom()
	require.True(t, ok, "two of twelve connections must not hold up the queue")
}
