package webid

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"
)

// apiServer serves discovery and keys over TLS, like Kubernetes.
type apiServer struct {
	*httptest.Server
	mu sync.Mutex
	// token is required unless it is empty. redirect, if set, answers every request.
	token, keysURL, redirect string
	seen                     []string // the Authorization of each request
}

func newAPIServer(t *testing.T, token string) *apiServer {
	public, _, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	s := &apiServer{token: token}
	s.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.seen = append(s.seen, r.Header.Get("Authorization"))
		switch {
		case s.token != "" && r.Header.Get("Authorization") != "Bearer "+s.token:
			http.Error(w, r.Header.Get("Authorization"), http.StatusUnauthorized)
		case s.redirect != "":
			http.Redirect(w, r, s.redirect+r.URL.Path, http.StatusFound)
		case strings.HasPrefix(r.URL.Path, "/.well-known/"):
			_ = json.NewEncoder(w).Encode(map[string]string{"issuer": "https://" + r.Host, "jwks_uri": s.keysURL})
		default:
			_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: public}}})
		}
	}))
	t.Cleanup(s.Close)
	return s
}

func (s *apiServer) set(field *string, value string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	*field = value
}

// drain returns and forgets what the server has seen.
func (s *apiServer) drain() (seen []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	seen, s.seen = s.seen, nil
	return seen
}

func TestTheBearerTokenGoesOnlyToItsIssuer(t *testing.T) {
	home, other := newAPIServer(t, "secret-1"), newAPIServer(t, "")
	token, now, roots := "secret-1", time.Now(), x509.NewCertPool()
	roots.AddCert(home.Certificate()) // both servers have this certificate
	var log bytes.Buffer
	v := NewVerifier(nil, func() time.Time { return now }, slog.New(slog.NewTextHandler(&log, nil)))
	access := Access{Issuer: home.URL, RootCAs: roots, Token: func() (string, error) { return token, nil }}
	v.SetAccess(access)
	fetches := func(issuer Issuer) bool {
		now = now.Add(maxAge)
		v.refresh(t.Context(), issuer)
		keys, _ := v.cachedKeys(issuer, "", maxAge)
		return len(keys) == 1
	}
	issuer := Issuer{Account: "first", URL: home.URL, Trusted: true}

	for _, server := range []*apiServer{home, other} {
		home.set(&home.keysURL, server.URL+kubernetesKeys)
		require.True(t, fetches(issuer))
		require.Equal(t, []string{"Bearer secret-1", "Bearer secret-1"}, home.drain())
	}
	require.Empty(t, other.drain())

	home.set(&home.token, "secret-2")
	require.False(t, fetches(issuer))
	token = "secret-2\nX: y"
	require.False(t, fetches(issuer))
	token = "secret-2"
	require.True(t, fetches(issuer), "the token is read again")

	home.set(&home.keysURL, other.URL+"/keys")
	require.True(t, fetches(issuer))
	require.Equal(t, []string{""}, other.drain())

	home.set(&home.redirect, other.URL)
	require.False(t, fetches(issuer))
	home.set(&home.redirect, "")
	home.drain()
	require.False(t, fetches(Issuer{Account: "tenant", URL: home.URL}))
	require.False(t, fetches(Issuer{Account: "first", URL: other.URL, Trusted: true}), "the CA is for one issuer")
	require.Empty(t, append(home.drain(), other.drain()...))

	access.KeysURL = other.URL + kubernetesKeys
	v.SetAccess(access)
	require.True(t, fetches(issuer))
	require.Equal(t, []string{"Bearer secret-2"}, other.drain())
	require.Empty(t, home.drain())

	require.Contains(t, log.String(), "status 401")
	require.NotContains(t, log.String(), "secret")
}

func TestAccessNeedsAnIssuerWithTLS(t *testing.T) {
	require.NoError(t, Access{}.Validate())
	require.NoError(t, Access{Issuer: "https://a.example", KeysURL: "https://b.example:6443/keys"}.Validate())
	for _, a := range []Access{
		{RootCAs: x509.NewCertPool()}, {Issuer: "http://a.example"}, {Issuer: "https://a.example", KeysURL: "http://a.example"}, {Issuer: "https://u:p@a.example"},
	} {
		require.Error(t, a.Validate(), a)
	}
}
