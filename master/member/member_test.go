package member

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/transport"
	"catena/chain/transport/transporttest"
)

// world is a network in memory with streams, packets and DNS.
type world struct {
	t       *testing.T
	streams *transporttest.Network

	mu      sync.Mutex
	sockets map[string]*socket    // by ip:port
	dns     map[string]netip.Addr // by name
	current *chain.Map
	// plain is set when a packet has a readable member name.
	plain bool
	// sent has all packets.
	sent [][]byte
}

func run(t *testing.T, f func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // Serf does not wait for its goroutines
		f(&world{t: t, streams: transporttest.NewNetwork(), sockets: map[string]*socket{}, dns: map[string]netip.Addr{}})
	})
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) lookup(_ context.Context, _, host string) (ips []netip.Addr, err error) {
	w.locked(func() { ips = []netip.Addr{netip.MustParseAddr("2001:db8::dead"), w.dns[host]} })
	if !ips[1].IsValid() {
		return nil, errors.New("no such host")
	}
	return ips, nil
}

type socket struct {
	net.PacketConn
	w      *world
	in     chan []byte
	closed chan struct{}
}

func (s *socket) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case p := <-s.in:
		return copy(b, p), &net.UDPAddr{IP: net.IPv4(10, 9, 9, 9), Port: 9}, nil
	case <-s.closed:
		return 0, nil, net.ErrClosed
	}
}

func (s *socket) WriteTo(b []byte, to net.Addr) (int, error) {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	s.w.plain = s.w.plain || bytes.Contains(b, []byte(":9002"))
	s.w.sent = append(s.w.sent, bytes.Clone(b))
	peer := s.w.sockets[to.String()]
	if peer == nil {
		return 0, errors.New("network is unreachable")
	}
	select {
	case peer.in <- bytes.Clone(b):
	default:
	}
	return len(b), nil
}

func (s *socket) Close() error {
	s.w.locked(func() { maps.DeleteFunc(s.w.sockets, func(_ string, o *socket) bool { return o == s }) })
	close(s.closed)
	return nil
}

// node records the hints of a Member. world.mu guards them.
type node struct {
	w         *world
	id        byte
	address   string
	stop      func()
	member    *Member
	learned   map[byte]string
	suspected []byte
}

func (w *world) start(id byte, address string, seeds ...string) *node {
	return w.startWithKey(1, id, address, seeds...)
}

func (w *world) startWithKey(key, id byte, address string, seeds ...string) *node {
	n := &node{w: w, id: id, address: address, learned: map[byte]string{}}
	e, err := transport.New(transport.Config{
		Self: transport.Peer{Node: chain.NodeID{id}, Roles: chain.AllRoles}, Cluster: chain.ClusterID{1},
		Address: address, Insecure: true, Dial: w.streams.Dialer(address),
	})
	require.NoError(w.t, err)
	listener := w.streams.Listen(address)
	go func() { _ = e.Serve(listener) }()
	s := &socket{w: w, in: make(chan []byte, 64), closed: make(chan struct{})}
	w.locked(func() {
		host, port, _ := net.SplitHostPort(address)
		if ip, ok := w.dns[host]; ok {
			host = ip.String()
		}
		w.sockets[net.JoinHostPort(host, port)] = s
	})
	m, err := Start(Config{
		Endpoint: e, Packets: s, Address: address, Key: [32]byte{key}, Seeds: seeds, lookup: w.lookup,
		Map:     func() (m *chain.Map) { w.locked(func() { m = w.current }); return m },
		Suspect: func(id chain.NodeID) { w.locked(func() { n.suspected = append(n.suspected, id[0]) }) },
		learn:   func(id chain.NodeID, address string) { w.locked(func() { n.learned[id[0]] = address }) },
	})
	require.NoError(w.t, err)
	n.member = m
	n.stop = sync.OnceFunc(func() { m.Close(); e.Close(); w.streams.Kill(address) })
	w.t.Cleanup(n.stop)
	return n
}

