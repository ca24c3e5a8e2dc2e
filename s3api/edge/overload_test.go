package edge

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const host = "127.0.0.1:9000"

// turnedAway counts the reported overload events.
type turnedAway struct {
	noObserver
	counts [overloadKinds]atomic.Int64
}

func (o *turnedAway) Overloaded(kind Overload) { o.counts[kind].Add(1) }

func (o *turnedAway) get(kind Overload) int { return int(o.counts[kind].Load()) }

// serves checks that a client gets a response without delay.
func serves(t *testing.T, c *wireClient) {
	t.Helper()
	began := time.Now()
	resp, _ := c.do(t, "GET", signed("GET", host, "/bkt/absent", ""))
	require.Equal(t, 404, resp.StatusCode)
	require.Zero(t, time.Since(began))
}

// closed reports whether the server closed the connection.
func closed(c *wireClient) bool {
	c.SetReadDeadline(time.Now().Add(time.Millisecond))
	_, err := c.r.ReadByte()
	c.SetReadDeadline(time.Time{})
	return err == io.EOF
}

// failingListener fails some accepts.
type failingListener struct {
	net.Listener
	errs []error
}

func (l *failingListener) Accept() (net.Conn, error) {
	if len(l.errs) > 0 {
		err := l.errs[0]
		l.errs = l.errs[1:]
		return nil, &net.OpError{Op: "accept", Net: "tcp", Err: err}
	}
	return l.Listener.Accept()
}

func TestAcceptContinuesAfterErrors(t *testing.T) {
	var log logBuffer
	seen := &turnedAway{}
	inBubble(t, Config{Observer: seen, Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(t *testing.T, p *pipes, srv *Server) {
		idle := p.dial(t)
		synctest.Wait()
		other := newPipes()
		errs := []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.ECONNABORTED}
		done := make(chan error, 1)
		go func() { done <- srv.Serve(&failingListener{other, errs}) }()
		c := other.dial(t)
		resp, _ := c.do(t, "GET", signed("GET", host, "/bkt/absent", ""))
		require.Equal(t, 404, resp.StatusCode)
		require.True(t, closed(idle), "an idle connection releases its descriptor")
		require.Equal(t, len(errs), seen.get(AcceptFailed))
		time.Sleep(2 * time.Second)
		require.Equal(t, 1, strings.Count(log.String(), "S3 overload"), "one line a second: %s", log.String())
		require.Contains(t, log.String(), "accept_failed=5")
		other.Close()
		require.NoError(t, <-done)
	})
}

