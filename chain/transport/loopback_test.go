package transport

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/chain"
)

// loopbackPair returns two endpoints that use TLS over TCP and know each other.
func loopbackPair(t testing.TB) (a, b *Endpoint) {
	ca := newAuthority(t)
	start := func(name string) *Endpoint {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		self := Peer{nodeID(name), chain.RoleStore}
		e, err := New(Config{
			Self: self, Cluster: testCluster, Address: l.Addr().String(),
			Security: ca.issue(t, self, time.Hour), DialTimeout: time.Minute,
		})
		require.NoError(t, err)
		e.Handle("echo", chain.AllRoles, echo)
		go e.Serve(l)
		t.Cleanup(func() { e.Close() })
		return e
	}
	a, b = start("a"), start("b")
	_, err := a.Greet(t.Context(), b.cfg.Address)
	require.NoError(t, err)
	return a, b
}

func TestTLSOverLoopback(t *testing.T) {
	a, b := loopbackPair(t)
	refused := refusals(a)
	var callers sync.WaitGroup
	for i := range 22 {
		callers.Go(func() {
			r := to("b", "echo").on(Lane(i % laneCount)).with(randomBytes(1 << i))
			reply, err := a.Call(t.Context(), r)
			assert.NoError(t, err)
			assert.Equal(t, r.Payload, reply.Payload)
		})
	}
	callers.Wait()
	b.Close()
	require.Equal(t, nodeID("b"), <-refused)
}

// The deadlines end calls at all stages, also in the middle of a TLS record of the reply.
func TestAbandonedRepliesLeaveTheConnectionIntact(t *testing.T) {
	a, b := loopbackPair(t)
	chunk := randomBytes(2 << 20)
	b.Handle("get", chain.AllRoles, func(context.Context, Peer, Message) (Message, error) {
		return Message{Payload: chunk}, nil
	})
	started := handleHang(b)
	go a.Call(t.Context(), to("b", "hang"))
	bystander := <-started
	r := to("b", "get")
	r.Into = make([]byte, len(chunk))
	for i := range 40 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i)*100*time.Microsecond)
		a.Call(ctx, r)
		cancel()
		clear(r.Into) // the race detector finds a late write
	}
	reply, err := a.Call(t.Context(), r)
	require.NoError(t, err)
	require.Equal(t, chunk, reply.Payload)
	require.NoError(t, bystander.Err())
}

func TestInsecureEndpointStaysOnLoopback(t *testing.T) {
	e, err := New(Config{Self: Peer{Node: nodeID("a")}, Insecure: true, Address: "localhost:9002"})
	require.NoError(t, err)
	defer e.Close()
	_, err = e.Greet(t.Context(), "192.0.2.1:9002")
	require.ErrorContains(t, err, "needs a loopback address")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.ErrorContains(t, e.Serve(wildcardListener{l}), "needs a loopback address")
}

type wildcardListener struct{ net.Listener }

func (wildcardListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero, Port: 9002} }

func TestValidate(t *testing.T) {
	self := Peer{Node: nodeID("a")}
	for _, c := range []struct {
		cfg  Config
		want string
	}{
		{Config{Insecure: true}, "Self.Node"},
		{Config{Self: self}, "exactly one"},
		{Config{Self: self, Insecure: true, Security: &credentials{}}, "exactly one"},
		{Config{Self: self, Insecure: true, Address: "192.0.2.1:9002"}, "loopback"},
		{Config{Self: self, Insecure: true, QueueBytes: -1}, "negative"},
		{Config{Self: self, Insecure: true, DeadAfter: 1}, "DeadAfter"},
	} {
		_, err := New(c.cfg)
		require.ErrorContains(t, err, c.want)
	}
}

func BenchmarkSmallCall(b *testing.B) {
	caller, _ := loopbackPair(b)
	r := to("b", "echo")
	r.Head = make([]byte, 100)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := caller.Call(context.Background(), r); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkSend256KiB(b *testing.B) {
	sender, receiver := loopbackPair(b)
	window := make(chan struct{}, 16)
	receiver.Receive("chunk", chain.AllRoles, func(Peer, Message) { <-window })
	r := to("b", "chunk").on(LaneData).with(make([]byte, 256<<10))
	r.Checked = true
	b.SetBytes(int64(len(r.Payload)))
	b.ReportAllocs()
	for b.Loop() {
		window <- struct{}{}
		if !sender.Send(r) {
			b.Fatal("message dropped")
		}
	}
}
