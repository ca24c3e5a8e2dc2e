package edge

import (
	"net/netip"
	"slices"
	"strings"

	"catena/s3api/edge/head"
)

// peer describes the client of a request.
type peer struct {
	ip  netip.Addr
	tls bool
	// forwardedHost is X-Forwarded-Host from a trusted proxy, if it differs from Host.
	forwardedHost string
}

// hosts returns the host names that the client may have signed, the most likely one first.
func (ex *exchange) hosts() []string {
	if ex.peer.forwardedHost == "" {
		return []string{ex.h.Host}
	}
	return []string{ex.peer.forwardedHost, ex.h.Host}
}

// peerOf returns the client of a request. It uses X-Forwarded-* only if the connection comes from
// a trusted proxy.
func (s *Server) peerOf(c *conn, h *head.Head) peer {
	p := peer{ip: addrOf(c.remote), tls: c.isTLS}
	if !s.trusted(p.ip) {
		return p
	}
	if proto := h.Fields.Get("x-forwarded-proto"); proto != "" {
		p.tls = strings.EqualFold(proto, "https")
	}
	if host := h.Fields.Get("x-forwarded-host"); host != "" && host != h.Host && head.ValidHost(host) {
		p.forwardedHost = host
	}
	// The client is the last address that is not a trusted proxy. The client itself can have
	// added everything before it.
	hops := strings.Split(h.Fields.Joined("x-forwarded-for"), ",")
	for _, hop := range slices.Backward(hops) {
		ip, err := netip.ParseAddr(strings.Trim(hop, " \t"))
		if err != nil {
			break
		}
		if p.ip = ip.Unmap(); !s.trusted(p.ip) {
			break
		}
	}
	return p
}

func (s *Server) trusted(ip netip.Addr) bool {
	return slices.ContainsFunc(s.cfg.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(ip) })
}
