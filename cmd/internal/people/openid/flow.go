package openid

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

// Attempt binds the provider's response to the browser that has begun the flow.
type Attempt struct {
	State, Nonce, Verifier, RedirectURL string
}

// NewAttempt begins a flow. The provider returns to redirectURL, unless the settings name another page.
func (c *Client) NewAttempt(redirectURL string) Attempt {
	return Attempt{State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(), RedirectURL: cmp.Or(c.RedirectURL, redirectURL)}
}

func (c *Client) scopes(d *discovery) []string {
	others := []string{"profile", "email"}
	switch {
	case c.HasExactScopes && len(c.Scopes) == 0:
		others = d.Scopes
	case c.HasExactScopes:
		others = nil
	}
	scopes := slices.Concat([]string{oidc.ScopeOpenID}, others, c.Scopes)
	slices.Sort(scopes)
	return slices.Compact(scopes)
}

func (c *Client) oauth(d *discovery, a Attempt) *oauth2.Config {
	endpoint := d.provider.Endpoint()
	if c.ClientSecret == "" {
		endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return &oauth2.Config{ClientID: c.ClientID, ClientSecret: c.ClientSecret, Endpoint: endpoint, RedirectURL: a.RedirectURL, Scopes: c.scopes(d)}
}

// AuthURL returns the provider's page for an attempt.
func (c *Client) AuthURL(ctx context.Context, a Attempt, options ...oauth2.AuthCodeOption) (string, error) {
	d, err := c.discovered(ctx)
	if err != nil {
		return "", err
	}
	return c.oauth(d, a).AuthCodeURL(a.State, append(options, oidc.Nonce(a.Nonce), oauth2.S256ChallengeOption(a.Verifier))...), nil
}

// Exchange redeems an authorization code. Its errors hold no secrets.
func (c *Client) Exchange(ctx context.Context, a Attempt, code string) (Token, error) {
	d, err := c.discovered(ctx)
	if err != nil {
		return Token{}, err
	}
	response, err := c.oauth(d, a).Exchange(oidc.ClientContext(ctx, c.http), code, oauth2.VerifierOption(a.Verifier))
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok { // the rest of the response may repeat the request
		if refusal.ErrorCode == "invalid_client" || refusal.ErrorCode == "unauthorized_client" {
			c.refused.Store(new(time.Now()))
		}
		return Token{}, fmt.Errorf("redeem code: status %d, error %.50q", refusal.Response.StatusCode, refusal.ErrorCode)
	}
	if err != nil {
		return Token{}, fmt.Errorf("redeem code: %w", err)
	}
	c.refused.Store(nil)
	raw, _ := response.Extra("id_token").(string)
	t, err := c.Verify(ctx, raw, response.AccessToken, nil)
	if err != nil {
		return Token{}, fmt.Errorf("verify ID token: %w", err)
	}
	if t.verified.Nonce != a.Nonce {
		return Token{}, errors.New("ID token has the nonce of another sign-in")
	}
	return t, nil
}
