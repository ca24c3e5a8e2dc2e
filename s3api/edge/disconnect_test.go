package edge

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"catena/s3api/s3err"

	"github.com/stretchr/testify/require"
)

// TestWorkEndsAfterItsClientDisconnected has handlers that neither read nor write. What the
// client sent after its request does not hide that it has gone.
func TestWorkEndsAfterItsClientDisconnected(t *testing.T) {
	cert, pool := selfSigned(t)
	for _, secure := range []bool{false, true} {
		t.Run(fmt.Sprintf("tls=%v", secure), func(t *testing.T) {
			t.Parallel()
			entered, events := make(chan struct{}), &observer{done: make(chan Event, 1)}
			srv, err := New(Config{Credentials: credentials{}, Observer: events, Handler: func(ctx context.Context, _ *Request) (*Response, error) {
				close(entered)
				<-ctx.Done()
				return nil, s3err.New(s3err.InternalError).WithCause(ctx.Err()) // like a write whose outcome is unknown
			}})
			require.NoError(t, err)
			ln, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			addr := ln.Addr().String()
			serve, dial := srv.Serve, func() (net.Conn, error) { return net.Dial("tcp", addr) }
			if secure {
				serve = func(ln net.Listener) error {
					return srv.ServeTLS(ln, &tls.Config{Certificates: []tls.Certificate{cert}})
				}
				dial = func() (net.Conn, error) { return tls.Dial("tcp", addr, &tls.Config{RootCAs: pool}) }
			}
			go serve(ln)
			t.Cleanup(func() { srv.Shutdown(t.Context()) })
			c, err := dial()
			require.NoError(t, err)
			_, err = io.WriteString(c, signed("GET", addr, "/bkt/k", "")+"GET ")
			require.NoError(t, err)
			<-entered
			require.NoError(t, c.Close())
			select {
			case ev := <-events.done:
				require.Equal(t, "RequestTimeout", ev.Code, "not an error of the server")
			case <-time.After(time.Minute):
				t.Fatal("the request goes on")
			}
		})
	}
}

func TestAClientThatWaitsIsNotDisconnected(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	client := dial(t, ln.Addr().String())
	server, err := ln.Accept()
	require.NoError(t, err)
	defer server.Close()
	require.False(t, peerClosed(server))
	_, err = io.WriteString(client, "more")
	require.NoError(t, err)
	require.False(t, peerClosed(server))
}

// TestARequestOnAResetConnectionIsNotStarted: 4,000 clients that each sent a request and reset the
// connection delayed all others by seconds.
func TestARequestOnAResetConnectionIsNotStarted(t *testing.T) {
	events := &observer{done: make(chan Event, 1)}
	srv, err := New(Config{Credentials: credentials{}, Observer: events, Handler: only(NoContent(404), nil)})
	require.NoError(t, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	addr := ln.Addr().String()
	c := dial(t, addr)
	_, err = io.WriteString(c, signed("GET", addr, "/bkt/k", ""))
	require.NoError(t, err)
	require.NoError(t, c.Conn.(*net.TCPConn).SetLinger(0))
	require.NoError(t, c.Close())
	go srv.Serve(ln)
	defer srv.Shutdown(t.Context())
	require.Equal(t, "RequestTimeout", (<-events.done).Code)
}
