package member

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"catena/chain/transport/retry"
)

const (
	streamProtocol = "catena-serf/1"
	// placeholder is the address that Serf has for every member. Nothing is sent there.
	placeholder = "192.0.2.1:1"
	// maxPacket is larger than any packet of memberlist.
	maxPacket = 64 << 10
	// readBackoff is the pause after a failed read.
	readBackoff = 100 * time.Millisecond
	// encryptionVersion is the first byte of every packet that a node sends. The key does not authenticate it. If a
	// stranger replays a packet with version 0, memberlist removes padding that is not there, and panics.
	encryptionVersion = 1
)

var errNoName = errors.New("address has no member name")

// network implements memberlist.NodeAwareTransport. It takes addresses from the members' names.
type network struct {
	cfg      Config
	ctx      context.Context // ends at Shutdown
	cancel   context.CancelFunc
	reader   sync.WaitGroup
	resolver *resolver
	packets  chan *memberlist.Packet
	streams  chan net.Conn
}

func newNetwork(cfg Config) *network {
	n := &network{cfg: cfg, packets: make(chan *memberlist.Packet), streams: make(chan net.Conn)}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.resolver = &resolver{ctx: n.ctx, lookup: cfg.lookup, logger: cfg.Logger, hosts: map[string]*resolved{}}
	n.reader.Go(n.readPackets)
	cfg.Endpoint.HandleStream(streamProtocol, n.accept)
	return n
}

func (n *network) readPackets() {
	buf := make([]byte, maxPacket)
	for n.ctx.Err() == nil {
		size, from, err := n.cfg.Packets.ReadFrom(buf)
		if err != nil {
			if retry.Pause(n.ctx, readBackoff) {
				n.cfg.Logger.Debug("cannot read packet", "err", err)
			}
		} else if size > 0 && buf[0] == encryptionVersion {
			select {
			case n.packets <- &memberlist.Packet{Buf: bytes.Clone(buf[:size]), From: from, Timestamp: time.Now()}:
			case <-n.ctx.Done():
			}
		}
	}
}

// accept passes a stream to memberlist. It refuses a TLS client without a certificate, because
// memberlist buffers megabytes before it checks the key.
func (n *network) accept(conn net.Conn) {
	if c, ok := conn.(*tls.Conn); ok && len(c.ConnectionState().PeerCertificates) == 0 {
		conn.Close()
		return
	}
	s := n.track(conn)
	select {
	case n.streams <- s:
	case <-s.closed.Done():
	}
}

// stream is a connection that Shutdown closes.
type stream struct {
	net.Conn
	closed context.Context
	cancel context.CancelFunc
}

func (n *network) track(conn net.Conn) stream {
	closed, cancel := context.WithCancel(n.ctx)
	context.AfterFunc(closed, func() { conn.Close() })
	return stream{conn, closed, cancel}
}

func (s stream) Close() error {
	s.cancel()
	return nil
}

// WriteToAddress sends a packet to all IP addresses of a member, because it may listen on only one.
// A packet that cannot be sent counts as lost. After an error, memberlist would end its probe
// without suspecting the member.
func (n *network) WriteToAddress(b []byte, to memberlist.Address) (time.Time, error) {
	_, address, err := parseName(to.Name)
	if err != nil {
		return time.Time{}, err
	}
	host, port, _ := splitAddress(address) // parseName has checked it
	for _, ip := range n.resolver.get(host) {
		if _, err := n.cfg.Packets.WriteTo(b, net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip.Unmap(), port))); err != nil {
			n.cfg.Logger.Debug("cannot send packet", "address", address, "err", err)
		}
	}
	return time.Now(), nil
}

func (n *network) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	_, address, err := parseName(to.Name)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(n.ctx, timeout)
	defer cancel()
	conn, err := n.cfg.Endpoint.DialStream(ctx, address, streamProtocol)
	if err != nil {
		return nil, err
	}
	return n.track(conn), nil
}

func (n *network) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	a := netip.MustParseAddrPort(placeholder)
	return a.Addr().AsSlice(), int(a.Port()), nil
}

func (n *network) WriteTo([]byte, string) (time.Time, error)           { return time.Time{}, errNoName }
func (n *network) DialTimeout(string, time.Duration) (net.Conn, error) { return nil, errNoName }
func (n *network) PacketCh() <-chan *memberlist.Packet                 { return n.packets }
func (n *network) StreamCh() <-chan net.Conn                           { return n.streams }

func (n *network) Shutdown() error {
	n.cancel()
	err := n.cfg.Packets.Close()
	n.reader.Wait()
	return err
}
