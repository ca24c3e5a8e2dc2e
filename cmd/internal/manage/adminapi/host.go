package adminapi

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
)

// onlyLocalHost refuses requests for a host that is not this machine. It protects a listener on
// loopback from DNS rebinding: a web page whose name resolves to 127.0.0.1 could otherwise read
// metrics and profiles through the operator's browser. addr is the configured listen address.
func onlyLocalHost(next http.Handler, addr string) http.Handler {
	configured := hostOnly(addr)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if host := hostOnly(r.Host); !isLocal(host) && !strings.EqualFold(host, configured) {
			respond(w, http.StatusMisdirectedRequest, fmt.Sprintf("the Host header is %.100q, but the admin listener is only for this machine: "+
				"use 127.0.0.1 or localhost, also as the Host that a proxy sends", r.Host))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// isLocal reports whether a host is localhost or a loopback address. It also accepts "", because
// simple health checks send no Host and browsers always do.
func isLocal(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "" || strings.EqualFold(host, "localhost") || err == nil && ip.Unmap().IsLoopback()
}

// ignoreNameIfLocal returns a configuration that accepts a trusted certificate for any name if the host is this machine. The
// listener has the certificate of the S3 endpoint, and no public CA issues one for localhost.
func ignoreNameIfLocal(c *tls.Config, host string) *tls.Config {
	if c == nil || c.InsecureSkipVerify || !isLocal(host) {
		return c
	}
	c = c.Clone()
	c.InsecureSkipVerify = true // VerifyConnection does everything but compare the name
	c.VerifyConnection = func(s tls.ConnectionState) error {
		options := x509.VerifyOptions{Roots: c.RootCAs, Intermediates: x509.NewCertPool()}
		for _, cert := range s.PeerCertificates[1:] {
			options.Intermediates.AddCert(cert)
		}
		_, err := s.PeerCertificates[0].Verify(options)
		return err
	}
	return c
}

// hostOnly returns the host in HOST or HOST:PORT, without the brackets of an IPv6 address.
func hostOnly(s string) string {
	if host, _, err := net.SplitHostPort(s); err == nil {
		return host
	}
	return strings.Trim(s, "[]")
}
