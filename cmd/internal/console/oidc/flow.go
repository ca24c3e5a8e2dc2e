package oidc

import (
	"cmp"
	"embed"
	"encoding/json"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/oauth2"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/people/openid"
	"catena/s3api/iam"
	"catena/s3api/iam/query"
)

//go:embed templates
var files embed.FS

// CallbackPage is the page to which the provider returns. MinIO uses the same, so a client that was registered for it works.
const CallbackPage = "oauth_callback"

const (
	flowCookie = "oidc"
	flowTime   = 15 * time.Minute
)

// Config configures the area.
type Config struct {
	Providers []*openid.Client
	// Account is the id of the account whose roles people assume.
	Account   string
	Directory *iam.Directory
	STS       *query.Service
	Log       *slog.Logger
}

type area struct {
	Config
	client *openid.Client
}

// Area returns the pages of single sign-on. It has no routes if no provider is configured.
func Area(cfg Config) web.Area {
	out := web.Area{Name: "oidc", Files: files}
	if len(cfg.Providers) == 0 {
		return out
	}
	a := &area{cfg, cfg.Providers[0]}
	out.Routes = []web.Route{
		{Pattern: "GET /sso", Audience: web.Anybody, Handle: a.start},
		{Pattern: "GET /" + CallbackPage, Audience: web.Anybody, Handle: a.finish},
	}
	out.SignIn = func(r *web.Request) []web.Link {
		return []web.Link{{Label: "Continue with " + cmp.Or(a.client.Name, "single sign-on"), Page: web.URL("sso", "next", r.FormValue("next")), Icon: "shield"}}
	}
	return out
}

// flow is what the browser keeps while it is at the provider.
type flow struct {
	Attempt    openid.Attempt
	Role, Next string
	// ForKeys is set if the flow ends with temporary keys on a page instead of a sign-in.
	ForKeys bool
}

func (a *area) start(r *web.Request) error {
	f := flow{Attempt: a.client.NewAttempt(r.ConsoleURL() + CallbackPage), Role: r.FormValue("role"), Next: r.FormValue("next"), ForKeys: r.FormValue("for") == "keys"}
	var options []oauth2.AuthCodeOption
	if r.FormValue("prompt") == "login" {
		options = append(options, oauth2.SetAuthURLParam("prompt", "login"))
	}
	location, err := a.client.AuthURL(r.Context(), f.Attempt, options...)
	if err != nil {
		return a.providerFailed(err)
	}
	r.SetSealed(flowCookie, f, flowTime)
	http.Redirect(r.W, r.Request, location, http.StatusSeeOther)
	return nil
}

// providerFailed only logs the cause, which would tell a stranger about the servers' network.
func (a *area) providerFailed(err error) error {
	a.Log.Warn("single sign-on failed", "issuer", a.client.KnownIssuer(), "err", err)
	return web.Errorf(http.StatusBadGateway, "The identity provider cannot be reached, or has not confirmed the sign-in. The server's log has the cause. Access keys still work.")
}

func (a *area) finish(r *web.Request) error {
	var f flow
	if !r.TakeSealed(flowCookie, &f) || r.FormValue("state") != f.Attempt.State {
		return web.Errorf(http.StatusBadRequest, "This sign-in has expired, or began at another address or in another tab. Start again at %s.", r.ConsoleURL())
	}
	if code := r.FormValue("error"); code != "" {
		return web.Errorf(http.StatusForbidden, "The identity provider has refused the sign-in: %.200s", cmp.Or(r.FormValue("error_description"), code))
	}
	token, err := a.client.Exchange(r.Context(), f.Attempt, r.FormValue("code"))
	if err != nil {
		return a.providerFailed(err)
	}
	roles, err := a.admittingRoles(r, token)
	if err != nil {
		return err
	}
	chosen := slices.IndexFunc(roles, func(e *iam.Entity) bool { return e.Name == f.Role || f.Role == "" && len(roles) == 1 })
	if chosen < 0 {
		return a.offerRoles(r, f, token, roles)
	}
	c, err := assume(r, token, roles[chosen])
	keys := web.Credentials{AccessKey: c.AccessKey, SecretKey: c.SecretKey, Token: c.Token}
	switch {
	case err != nil:
		return err
	case f.ForKeys:
		return r.Render("keys", map[string]any{"Role": roles[chosen].Name, "Expires": c.Expires, "Exports": r.Exports(keys)})
	}
	return r.SignIn(keys, f.Next)
}

// protocolClaims describe a token rather than a person.
var protocolClaims = strings.Fields("at_hash aud auth_time azp c_hash exp iat iss jti nbf nonce s_hash session_state sid typ")

// offerRoles lets a person choose a role. Without one, it shows the claims, which an administrator needs to add one.
func (a *area) offerRoles(r *web.Request, f flow, t openid.Token, roles []*iam.Entity) error {
	if len(roles) == 0 {
		a.Log.Info("no role admits a single sign-on", "issuer", a.client.KnownIssuer(), "name", sessionName(t))
	}
	claims := maps.Clone(t.Claims)
	maps.DeleteFunc(claims, func(name string, _ any) bool { return slices.Contains(protocolClaims, name) })
	var text strings.Builder
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	if err := e.Encode(claims); err != nil {
		return err
	}
	return r.Render("roles", map[string]any{"Name": sessionName(t), "Roles": roles, "Claims": text.String(), "Next": f.Next})
}
