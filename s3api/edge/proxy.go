package edge

import (
	"net/netip"
	"slices"
	"strings"

	"catena/s3api/edge/head"
	"catena/s3api/s3err"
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

// peerOf returns the client of a request that came from p. It uses X-Forwarded-* only if p is
// a trusted proxy. A malformed address is an error: the proxy's own could match an Allow, and none would escape a Deny.
func (s *Server) peerOf(p peer, h *head.Head) (peer, error) {
	if !s.trusted(p.ip) {
		return p, nil
	}
	if proto := h.Fields.Get("x-forwarded-proto"); proto != "" {
		p.tls = strings.EqualFold(proto, "https")
	}
	if host := h.Fields.Get("x-forwarded-host"); host != "" && host != h.Host && head.ValidHost(host) {
		p.forwardedHost = host
	}
	hops := h.Fields.Joined("x-forwarded-for")
	if hops == "" { // the proxy's own request
		return p, nil
	}
	// The client is the last address that is not a trusted proxy. The client itself can have
	// added everything before it.
	for _, hop := range slices.Backward(strings.Split(hops, ",")) {
		ip, err := parseHop(strings.Trim(hop, " \t"))
		if err != nil {
			return p, s3err.NewMessage(s3err.InvalidRequest, "The proxy's X-Forwarded-For header has no valid address for the client.").Closing()
		}
		if p.ip = ip.Unmap().WithZone(""); !s.trusted(p.ip) { // no prefix contains an address with a zone
			break
		}
	}
	return p, nil
}

// parseHop parses an address that may have brackets or a port.
func parseHop(hop string) (netip.Addr, error) {
	if strings.HasPrefix(hop, "[") && strings.HasSuffix(hop, "]") {
		return netip.ParseAddr(hop[1 : len(hop)-1])
	}
	if ip, err := netip.ParseAddr(hop); err == nil {
		return ip, nil
	}
	withPort, err := netip.ParseAddrPort(hop)
	return withPort.Addr(), err
}

func (s *Server) trusted(ip netip.Addr) bool {
	return slices.ContainsFunc(s.cfg.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(ip) })
}
