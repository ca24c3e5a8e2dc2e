package webid

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestIsPublic(t *testing.T) {
	for addr := range strings.FieldsSeq(`127.0.0.1 0.0.0.0 0.1.2.3 10.0.0.1 172.16.0.1 192.168.0.1 169.254.169.254 100.100.100.200 224.0.0.1
		255.255.255.255 :: ::1 ::ffff:10.0.0.1 ::10.0.0.1 fe80::1%eth0 fd00:ec2::254 fec0::1 64:ff9b::a00:1 2002:a00:1:: 2002:a00:1::%eth0 2001::1`) {
		require.False(t, isPublic(netip.MustParseAddr(addr)), addr)
	}
	for _, addr := range []string{"8.8.8.8", "::ffff:8.8.8.8", "2001:4860:4860::8888"} {
		require.True(t, isPublic(netip.MustParseAddr(addr)), addr)
	}
}

// A tenant controls DNS and jwks_uri, so Validate is not enough.
func TestOnlyTrustedIssuersReachPrivateAddresses(t *testing.T) {
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		http.Redirect(w, r, "/elsewhere", http.StatusFound)
	}))
	defer server.Close()
	v := NewVerifier(server.Client(), time.Now, slog.New(slog.DiscardHandler))
	for _, location := range []string{server.URL, strings.Replace(server.URL, "127.0.0.1", "localhost", 1)} {
		_, err := v.Verify(t.Context(), Issuer{Account: "tenant", URL: location}, Token{}, nil)
		require.ErrorIs(t, err, ErrUnreachable)
	}
	require.Zero(t, requests.Load())

	_, err := v.Verify(t.Context(), Issuer{Account: "first", URL: server.URL, Trusted: true}, Token{}, nil)
	require.ErrorIs(t, err, ErrUnreachable)
	require.EqualValues(t, 1, requests.Load(), "the redirect is not followed")
}