func TestARefusedConnectionIsCountedAndLogged(t *testing.T) {
	var log logBuffer
	seen := &turnedAway{}
	inBubble(t, Config{MaxConns: 2, Observer: seen, Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(t *testing.T, p *pipes, srv *Server) {
		for range 2 {
			p.dial(t)
			synctest.Wait()
			var all []*conn
			srv.conns.each(func(c *conn) { all = append(all, c) })
			for _, c := range all {
				srv.conns.protect(c) // as if its request had a slot
			}
		}
		for range 3 {
			response, _ := io.ReadAll(p.dial(t))
			require.Contains(t, string(response), "503 Service Unavailable")
		}
		time.Sleep(2 * overloadLogInterval)
		require.Equal(t, 3, seen.get(ConnRefused))
		require.Equal(t, 1, strings.Count(log.String(), "connection_refused=3"), log.String())
	})
}

func TestANewConnectionTakesThePlaceOfAnIdleOne(t *testing.T) {
	seen := &turnedAway{}
	inBubble(t, Config{MaxConns: 5, Observer: seen}, func(t *testing.T, p *pipes, _ *Server) {
		alone := p.dialFrom(t, "192.0.2.1") // the oldest connection, and the only one of its address
		var crowd []*wireClient
		for i := range 4 {
			time.Sleep(time.Second)
			crowd = append(crowd, p.dialFrom(t, "192.0.2.2"))
			if i == 0 {
				io.WriteString(crowd[0], "GET / HTTP/1.1\r\n") // half a head does not count as a request
			}
		}
		serves(t, crowd[1])
		serves(t, p.dialFrom(t, "192.0.2.3"))
		require.True(t, closed(crowd[0]))
		serves(t, p.dialFrom(t, "192.0.2.4"))
		require.True(t, closed(crowd[2]), "the other one was used later")
		require.False(t, closed(crowd[1]))
		require.False(t, closed(alone))
		require.Equal(t, 2, seen.get(ConnEvicted))
		require.Zero(t, seen.get(ConnRefused))
	})
}

// TestClientsWithFewConnectionsKeepThem: a client with several connections used to lose them to
// thousands of clients with one silent connection each, before it could finish a TLS handshake.
func TestClientsWithFewConnectionsKeepThem(t *testing.T) {
	const most = 4 * fairShare
	inBubble(t, Config{MaxConns: most}, func(t *testing.T, p *pipes, _ *Server) {
		strangers := 0
		stranger := func() *wireClient {
			strangers++
			return p.dialFrom(t, fmt.Sprintf("198.51.%d.%d", strangers/100, strangers%100))
		}
		first := stranger()
		for range most - 1 - most/fairShare {
			stranger()
		}
		var own []*wireClient
		for range most / fairShare {
			own = append(own, p.dialFrom(t, "192.0.2.1"))
		}
		for range 10 {
			stranger()
		}
		synctest.Wait()
		require.True(t, closed(first))
		for _, c := range own {
			serves(t, c)
		}
	})
}

func TestManyAddressesOfOneIPv6NetworkAreOneClient(t *testing.T) {
	inBubble(t, Config{MaxConns: 3}, func(t *testing.T, p *pipes, _ *Server) {
		alone := p.dialFrom(t, "2001:db8:1::1")
		first := p.dialFrom(t, "2001:db8:2::1")
		p.dialFrom(t, "2001:db8:2:ff::2")
		serves(t, p.dialFrom(t, "2001:db8:2:fe::3"))
		require.True(t, closed(first))
		require.False(t, closed(alone))
	})
}

func TestADrainingConnectionCanBeEvicted(t *testing.T) {
	inBubble(t, Config{MaxConns: 2}, func(t *testing.T, p *pipes, _ *Server) {
		var refused []*wireClient
		for range 2 {
			raw := signed("PUT", host, "/absent/k", "a body that is refused and never sent")
			c := p.dial(t)
			resp, _ := c.do(t, "PUT", raw[:len(raw)-10])
			require.Equal(t, 404, resp.StatusCode)
			synctest.Wait() // until its slot is free
			refused = append(refused, c)
		}
		serves(t, p.dial(t))
		require.True(t, closed(refused[0]))
		require.False(t, closed(refused[1]))
	})
}

func TestARunningRequestIsNotEvicted(t *testing.T) {
	enter, leave := make(chan struct{}), make(chan struct{})
	cfg := Config{MaxConns: 2, Handler: func(context.Context, *Request) (*Response, error) {
		close(enter)
		<-leave
		return &Response{Body: []byte("done")}, nil
	}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, _ *Server) {
		busy := p.dial(t)
		io.WriteString(busy, signed("GET", host, "/bkt/k", ""))
		<-enter
		for range 10 {
			p.dial(t)
		}
		close(leave)
		_, body := busy.read(t, "GET")
		require.Equal(t, "done", body)
	})
}

func TestEvictionDoesNotWaitForARequestInTheQueue(t *testing.T) {
	enter := make(chan struct{})
	cfg := Config{MaxConns: 2, QueueWait: time.Minute, Handler: func(ctx context.Context, _ *Request) (*Response, error) {
		close(enter)
		<-ctx.Done()
		return nil, ctx.Err()
	}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		io.WriteString(p.dial(t), signed("GET", host, "/bkt/k", ""))
		<-enter
		io.WriteString(p.dial(t), signed("GET", host, "/bkt/k", ""))
		synctest.Wait()
		began := time.Now()
		for range 3 {
			p.dial(t)
		}
		require.Zero(t, time.Since(began))
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		srv.Shutdown(ctx)
	})
}

// TestAcceptDoesNotWaitForEvictedConnections: 8,000 connections that did not read the response to a
// request without a key delayed new ones by seconds. Each waited until the goroutine of an evicted one had
// ended. Here, no goroutine serves the connections, so none ends by itself.
func TestAcceptDoesNotWaitForEvictedConnections(t *testing.T) {
	const most = 64
	synctest.Test(t, func(t *testing.T) {
		srv, err := New(Config{MaxConns: most, Handler: newMemory().handle, Credentials: credentials{}})
		require.NoError(t, err)
		var clients []net.Conn
		var admitted []*conn
		admit := func() {
			client, server := net.Pipe()
			clients = append(clients, client)
			admitted = append(admitted, srv.admit(&pipeFrom{server, &net.TCPAddr{}}).(*conn))
		}
		for range most + most/maxEnding {
			admit()
		}
		evicted := len(admitted) - srv.conns.evictFrom
		for _, c := range clients[:evicted] {
			_, err := c.Read(make([]byte, 1))
			require.ErrorIs(t, err, io.EOF)
		}
		go admit()
		synctest.Wait()
		require.Equal(t, most+most/maxEnding, len(admitted), "there are clearly too many")
		srv.forget(admitted[evicted])
		synctest.Wait()
		require.Equal(t, most+most/maxEnding+1, len(admitted))
	})
}

