package openid

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"catena/s3api/iam"
	"catena/s3api/iam/webid"
	"catena/s3api/policy"
	"catena/s3api/stage"
)

// Token is a verified token for this client.
type Token struct {
	// Raw is the ID token. Access may be empty.
	Raw, Access string
	Claims      map[string]any

	verified *oidc.IDToken
}

// Verify checks a token's signature, issuer, audience and period of validity. Its errors wrap webid.ErrUnreachable if the provider
// is at fault, and webid.ErrExpired. turn may be nil.
func (c *Client) Verify(ctx context.Context, raw, accessToken string, turn stage.Turn) (Token, error) {
	var parsed webid.Token
	err := turn.Do(ctx, func() (err error) {
		parsed, err = webid.Parse(raw)
		return err
	})
	if err != nil {
		return Token{}, err
	}
	d, err := c.discovered(ctx)
	if d == nil || d.verifier == nil { // after an earlier success, the cached keys may still do
		return Token{}, fmt.Errorf("%w: %w", webid.ErrUnreachable, err)
	}
	t := Token{Raw: raw, Access: accessToken}
	t.verified, err = d.verifier.Verify(ctx, webid.Issuer{URL: d.IssuerURL, Trusted: true}, parsed, turn)
	if err != nil {
		return Token{}, err
	}
	if err := t.verified.Claims(&t.Claims); err != nil {
		return Token{}, err
	}
	switch {
	case t.verified.Subject == "":
		return Token{}, errors.New("the token has no subject")
	case !slices.Contains(t.verified.Audience, c.ClientID) && t.Claims["azp"] != c.ClientID:
		return Token{}, fmt.Errorf("the token is for %.200q, not for the client %q", t.verified.Audience, c.ClientID)
	case c.UsesUserInfo:
		return t, c.addUserInfo(ctx, d, t)
	}
	return t, nil
}

// addUserInfo adds the claims that the token lacks.
func (c *Client) addUserInfo(ctx context.Context, d *discovery, t Token) error {
	if t.Access == "" {
		return errors.New("the claims come from UserInfo, which needs the access token too")
	}
	defer stage.BeginWait(ctx)()
	info, err := d.provider.UserInfo(oidc.ClientContext(ctx, c.http), oauth2.StaticTokenSource(&oauth2.Token{AccessToken: t.Access}))
	if err != nil { // the cause has the response, which may repeat the token
		return fmt.Errorf("%w: UserInfo has failed or has refused the access token", webid.ErrUnreachable)
	}
	var claims map[string]any
	if info.Subject != t.verified.Subject || info.Claims(&claims) != nil {
		return errors.New("the access token belongs to somebody else")
	}
	for name, value := range claims {
		if t.Claims[name] == nil {
			t.Claims[name] = value
		}
	}
	return nil
}

// values returns a claim that is a string or a list of strings.
func (t Token) values(claim string) (values []string) {
	switch v := t.Claims[claim].(type) {
	case string:
		return []string{v}
	case []any:
		for _, item := range v {
			if text, ok := item.(string); ok {
				values = append(values, text)
			}
		}
	}
	return values
}

// Name returns what people call the token's owner. They can often change it at their provider.
func (t Token) Name() string {
	return cmp.Or(slices.Concat(t.values("preferred_username"), t.values("email"), t.values("sub"))...)
}

// Person returns what a token confirms. It does so as of the time at which it was issued, however often it is presented.
func (c *Client) Person(t Token, lapse time.Duration) iam.Person {
	p := iam.Person{
		Provider: c.Provider, Issuer: t.verified.Issuer, Subject: t.verified.Subject, Name: t.Name(),
		Groups: sorted(t.values(c.GroupsClaim)), Policies: slices.Clone(c.Policies), Claims: map[string][]string{},
	}
	if c.PolicyClaim != "" {
		for name := range strings.SplitSeq(strings.Join(t.values(c.PolicyClaim), ","), ",") {
			p.Policies = append(p.Policies, strings.TrimSpace(name))
		}
	}
	p.Policies = sorted(p.Policies)
	for _, claim := range policy.PersonClaims() {
		if values := t.values(claim); values != nil {
			p.Claims[claim] = values
		}
	}
	p.Confirmed = time.Now().UTC()
	if issued := t.verified.IssuedAt; !issued.IsZero() && issued.Before(p.Confirmed) {
		p.Confirmed = issued.UTC()
	}
	p.Confirmed = p.Confirmed.Truncate(time.Second)
	p.Lapses = p.Confirmed.Add(lapse)
	return p
}

// sorted returns a set without the empty text.
func sorted(texts []string) []string {
	texts = slices.DeleteFunc(slices.Clone(texts), func(text string) bool { return text == "" })
	slices.Sort(texts)
	return slices.Compact(texts)
}
