package adminapi

import (
	"crypto/tls"
	"net"
	"net/url"
)

// ListenerURL returns the URL of another listener of the same process. It uses the host of the admin listener, for which the
// certificate is valid, unless the other listener is bound to a different one.
func (c Client) ListenerURL(addr string) *url.URL {
	adminHost := HostOnly(dialable(c.Addr))
	host, port, _ := net.SplitHostPort(addr) // the server listens on it
	if host == "" || net.ParseIP(host).IsUnspecified() || IsLocal(host) && !IsLocal(adminHost) {
		host = adminHost
	}
	u := &url.URL{Scheme: "http", Host: net.JoinHostPort(host, port)}
	if c.TLS != nil {
		u.Scheme = "https"
	}
	return u
}

// TLSFor returns the configuration with which the client verifies a host, or nil if it has none.
func (c Client) TLSFor(host string) *tls.Config { return ignoreNameIfLocal(c.TLS, host) }
