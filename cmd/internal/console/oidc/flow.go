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
	"catena/s3api/s3err"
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

type area struct{ Config }

// Area returns the pages of single sign-on. It has no routes if no provider is configured.
func Area(cfg Config) web.Area {
	out := web.Area{Name: "oidc", Files: files}
	if len(cfg.Providers) == 0 {
		return out
	}
	a := &area{cfg}
	out.Routes = []web.Route{
		{Pattern: "GET /sso", Audience: web.Anybody, Handle: a.start},
		{Pattern: "GET /" + CallbackPage, Audience: web.Anybody, Handle: a.finish},
	}
	out.SignIn = a.buttons
	return out
}

func (a *area) buttons(r *web.Request) (links []web.Link) {
	for _, c := range a.Providers {
		name := "single sign-on"
		if len(a.Providers) > 1 {
			name = c.Provider
		}
		links = append(links, web.Link{Label: "Continue with " + cmp.Or(c.Name, name), Page: web.URL("sso", "provider", c.Provider, "next", r.FormValue("next")), Icon: "shield"})
	}
	return links
}

// client returns the provider with a name, or the first one if the name is empty.
func (a *area) client(name string) (*openid.Client, error) {
	for _, c := range a.Providers {
		if name == "" || c.Provider == name {
			return c, nil
		}
	}
	return nil, web.Errorf(http.StatusNotFound, "This server has no such identity provider.")
}

// The goals of a flow other than a sign-in.
const (
	forKeys = "keys" // temporary keys of a role on a page
	forRole = "role" // the choice among the roles
)

// flow is what the browser keeps while it is at the provider.
type flow struct {
	Attempt                   openid.Attempt
	Provider, Role, Next, For string
}

func (a *area) start(r *web.Request) error {
	client, err := a.client(r.FormValue("provider"))
	if err != nil {
		return err
	}
	f := flow{Attempt: client.NewAttempt(r.ConsoleURL() + CallbackPage), Provider: client.Provider, Role: r.FormValue("role"), Next: r.FormValue("next"), For: r.FormValue("for")}
	var options []oauth2.AuthCodeOption
	if r.FormValue("prompt") == "login" {
		options = append(options, oauth2.SetAuthURLParam("prompt", "login"))
	}
	location, err := client.AuthURL(r.Context(), f.Attempt, options...)
	if err != nil {
		return a.providerFailed(client, err)
	}
	r.SetSealed(flowCookie, f, flowTime)
	http.Redirect(r.W, r.Request, location, http.StatusSeeOther)
	return nil
}

// providerFailed only logs the cause, which would tell a stranger about the servers' network.
func (a *area) providerFailed(client *openid.Client, err error) error {
	a.Log.Warn("single sign-on failed", "issuer", client.KnownIssuer(), "err", err)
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
	client, err := a.client(f.Provider)
	if err != nil {
		return err
	}
	token, err := client.Exchange(r.Context(), f.Attempt, r.FormValue("code"))
	if err != nil {
		return a.providerFailed(client, err)
	}
	if f.Role != "" || f.For != "" {
		return a.finishWithRole(r, f, token, client.Person(token, 0))
	}
	keys, err := r.AssumePerson(assumeAction, personParams(client, token))
	switch s3err.Code(web.Code(err)) {
	case iam.InvalidParameterValue, s3err.NotImplemented: // the person has no rights, or the cluster's format has no people yet
		return a.finishWithRole(r, f, token, client.Person(token, 0))
	}
	if err != nil {
		return err
	}
	return r.SignIn(keys, "", f.Next)
}

func personParams(client *openid.Client, t openid.Token) map[string]string {
	params := map[string]string{"WebIdentityToken": t.Raw}
	if client.RoleID != "" {
		params["RoleArn"] = "arn:aws:iam:::role/" + client.RoleID
	}
	if client.UsesUserInfo {
		params["WebIdentityAccessToken"] = t.Access
	}
	return params
}

func (a *area) finishWithRole(r *web.Request, f flow, t openid.Token, p iam.Person) error {
	snapshot, err := a.Directory.Latest(r.Context())
	if err != nil {
		return err
	}
	if user := snapshot.FindPerson(&p); user != nil && user.Disabled {
		return web.Errorf(http.StatusForbidden, "The access of %s to this store is disabled.", user.Name)
	}
	roles, err := a.admittingRoles(r, snapshot, t)
	if err != nil {
		return err
	}
	chosen := slices.IndexFunc(roles, func(e *iam.Entity) bool {
		return e.Name == f.Role || f.Role == "" && f.For != forRole && len(roles) == 1
	})
	if chosen < 0 {
		return a.offerRoles(r, f, t, &p, roles, snapshot.CheckPeople() == nil && snapshot.HasRights(&p))
	}
	keys, expires, err := r.Assume(assumeAction, assumeParams(t, roles[chosen]))
	switch {
	case err != nil:
		return err
	case f.For == forKeys:
		return r.Render("keys", map[string]any{"Role": roles[chosen].Name, "Expires": expires, "Exports": r.Exports(keys)})
	}
	return r.SignIn(keys, p.Name, f.Next)
}

// protocolClaims describe a token rather than a person.
var protocolClaims = strings.Fields("at_hash aud auth_time azp c_hash exp iat iss jti nbf nonce s_hash session_state sid typ")

// offerRoles lets a person choose a role. Without one, it shows the groups and the claims, which an administrator needs to grant rights.
func (a *area) offerRoles(r *web.Request, f flow, t openid.Token, p *iam.Person, roles []*iam.Entity, hasOwnRights bool) error {
	if len(roles) == 0 && !hasOwnRights {
		a.Log.Info("no policy or role admits a single sign-on", "issuer", p.Issuer, "name", sessionName(t))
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
	return r.Render("roles", map[string]any{
		"Name": p.Name, "Groups": strings.Join(p.ProviderGroups(), "\n"), "Claims": text.String(),
		"Roles": roles, "HasOwnRights": hasOwnRights, "Provider": f.Provider, "Next": f.Next,
	})
}
