package sink

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
)

// TLSFiles has the TLS options of a target. All are optional.
type TLSFiles struct {
	// CA is a PEM file, or a folder of them. The system's CAs stay trusted.
	CA         string
	Cert, Key  string
	SkipVerify bool
}

// TLSConfig returns the configuration of a client. It reads the client's pair for each handshake, so a renewal needs no restart.
func TLSConfig(f TLSFiles) (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: f.SkipVerify}
	if f.CA != "" {
		pool, err := readCAs(f.CA)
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

func readCAs(path string) (*x509.CertPool, error) {
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool() // the named CAs suffice
	}
	if entries, err := os.ReadDir(path); err == nil {
		for _, e := range entries {
			if pem, err := os.ReadFile(filepath.Join(path, e.Name())); err == nil { // a mounted secret has folders too
				pool.AppendCertsFromPEM(pem)
			}
		}
		return pool, nil
	}
	pem, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s has no certificate in PEM", path)
	}
	return pool, nil
}
