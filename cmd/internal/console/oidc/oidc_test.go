package oidc_test

import (
	"crypto/ed25519"
	"encoding/json"
	"encoding/pem"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/node/config"
)

type object = map[string]any

// fixture has a provider with a private CA, which returns the code as the ID token. So a test can send what a real provider,
// such as that of the browser tests, never would.
type fixture struct {
	*consoletest.Server
	provider *httptest.Server
	key      ed25519.PrivateKey
}

func start(t *testing.T, changes ...func(*config.Config)) fixture {
	public, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	p := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		self := "https://" + r.Host
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(object{ // discovery, keys and token in one
			"issuer": self, "authorization_endpoint": self, "token_endpoint": self, "jwks_uri": self, "id_token_signing_alg_values_supported": []string{"EdDSA"},
			"keys": []jose.JSONWebKey{{Key: public}}, "access_token": "unused", "id_token": r.FormValue("code"),
		})
	}))
	t.Cleanup(p.Close)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Certificate().Raw}), 0o600))
	return fixture{provider: p, key: key, Server: consoletest.Start(t, func(c *config.Config) {
		c.OIDCIssuer, c.OIDCCA, c.ConsoleOIDC = p.URL, ca, config.ConsoleOIDC{Issuer: p.URL, ClientID: "console"}
		for _, change := range changes {
			change(c)
		}
	})}
}

// begin starts a flow in a new browser. It returns the callback with a valid token, except for the given claims.
func (f fixture) begin(t *testing.T, changes object) (*consoletest.Browser, string) {
	return f.beginAt(t, "sso?next=//elsewhere.invalid", changes)
}

func (f fixture) beginAt(t *testing.T, page string, changes object) (*consoletest.Browser, string) {
	b := f.Browser(t)
	b.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	auth, err := url.Parse(b.Get(page).Header.Get("Location"))
	require.NoError(t, err)
	require.Equal(t, "S256", auth.Query().Get("code_challenge_method"))
	claims := object{
		"iss": f.provider.URL, "aud": "console", "sub": "auth0|7", "exp": time.Now().Add(time.Hour).Unix(), "nonce": auth.Query().Get("nonce"),
		"preferred_username": "李雷", "realm": object{"roles": []string{"other", "${staff}*"}},
	}
	maps.Copy(claims, changes)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: f.key}, nil)
	require.NoError(t, err)
	token, err := jwt.Signed(signer).Claims(claims).Serialize()
	require.NoError(t, err)
	return b, "oauth_callback?code=" + token + "&state=" + auth.Query().Get("state")
}

func TestOnlyAValidResponseSignsIn(t *testing.T) {
	f := start(t)
	require.NoError(t, f.IAM.AddProvider(t.Context(), f.provider.URL, "ci"))
	root, role := f.SignIn(t, consoletest.Root), "role-add?name=staff&session=1h&claim=realm/roles&value="+url.QueryEscape("${staff}*")
	require.Contains(t, root.Post(role).Body, "registered for other clients")
	require.Contains(t, root.Post(role, "confirmed", "").Body, "Created role staff")

	b, callback := f.begin(t, nil)
	require.Equal(t, "buckets", b.Get(callback).Header.Get("Location"))
	require.Contains(t, b.Get("keys").Body, "assumed-role/staff/auth0_7")
	require.Contains(t, b.Get("keys").Body, "<strong>李雷</strong>", "the name of the session has only ASCII")
	require.Equal(t, http.StatusBadRequest, b.Get(callback).Status, "a response counts once")

	refused := func(b *consoletest.Browser, callback, want string) {
		t.Helper()
		require.Contains(t, b.Get(callback).Body, want)
		require.Contains(t, b.Get("keys").Header.Get("Location"), "sign-in")
	}
	b, _ = f.begin(t, nil)
	refused(b, callback, "Start again")
	refused(b, "oauth_callback", "Start again")
	for _, wrong := range []object{{"nonce": "other"}, {"aud": "ci"}, {"iss": f.provider.URL + "/other"}, {"exp": 1}} {
		b, callback = f.begin(t, wrong)
		refused(b, callback, "has not confirmed")
	}
	b, callback = f.begin(t, object{"realm": object{"roles": "${staff}s"}})
	refused(b, callback, "You have no rights here yet")
	f.key = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	b, callback = f.begin(t, nil)
	refused(b, callback, "has not confirmed")
}

func TestKeysWorkWhileTheProviderIsDown(t *testing.T) {
	// It is down from the start, because the server's first check would cache its document.
	down := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	t.Cleanup(down.Close)
	f := consoletest.Start(t, func(c *config.Config) { c.ConsoleOIDC = config.ConsoleOIDC{Issuer: down.URL, ClientID: "console"} })
	require.Equal(t, http.StatusBadGateway, f.Browser(t).Get("sso").Status)
	f.SignIn(t, consoletest.Root)
}
