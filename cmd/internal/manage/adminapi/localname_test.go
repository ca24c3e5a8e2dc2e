package adminapi

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Regression: with a certificate for the name of the S3 endpoint only, no command could reach the listener on loopback.
func TestALocalListenerMayHaveAnyName(t *testing.T) {
	srv := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "{}") }))
	defer srv.Close()
	require.Error(t, srv.Certificate().VerifyHostname("localhost"))
	trusted := &tls.Config{RootCAs: x509.NewCertPool()}
	c := Client{Addr: strings.Replace(srv.Listener.Addr().String(), "127.0.0.1", "localhost", 1), Now: time.Now, TLS: trusted}
	_, err := OpStatus.Call(t.Context(), c, nil)
	require.ErrorContains(t, err, "unknown authority")
	trusted.RootCAs.AddCert(srv.Certificate())
	_, err = OpStatus.Call(t.Context(), c, nil)
	require.NoError(t, err)
	require.Same(t, trusted, ignoreNameIfLocal(trusted, "admin.example.com"))
}