func (w *world) setMap(addresses ...string) {
	m := new(chain.Map)
	for i, address := range addresses {
		m.Nodes = append(m.Nodes, chain.Node{ID: chain.NodeID{byte(i + 1)}, Address: address})
	}
	w.locked(func() { w.current = m })
}

// requireKnown checks that each node has learned the current address of all others last.
func (w *world) requireKnown(nodes ...*node) {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range nodes {
		want := map[byte]string{}
		for _, other := range nodes {
			want[other.id] = other.address
		}
		delete(want, n.id)
		require.Equal(w.t, want, n.learned, "node %d", n.id)
	}
}

func (n *node) suspects() (ids []byte) {
	n.w.locked(func() { ids = slices.Clone(n.suspected) })
	return ids
}

const one, two, three = "10.0.0.1:9002", "[2001:db8::2]:9002", "10.0.0.3:9002"

func TestFailedNodeIsSuspected(t *testing.T) {
	run(t, func(w *world) {
		a, b, c := w.start(1, one), w.start(2, two, one), w.start(3, three, two)
		time.Sleep(time.Minute)
		w.requireKnown(a, b, c)
		require.Empty(w.t, a.suspects())

		c.stop()
		time.Sleep(15 * time.Second)
		require.Equal(w.t, []byte{3}, a.suspects())
		require.Equal(w.t, []byte{3}, b.suspects())
		w.locked(func() { require.False(w.t, w.plain) })
	})
}

func TestNodeReturnsWithAnotherAddress(t *testing.T) {
	run(t, func(w *world) {
		a, b, c := w.start(1, one), w.start(2, two, one), w.start(3, three, one)
		time.Sleep(time.Minute)
		c.stop()
		c = w.start(3, "[2001:db8::33]:9002", one)
		d := w.start(4, "10.0.0.4:9002", one)
		time.Sleep(2 * time.Second) // the old member has not failed yet
		w.locked(func() { require.Equal(w.t, c.address, a.learned[3]) })
		time.Sleep(time.Minute)
		w.requireKnown(a, b, c, d)
		// Gossip is random, so b may see the old member fail before it hears of the new one. The seed has heard of it directly.
		require.Empty(w.t, slices.Concat(a.suspects(), c.suspects()))
	})
}

func TestNewestAddressWins(t *testing.T) {
	for range 20 {
		require.Equal(t, two, newest(map[string]int64{one: 1, two: 3, three: 0}))
	}
}

func TestAllNodesReturnWithOtherAddresses(t *testing.T) {
	run(t, func(w *world) {
		w.setMap("10.1.0.1:9002", one, "10.1.0.3:9002") // node 1 has the old address of node 2
		for _, silent := range []string{"10.1.0.1:9002", "10.1.0.3:9002"} {
			w.streams.Listen(silent)
			w.streams.Block(one, silent)
		}
		a := w.start(1, one, two)
		time.Sleep(time.Minute)
		b := w.start(2, two, three)
		time.Sleep(time.Minute)
		c := w.start(3, three, three)
		time.Sleep(retryInterval + syncInterval + time.Second)
		w.requireKnown(a, b, c)
	})
}

func TestMapIsEnoughToFindNodes(t *testing.T) {
	run(t, func(w *world) {
		a, b := w.start(1, one), w.start(2, two)
		time.Sleep(time.Minute)
		w.setMap(one, two)
		time.Sleep(2 * retryInterval)
		w.requireKnown(a, b)
	})
}

// A seed may lead to nodes that no map knows yet.
func TestEverySeedIsReachedOnce(t *testing.T) {
	run(t, func(w *world) {
		a, b := w.start(1, one), w.start(2, two, one, three)
		time.Sleep(time.Minute)
		c := w.start(3, three)
		time.Sleep(retryInterval + syncInterval + time.Second)
		w.requireKnown(a, b, c)
	})
}

