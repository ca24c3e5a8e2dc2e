package config

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"

	"catena/cmd/internal/base/input"
)

// ClusterPort is the port of a cluster address that names none.
const ClusterPort = "9002"

// HasNetwork reports whether the process talks to other nodes.
func (c Config) HasNetwork() bool { return c.Listen != "" || len(c.Join)+len(c.Peers) > 0 }

// ListenAddress returns the address of the cluster listener, host:port.
func (c Config) ListenAddress() string {
	switch {
	case c.Listen != "":
		return WithPort(c.Listen, ClusterPort)
	case c.InsecureDev:
		return net.JoinHostPort("127.0.0.1", ClusterPort)
	}
	return net.JoinHostPort("", ClusterPort)
}

// Seeds returns the addresses of Join or Peers, host:port.
func (c Config) Seeds() []string {
	out := slices.Concat(c.Join, c.Peers)
	for i, addr := range out {
		out[i] = WithPort(addr, ClusterPort)
	}
	return out
}

// WithPort adds a port to an address that has none. An IPv6 address then needs no brackets.
func WithPort(addr, port string) string {
	if _, _, err := net.SplitHostPort(addr); err == nil {
		return addr
	}
	return net.JoinHostPort(addr, port)
}

// splitToken moves the token of TOKEN@HOST from Join to JoinToken. It drops items that are not addresses. Such an item may
// be a token without a host, so neither errors nor Print may show it.
func (l *Loaded) splitToken() (errs []error) {
	var seeds []string
	for i, item := range l.Join {
		if at := strings.LastIndexByte(item, '@'); at >= 0 {
			if at == 0 || l.JoinToken != "" && l.JoinToken != item[:at] {
				errs = append(errs, input.Invalid("join", "the token is empty, or there are different ones: give one"))
			}
			l.JoinToken, l.Sources["join-token"], item = item[:at], l.Sources["join"], item[at+1:]
		}
		item = tidyAddress(item)
		if err := checkPeerAddress(item); err != nil {
			errs = append(errs, input.Invalid("join", "item %d is not TOKEN@HOST[:PORT] or HOST[:PORT]: %w", i+1, err))
			if strings.Trim(item, "0123456789") != "" { // a port is no secret
				continue
			}
		}
		seeds = append(seeds, item)
	}
	l.Join = seeds
	return errs
}

// checkPeerAddress checks an address that others connect to.
func checkPeerAddress(addr string) error {
	a, err := input.ParseAddress(addr)
	if err != nil {
		return err
	}
	if IsWildcard(a.Host) || a.Port == "0" {
		return errors.New("other hosts cannot connect to a wildcard address or to port 0")
	}
	return nil
}

// IsWildcard reports whether a listener on this host accepts connections to all addresses of the machine.
func IsWildcard(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "" || err == nil && ip.IsUnspecified()
}

// IsLoopback reports whether only this machine can reach an address.
func IsLoopback(addr string) bool {
	host, _, _ := net.SplitHostPort(WithPort(addr, ClusterPort))
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

func (c Config) checkNetwork() (errs []error) {
	if c.Advertise != "" {
		if err := checkPeerAddress(c.Advertise); err != nil {
			errs = append(errs, input.Invalid("advertise", "address %q: %w", c.Advertise, err))
		}
	}
	if c.Masters != 3 && c.Masters != 5 {
		errs = append(errs, input.Invalid("masters", "%d is not 3 or 5", c.Masters))
	}
	return slices.Concat(errs, c.checkInsecure(), c.checkPeers())
}

// minJoinSecret is the minimum length of the join secret. Whoever answers at a peer's address can test guesses offline.
const minJoinSecret = 32

func (c Config) checkPeers() (errs []error) {
	seen := map[string]bool{}
	for i, peer := range c.Peers {
		addr := WithPort(peer, ClusterPort)
		if err := checkPeerAddress(peer); err != nil {
			errs = append(errs, input.Invalid("peers", "item %d is not HOST[:PORT]: %w", i+1, err))
		} else if seen[addr] {
			errs = append(errs, input.Invalid("peers", "%s is given twice", addr))
		}
		seen[addr] = true
	}
	if len(c.Peers) > 0 && (len(c.Join) > 0 || c.InsecureDev) {
		errs = append(errs, input.Invalid("peers", "cannot be combined with join or insecure-dev"))
	}
	if n := len(c.JoinSecret); n > 0 && n < minJoinSecret {
		errs = append(errs, input.Invalid("join-secret", "has %d characters, but needs at least %d random ones: create it with `openssl rand -hex 32`", n, minJoinSecret))
	}
	return errs
}

func (c Config) checkInsecure() (errs []error) {
	if !c.InsecureDev {
		return nil
	}
	for _, addr := range append([]string{c.ListenAddress(), c.Advertise}, c.Join...) {
		if addr != "" && !IsLoopback(addr) {
			errs = append(errs, input.Invalid("insecure-dev", "%s is not a loopback address", addr))
		}
	}
	if c.JoinToken != "" {
		errs = append(errs, input.SettingError{Name: "insecure-dev", Err: errors.New("insecure-dev and a join token are mutually exclusive")})
	}
	return errs
}
