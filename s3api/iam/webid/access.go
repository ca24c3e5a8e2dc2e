package webid

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

// kubernetesKeys is the path at which each API server of Kubernetes has its keys.
const kubernetesKeys = "/openid/v1/jwks"

// Access is the operator's setting for one issuer that needs a bearer token or a private CA, as Kubernetes does.
// It applies only if that issuer is Trusted. The zero value applies to none.
type Access struct {
	// Issuer is the URL in the issuer's tokens.
	Issuer string
	// KeysURL is optional. It is read in place of the discovery document and its jwks_uri.
	KeysURL string
	// Token is optional. It is called for each fetch, because tokens rotate. Only the host of KeysURL, or else
	// that of Issuer, gets the token.
	Token func() (string, error)
	// RootCAs replaces the host's CAs if it is not nil.
	RootCAs *x509.CertPool
}

// Validate returns an error if the setting is incomplete, or could send the token without TLS.
func (a Access) Validate() error {
	if a.Issuer == "" && a.KeysURL == "" && a.Token == nil && a.RootCAs == nil {
		return nil
	}
	if a.Issuer == "" {
		return errors.New("the URL of the issuer is missing")
	}
	for _, location := range []string{a.Issuer, cmp.Or(a.KeysURL, a.Issuer)} {
		if !isHTTPS(location) {
			return errors.New("the URLs of the issuer and its keys must begin with https://")
		}
		if err := (Issuer{URL: location, Trusted: true}).Validate(); err != nil {
			return err
		}
	}
	return nil
}

// SetAccess sets a valid Access. It must be called before Verify.
func (v *Verifier) SetAccess(a Access) { v.access = a }

func (a Access) download(ctx context.Context) ([]jose.JSONWebKey, error) {
	home, err := url.Parse(cmp.Or(a.KeysURL, a.Issuer))
	if err != nil {
		return nil, err
	}
	t := bearer{home: home, next: &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: a.RootCAs}, DisableKeepAlives: true,
	}}
	if a.Token != nil {
		if t.token, err = a.Token(); err != nil {
			return nil, fmt.Errorf("read bearer token: %w", err)
		}
	}
	client := withoutRedirects(http.Client{Transport: t})
	if a.KeysURL != "" {
		return getKeys(ctx, client, a.KeysURL)
	}
	location, err := discover(ctx, client, a.Issuer)
	if err != nil {
		return nil, err
	}
	// Kubernetes names the address of one API server, which must not get the token. The issuer's host has the same keys.
	if u, err := url.Parse(location); err == nil && !t.isHome(u) && u.Path == kubernetesKeys {
		if keys, err := getKeys(ctx, client, "https://"+home.Host+kubernetesKeys); err == nil {
			return keys, nil
		}
	}
	return getKeys(ctx, client, location)
}

// bearer adds a token to the requests for one host and port.
type bearer struct {
	home  *url.URL
	token string
	next  http.RoundTripper
}

func (b bearer) isHome(u *url.URL) bool {
	return u.Scheme == "https" && strings.EqualFold(u.Hostname(), b.home.Hostname()) && cmp.Or(u.Port(), "443") == cmp.Or(b.home.Port(), "443")
}

// RoundTrip implements http.RoundTripper.
func (b bearer) RoundTrip(r *http.Request) (*http.Response, error) {
	if b.token != "" && b.isHome(r.URL) {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+b.token)
	}
	return b.next.RoundTrip(r)
}
