//go:build unix

package transport

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

// fetcher sends a small request, and reads the reply into its argument.
type fetcher func(reply []byte) error

const floorRequest = 100

// BenchmarkFloor compares calls with the least that a program must do to fetch the same bytes over loopback. For that,
// each caller has a connection of its own, without framing, deadlines or dispatch. The CPU time includes both ends.
func BenchmarkFloor(b *testing.B) {
	for _, reply := range []struct {
		name string
		size int
	}{{"4KiB", 4 << 10}, {"1MiB", 1 << 20}} {
		content := randomBytes(reply.size)
		b.Run(reply.name+"/tcp", func(b *testing.B) { runFetchers(b, reply.size, bareFetchers(b, content, nil)) })
		b.Run(reply.name+"/tls", func(b *testing.B) {
			credentials := newAuthority(b).issue(b, Peer{nodeID("a"), chain.RoleStore}, time.Hour)
			runFetchers(b, reply.size, bareFetchers(b, content, credentials))
		})
		b.Run(reply.name+"/calls", func(b *testing.B) { runFetchers(b, reply.size, callFetchers(b, content)) })
	}
}

// runFetchers runs b.N fetches with 16 callers.
func runFetchers(b *testing.B, size int, newFetcher func() fetcher) {
	fetchers := make([]fetcher, 16)
	for i := range fetchers {
		fetchers[i] = newFetcher()
		require.NoError(b, fetchers[i](make([]byte, size))) // completes the handshakes
	}
	var begun atomic.Int64
	var callers sync.WaitGroup
	b.ResetTimer()
	before := cpuTime(b)
	for _, fetch := range fetchers {
		callers.Go(func() {
			for reply := make([]byte, size); begun.Add(1) <= int64(b.N); {
				if err := fetch(reply); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	callers.Wait()
	b.ReportMetric(float64(cpuTime(b)-before)/1e3/float64(b.N), "cpu-µs/op")
}

// cpuTime returns the nanoseconds of CPU time that the process has used.
func cpuTime(b *testing.B) int64 {
	var usage syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return usage.Utime.Nano() + usage.Stime.Nano()
}

// callFetchers returns a function that creates fetchers. They share one endpoint.
func callFetchers(b *testing.B, content []byte) func() fetcher {
	caller, server := loopbackPair(b)
	server.Handle("get", chain.AllRoles, func(context.Context, Peer, Message) (Message, error) {
		return Message{Payload: content}, nil
	})
	return func() fetcher {
		r := to("b", "get")
		r.Head = make([]byte, floorRequest)
		return func(reply []byte) error {
			r.Into = reply
			_, err := caller.Call(b.Context(), r)
			return err
		}
	}
}

// bareFetchers returns a function that creates fetchers with a connection each. They use TLS unless security is nil.
func bareFetchers(b *testing.B, content []byte, security Security) func() fetcher {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(b, err)
	b.Cleanup(func() { l.Close() })
	return func() fetcher {
		client, err := net.Dial("tcp", l.Addr().String())
		require.NoError(b, err)
		server, err := l.Accept()
		require.NoError(b, err)
		if security != nil {
			client = tls.Client(client, adaptTLS(security.ClientTLS(), nil))
			server = tls.Server(server, adaptTLS(security.ServerTLS(), nil))
		}
		b.Cleanup(func() { client.Close() })
		go serveBare(server, content)
		request := make([]byte, floorRequest)
		return func(reply []byte) error {
			if _, err := client.Write(request); err != nil {
				return err
			}
			_, err := io.ReadFull(client, reply)
			return err
		}
	}
}

// serveBare replies to each request until the client closes the connection.
func serveBare(c net.Conn, content []byte) {
	defer c.Close()
	for request := make([]byte, floorRequest); ; {
		if _, err := io.ReadFull(c, request); err != nil {
			return
		}
		if _, err := c.Write(content); err != nil {
			return
		}
	}
}
