package oidc

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
	"golang.org/x/sync/singleflight"

	"catena/cmd/internal/node/config"
)

const (
	providerTimeout = 10 * time.Second
	// Anybody can start a flow, so the outcome of discovery is cached, and a failure too.
	discoveryAge, failureAge = 5 * time.Minute, 3 * time.Second
)

// client talks to the provider. It makes no request before the first sign-in, so a server starts while the provider is down.
type client struct {
	config.ConsoleOIDC
	http   *http.Client
	flight singleflight.Group
	cached atomic.Pointer[discovery]
}

type discovery struct {
	provider *oidc.Provider
	err      error
	expires  time.Time
}

func newClient(settings config.ConsoleOIDC, roots *x509.CertPool) *client {
	return &client{ConsoleOIDC: settings, http: &http.Client{
		Timeout:   providerTimeout,
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true},
		// A redirect could take the client's secret to another host.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

func (c *client) provider() (*oidc.Provider, error) {
	if d := c.cached.Load(); d == nil || time.Now().After(d.expires) {
		<-c.flight.DoChan("", func() (any, error) {
			c.cached.Store(c.discover())
			return nil, nil
		})
	}
	d := c.cached.Load()
	return d.provider, d.err
}

func (c *client) discover() *discovery {
	p, err := oidc.NewProvider(oidc.ClientContext(context.Background(), c.http), c.Issuer)
	hasTLS := func(url string) bool { return strings.HasPrefix(url, "https://") }
	if err == nil && hasTLS(c.Issuer) && !(hasTLS(p.Endpoint().AuthURL) && hasTLS(p.Endpoint().TokenURL)) {
		err = errors.New("an endpoint lacks TLS")
	}
	if err != nil {
		return &discovery{err: fmt.Errorf("read discovery document: %.300s", err), expires: time.Now().Add(failureAge)}
	}
	return &discovery{provider: p, expires: time.Now().Add(discoveryAge)}
}

// attempt binds the provider's response to the browser that has begun the flow.
type attempt struct {
	State, Nonce, Verifier, RedirectURL string
}

func newAttempt(redirectURL string) attempt {
	return attempt{State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(), RedirectURL: redirectURL}
}

func (c *client) oauth(p *oidc.Provider, a attempt) *oauth2.Config {
	scopes := slices.Concat([]string{oidc.ScopeOpenID, "profile", "email"}, c.Scopes)
	slices.Sort(scopes)
	endpoint := p.Endpoint()
	if c.ClientSecret == "" {
		endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return &oauth2.Config{ClientID: c.ClientID, ClientSecret: c.ClientSecret, Endpoint: endpoint, RedirectURL: a.RedirectURL, Scopes: slices.Compact(scopes)}
}

// authURL returns the provider's page for an attempt.
func (c *client) authURL(a attempt, options ...oauth2.AuthCodeOption) (string, error) {
	p, err := c.provider()
	if err != nil {
		return "", err
	}
	return c.oauth(p, a).AuthCodeURL(a.State, append(options, oidc.Nonce(a.Nonce), oauth2.S256ChallengeOption(a.Verifier))...), nil
}

// idToken is a verified ID token.
type idToken struct {
	raw    string
	claims map[string]any
}

// exchange redeems an authorization code. Its errors hold no secrets.
func (c *client) exchange(ctx context.Context, a attempt, code string) (t idToken, err error) {
	p, err := c.provider()
	if err != nil {
		return t, err
	}
	response, err := c.oauth(p, a).Exchange(oidc.ClientContext(ctx, c.http), code, oauth2.VerifierOption(a.Verifier))
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok { // the rest of the response may repeat the request
		return t, fmt.Errorf("redeem code: status %d, error %.50q", refusal.Response.StatusCode, refusal.ErrorCode)
	}
	if err != nil {
		return t, fmt.Errorf("redeem code: %w", err)
	}
	t.raw, _ = response.Extra("id_token").(string)
	verified, err := p.Verifier(&oidc.Config{ClientID: c.ClientID}).Verify(ctx, t.raw)
	if err != nil {
		return t, fmt.Errorf("verify ID token: %w", err)
	}
	if verified.Nonce != a.Nonce {
		return t, errors.New("ID token has the nonce of another sign-in")
	}
	err = verified.Claims(&t.claims)
	return t, err
}