func TestPacketsFollowDNS(t *testing.T) {
	run(t, func(w *world) {
		const named = "b.example:9002"
		w.dns["b.example"] = netip.MustParseAddr("10.0.0.2")
		a, b := w.start(1, one), w.start(2, named, one)
		time.Sleep(time.Minute)
		w.requireKnown(a, b)

		// The host moves while streams keep it alive. Then only packets can.
		w.locked(func() {
			w.dns["b.example"] = netip.MustParseAddr("2001:db8::22")
			w.sockets["[2001:db8::22]:9002"] = w.sockets["10.0.0.2:9002"]
			delete(w.sockets, "10.0.0.2:9002")
		})
		time.Sleep(2 * refreshAfter)
		w.streams.Block(one, named)
		w.streams.Block(named, one)
		time.Sleep(time.Minute)
		require.Empty(w.t, slices.Concat(a.suspects(), b.suspects()))
	})
}

func TestOtherKeyIsNotAdmitted(t *testing.T) {
	run(t, func(w *world) {
		a, b := w.start(1, one, two), w.startWithKey(2, 2, two, one)
		time.Sleep(time.Minute)
		w.requireKnown(a)
		w.requireKnown(b)
	})
}

// The key does not authenticate a packet's first byte, so a stranger who has seen a packet can change it.
func TestReplayWithAnotherEncryptionVersionIsIgnored(t *testing.T) {
	run(t, func(w *world) {
		a, b := w.start(1, "10.0.0.1:9002"), w.start(2, "10.0.0.2:9002", "10.0.0.1:9002")
		time.Sleep(time.Minute)
		var sent [][]byte
		var victim *socket
		w.locked(func() { sent, victim = slices.Clone(w.sent), w.sockets[a.address] })
		require.NotEmpty(t, sent)
		for _, packet := range sent {
			require.EqualValues(t, 1, packet[0])
			victim.in <- append([]byte{0}, packet[1:]...)
		}
		time.Sleep(time.Minute)
		w.requireKnown(a, b)
		require.Empty(t, b.suspects())
	})
}

func TestValidate(t *testing.T) {
	good := Config{
		Endpoint: new(transport.Endpoint), Packets: new(socket), Address: two, Key: [32]byte{1},
		Map: func() *chain.Map { return nil }, Suspect: func(chain.NodeID) {},
	}
	require.NoError(t, good.Validate())
	for _, seed := range []string{"", "host", ":9002", "host:0", "host:http", "host:70000", "a/b:1", "::1:9002"} {
		bad := good
		bad.Seeds = []string{seed}
		require.ErrorContains(t, bad.Validate(), "not host:port", seed)
	}
	good.Key = [32]byte{}
	require.ErrorContains(t, good.Validate(), "Key")
}

func TestStreamWithoutCertificateIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := net.Pipe()
		n := &network{ctx: t.Context(), streams: make(chan net.Conn, 1)}
		n.accept(tls.Server(server, new(tls.Config)))
		require.Empty(t, n.streams)
		_, err := client.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF)
	})
}

func TestANewKeyExcludesTheNodesThatLackIt(t *testing.T) {
	run(t, func(w *world) {
		a := w.start(1, "10.0.0.1:9002")
		b, c := w.start(2, "10.0.0.2:9002", a.address), w.start(3, "10.0.0.3:9002", a.address)
		time.Sleep(time.Minute)
		for _, n := range []*node{a, b, b} {
			require.NoError(w.t, n.member.SetKey(bytes.Repeat([]byte{2}, 32)))
			time.Sleep(50 * time.Millisecond)
		}
		time.Sleep(2 * time.Minute)
		w.locked(func() {
			require.Equal(w.t, []byte{c.id}, a.suspected)
			require.Equal(w.t, []byte{c.id}, b.suspected)
			require.ElementsMatch(w.t, []byte{a.id, b.id}, c.suspected)
		})
	})
}
