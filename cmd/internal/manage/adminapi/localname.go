package adminapi

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"
	"strings"
)

// IsLocal reports whether a host is localhost or a loopback address. It also accepts "", because
// simple health checks send no Host and browsers always do.
func IsLocal(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "" || strings.EqualFold(host, "localhost") || err == nil && ip.Unmap().IsLoopback()
}

// ignoreNameIfLocal returns a configuration that accepts a trusted certificate for any name if the host is this machine. The
// listener has the certificate of the S3 endpoint, and no public CA issues one for localhost.
func ignoreNameIfLocal(c *tls.Config, host string) *tls.Config {
	if c == nil || c.InsecureSkipVerify || !IsLocal(host) {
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

// HostOnly returns the host in HOST or HOST:PORT, without the brackets of an IPv6 address.
func HostOnly(s string) string {
	if host, _, err := net.SplitHostPort(s); err == nil {
		return host
	}
	return strings.Trim(s, "[]")
}
