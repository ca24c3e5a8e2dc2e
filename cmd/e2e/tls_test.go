package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

// TestSelfSignedCertificate connects with a client that trusts only the published CA file. The
// server must not present a CA, because rustls refuses that.
func TestSelfSignedCertificate(t *testing.T) {
	longtest.Skip(t)
	srv := serve(t, true)
	for _, dir := range srv.Dirs {
		pem, err := os.ReadFile(filepath.Join(dir, "tls-self-signed.crt"))
		require.NoError(t, err)
		roots := x509.NewCertPool()
		require.True(t, roots.AppendCertsFromPEM(pem))
		for _, addr := range []string{srv.S3, srv.Admin} {
			for _, host := range []string{"127.0.0.1", "localhost", "bucket.localhost"} {
				c, err := tls.Dial("tcp", addr, &tls.Config{RootCAs: roots, ServerName: host})
				require.NoError(t, err, host)
				presented := c.ConnectionState().PeerCertificates
				require.NoError(t, c.Close())
				require.Len(t, presented, 1)
				require.False(t, presented[0].IsCA)
			}
		}
	}
}
