package openid

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/sync/singleflight"

	"catena/cmd/internal/node/config"
	"catena/s3api/iam"
	"catena/s3api/iam/webid"
	"catena/s3api/stage"
)

const (
	providerTimeout = 10 * time.Second
	// Anybody can start a sign-in, so the outcome of discovery is cached, and a failure too.
	discoveryAge, failureAge = 5 * time.Minute, 3 * time.Second
	// refusalAge is how long a refusal of the client counts as an outage. Only a sign-in can show that it has ended.
	refusalAge       = 3 * 24 * time.Hour
	maxDocumentBytes = 256 << 10
)

// Client talks to a provider. It makes no request before it is used, so a server starts while the provider is down.
type Client struct {
	config.ConsoleOIDC
	roots  *x509.CertPool
	log    *slog.Logger
	http   *http.Client
	flight singleflight.Group
	cached atomic.Pointer[discovery]
	// refused is when the provider has refused the client itself, or nil if it has accepted it since.
	refused atomic.Pointer[time.Time]
}

// discovery is the outcome of reading the provider's document. After a failure, it keeps the fields of the last success.
type discovery struct {
	oidc.ProviderConfig
	Scopes []string `json:"scopes_supported"`

	provider *oidc.Provider
	verifier *webid.Verifier
	err      error
	expires  time.Time
}

// New returns a client. roots replaces the host's CAs if it is not nil.
func New(settings config.ConsoleOIDC, roots *x509.CertPool, log *slog.Logger) *Client {
	settings.Provider = cmp.Or(settings.Provider, iam.OpenID)
	settings.GroupsClaim = cmp.Or(settings.GroupsClaim, "groups")
	settings.DiscoveryURL = cmp.Or(settings.DiscoveryURL, strings.TrimSuffix(settings.Issuer, "/")+"/.well-known/openid-configuration")
	return &Client{ConsoleOIDC: settings, roots: roots, log: log, http: &http.Client{
		Timeout:   providerTimeout,
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true},
		// A redirect could take the client's secret to another host.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// Check returns the provider's issuer, or why nobody can sign in there.
func (c *Client) Check(ctx context.Context) (issuer string, err error) {
	d, err := c.discovered(ctx)
	if err != nil {
		return "", err
	}
	var set struct{ Keys []json.RawMessage }
	if err := c.getJSON(ctx, d.JWKSURL, &set); err != nil || len(set.Keys) == 0 {
		return "", fmt.Errorf("read the keys at %s: %.300s", d.JWKSURL, cmp.Or(err, errors.New("there are none")))
	}
	if refused := c.refused.Load(); refused != nil && time.Since(*refused) < refusalAge {
		return "", errors.New("at the last sign-in, the provider has refused the client's id or secret")
	}
	return d.IssuerURL, nil
}

// KnownIssuer returns the issuer without any I/O, or "" if the provider has never named it.
func (c *Client) KnownIssuer() string {
	return cmp.Or(c.Issuer, cmp.Or(c.cached.Load(), &discovery{}).IssuerURL)
}

func (c *Client) discovered(ctx context.Context) (*discovery, error) {
	if d := c.cached.Load(); d != nil && time.Now().Before(d.expires) {
		return d, d.err
	}
	defer stage.BeginWait(ctx)()
	select {
	case <-c.flight.DoChan("", c.refresh):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	d := c.cached.Load()
	return d, d.err
}

// refresh has its own context. Otherwise one client could cancel the request that all wait for.
func (c *Client) refresh() (any, error) {
	old := cmp.Or(c.cached.Load(), &discovery{})
	d, err := c.readDocument()
	if err != nil {
		failed := *old
		failed.err, failed.expires = fmt.Errorf("read %s: %.300s", c.DiscoveryURL, err), time.Now().Add(failureAge)
		c.cached.Store(&failed)
		return nil, nil
	}
	d.provider, d.expires = d.NewProvider(oidc.ClientContext(context.Background(), c.http)), time.Now().Add(discoveryAge)
	d.verifier = old.verifier // it has the cached keys
	if d.IssuerURL != old.IssuerURL || d.JWKSURL != old.JWKSURL {
		d.verifier = webid.NewVerifier(nil, time.Now, c.log)
		d.verifier.SetAccess(webid.Access{Issuer: d.IssuerURL, KeysURL: d.JWKSURL, RootCAs: c.roots})
	}
	c.cached.Store(d)
	return nil, nil
}

func (c *Client) getJSON(ctx context.Context, url string, into any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	res, err := c.http.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", res.StatusCode)
	}
	return json.NewDecoder(io.LimitReader(res.Body, maxDocumentBytes)).Decode(into)
}

func (c *Client) readDocument() (*discovery, error) {
	d := new(discovery)
	if err := c.getJSON(context.Background(), c.DiscoveryURL, d); err != nil {
		return nil, err
	}
	hasTLS := func(url string) bool { return strings.HasPrefix(url, "https://") || url == "" }
	switch {
	case d.IssuerURL == "" || d.JWKSURL == "":
		return nil, errors.New("the document names no issuer or no keys")
	case c.Issuer != "" && d.IssuerURL != c.Issuer:
		return nil, fmt.Errorf("the document names the issuer %q, not %q", d.IssuerURL, c.Issuer)
	case hasTLS(c.DiscoveryURL) && !(hasTLS(d.AuthURL) && hasTLS(d.TokenURL) && hasTLS(d.JWKSURL) && hasTLS(d.UserInfoURL)):
		return nil, errors.New("an endpoint lacks TLS")
	}
	return d, nil
}
