package network

import (
	"errors"
	"net"
	"net/netip"
	"slices"

	"catena/chain"
	"catena/cmd/internal/node/config"
)

// advertised returns the address at which other nodes reach a listener on the given port. peers are addresses of other nodes.
func advertised(c config.Config, port string, peers []string) (string, error) {
	if c.Advertise != "" {
		return config.WithPort(c.Advertise, port), nil
	}
	host, _, _ := net.SplitHostPort(c.ListenAddress())
	if !config.IsWildcard(host) {
		return net.JoinHostPort(host, port), nil
	}
	// The last two are reserved for documentation, so they take the default routes.
	for _, peer := range append(slices.Clone(peers), "192.0.2.1:9", "[2001:db8::1]:9") {
		if ip, ok := sourceFor(peer); ok {
			return net.JoinHostPort(ip.String(), port), nil
		}
	}
	if ip, ok := interfaceAddress(); ok {
		return net.JoinHostPort(ip.String(), port), nil
	}
	return "", errors.New("cannot find an address at which other hosts reach this one: set --advertise")
}

// sourceFor returns the address from which this host sends to a peer. It sends nothing. Loopback and link-local addresses
// do not count: a peer on this host says nothing about how the others reach it.
func sourceFor(peer string) (netip.Addr, bool) {
	conn, err := (&net.Dialer{Timeout: lookupTimeout}).Dial("udp", peer)
	if err != nil {
		return netip.Addr{}, false
	}
	defer conn.Close()
	ip := conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
	return ip, ip.IsGlobalUnicast()
}

// interfaceAddress returns the first address of this host that others may reach.
func interfaceAddress() (netip.Addr, bool) {
	addrs, _ := net.InterfaceAddrs() // after an error, there are none
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().IsGlobalUnicast() {
			return p.Addr(), true
		}
	}
	return netip.Addr{}, false
}

// maxPeers is the number of addresses in the map that advertised tries. Each may need a DNS lookup.
const maxPeers = 3

// peerAddresses returns the seeds, followed by some other nodes of the map, which may be nil.
func peerAddresses(c config.Config, m *chain.Map, self chain.NodeID) []string {
	peers := c.Seeds()
	for i := 0; m != nil && i < min(len(m.Nodes), maxPeers); i++ {
		if n := m.Nodes[i]; n.ID != self {
			peers = append(peers, n.Address)
		}
	}
	return peers
}