// A connection is evicted after its request has arrived, but before the request waits for a slot.
func TestEvictionEndsAWaitThatBeginsLater(t *testing.T) {
	table := newConnTable(1)
	c := &conn{remote: &net.TCPAddr{}}
	_, ok := table.add(c)
	require.True(t, ok)
	evicted, ok := table.add(&conn{remote: &net.TCPAddr{}})
	require.True(t, ok)
	require.Same(t, c, evicted)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	table.allowEviction(c, cancel)
	require.Error(t, ctx.Err())
}

// TestNoRequestIsDroppedAfterItBegan lets clients use connections that the server keeps evicting.
// A request may get no response only if no handler has seen it.
func TestNoRequestIsDroppedAfterItBegan(t *testing.T) {
	var began sync.Map
	addr, _ := start(t, Config{MaxConns: 8, Handler: func(_ context.Context, req *Request) (*Response, error) {
		began.Store(req.Key, true)
		return &Response{Body: []byte(req.Key)}, nil
	}})
	var wg sync.WaitGroup
	var answered, dropped atomic.Int64
	for i := range 16 {
		wg.Go(func() {
			var c *wireClient
			for n := range 200 {
				if c == nil {
					c = dial(t, addr)
				}
				key := fmt.Sprintf("%d-%d", i, n)
				io.WriteString(c, signed("GET", addr, "/bkt/"+key, ""))
				resp, err := http.ReadResponse(c.r, nil)
				if err == nil {
					answered.Add(1)
					io.Copy(io.Discard, resp.Body)
					continue
				}
				dropped.Add(1)
				if _, ok := began.Load(key); ok {
					t.Errorf("%s began and was not answered: %v", key, err)
				}
				c.Close()
				c = nil
			}
		})
	}
	wg.Wait()
	t.Logf("%d answered, %d closed before they began", answered.Load(), dropped.Load())
	require.NotZero(t, answered.Load())
	require.NotZero(t, dropped.Load())
}

// TestStalledHandshakesBlockNoOtherClient fills a TLS server with clients that never start the
// handshake.
func TestStalledHandshakesBlockNoOtherClient(t *testing.T) {
	cert, pool := selfSigned(t)
	srv, err := New(Config{MaxConns: 4, Handler: newMemory().handle, Credentials: credentials{}})
	require.NoError(t, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go srv.ServeTLS(ln, &tls.Config{Certificates: []tls.Certificate{cert}})
	defer srv.Shutdown(context.Background())
	for range 20 {
		dial(t, ln.Addr().String())
	}
	c, err := tls.Dial("tcp", ln.Addr().String(), &tls.Config{RootCAs: pool})
	require.NoError(t, err)
	defer c.Close()
	resp, _ := (&wireClient{c, bufio.NewReader(c)}).do(t, "GET", signed("GET", ln.Addr().String(), "/bkt/k", ""))
	require.Equal(t, 404, resp.StatusCode)
}

// A few addresses with as many idle connections as they may have evicted the new connections of a network with more
// running requests than that.
func TestABusyNetworkKeepsItsNewConnections(t *testing.T) {
	const most, running = 2 * fairShare, 6
	cfg := Config{MaxConns: most, Handler: func(ctx context.Context, req *Request) (*Response, error) {
		if req.Key == "busy" {
			<-ctx.Done()
		}
		return NoContent(404), nil
	}}
	inBubble(t, cfg, func(t *testing.T, p *pipes, srv *Server) {
		defer srv.cancel() // ends the busy requests
		for range running {
			io.WriteString(p.dial(t), signed("GET", host, "/bkt/busy", ""))
		}
		for i := range most - running {
			p.dialFrom(t, fmt.Sprint("198.51.100.", i/2))
		}
		synctest.Wait()
		var clients []*wireClient
		for range 2 {
			clients = append(clients, p.dial(t))
		}
		synctest.Wait()
		for _, c := range clients {
			serves(t, c)
		}
	})
}

// The goroutines of clients that pipelined cheap requests never waited, and others hardly got a processor.
func TestAClientThatPipelinesHasToConnectAgain(t *testing.T) {
	inBubble(t, Config{}, func(t *testing.T, p *pipes, _ *Server) {
		for name, request := range map[string]string{"refused": "HEAD /a HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\nx", "served": signed("GET", host, "/bkt/absent", "")} {
			c := p.dial(t)
			go io.WriteString(c, strings.Repeat(request, 100))
			answers, _ := io.ReadAll(c)
			require.LessOrEqual(t, strings.Count(string(answers), "HTTP/1.1 "), maxPipelined+1, name)
		}
	})
}
