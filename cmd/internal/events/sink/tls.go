package sink

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"

	"catena/cmd/internal/events/target"
)

// TLSOptions has the TLS options of a target. All are optional.
type TLSOptions struct {
	// CA is a PEM file, or a folder of them. The system's CAs stay trusted.
	CA         string
	Cert, Key  string
	SkipVerify bool
	// GatewayCAs has the CAs in PEM that this gateway trusts for all targets.
	GatewayCAs []byte
}

// TLSOptionsOf returns the TLS options of a target. Kafka has its own names for the client's pair.
func TLSOptionsOf(t target.Target) TLSOptions {
	f := TLSOptions{
		CA: t.Text("cert_authority"), Cert: t.Text("client_cert"), Key: t.Text("client_key"), SkipVerify: t.Bool("tls_skip_verify"),
		GatewayCAs: t.GatewayCAs,
	}
	if t.Kind == target.Kafka {
		f.Cert, f.Key = t.Text("client_tls_cert"), t.Text("client_tls_key")
	}
	return f
}

// TLSConfig returns the configuration of a client. It reads the client's pair for each handshake, so a renewal needs no restart.
func TLSConfig(f TLSOptions) (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: f.SkipVerify}
	if f.CA != "" || len(f.GatewayCAs) > 0 {
		pool, err := f.roots()
		if err != nil {
			return nil, fmt.Errorf("cert_authority: %w", err)
		}
		c.RootCAs = pool
	}
	if f.Cert == "" {
		return c, nil
	}
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		pair, err := tls.LoadX509KeyPair(f.Cert, f.Key)
		if err != nil {
			return nil, fmt.Errorf("client certificate: %w", err)
		}
		return &pair, nil
	}
	if _, err := c.GetClientCertificate(nil); err != nil {
		return nil, err
	}
	return c, nil
}

// roots returns the CAs of the system, the gateway and the target.
func (f TLSOptions) roots() (*x509.CertPool, error) {
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool() // the named CAs suffice
	}
	pool.AppendCertsFromPEM(f.GatewayCAs)
	if f.CA == "" {
		return pool, nil
	}
	if entries, err := os.ReadDir(f.CA); err == nil {
		for _, e := range entries {
			if pem, err := os.ReadFile(filepath.Join(f.CA, e.Name())); err == nil { // a mounted secret has folders too
				pool.AppendCertsFromPEM(pem)
			}
		}
		return pool, nil
	}
	pem, err := os.ReadFile(f.CA)
	if err != nil {
		return nil, err
	}
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s has no certificate in PEM", f.CA)
	}
	return pool, nil
}
