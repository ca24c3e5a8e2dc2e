package access

import (
	"context"
	"embed"
	"html/template"
	"net/http"
	"path"
	"strings"
	"time"

	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/node/config"
)

//go:embed all:templates static
var files embed.FS

// Config configures the area.
type Config struct {
	API *listener.API
	// SSO is the console's client for single sign-on, which admits people to roles of the account with the id SSOAccount.
	SSO        config.ConsoleOIDC
	SSOAccount string
	// HasLDAP and HasOpenID are set if people sign in through such a provider.
	HasLDAP, HasOpenID bool
	// RootKey is the access key in the servers' settings.
	RootKey string
}

// Area returns the pages about access.
func Area(cfg Config) web.Area {
	routes := []web.Route{
		{Pattern: "GET /policies", Nav: "policies", Handle: listPolicies},
		{Pattern: "POST /policy-delete", Nav: "policies", Handle: deletePolicy, Form: editor(managedDocument).show},
		{Pattern: "POST /policy-check", Handle: checkPolicy},
		{Pattern: "GET /keys", Nav: "keys", Handle: cfg.ownKeys},
		{Pattern: "GET /password", Nav: "password", Handle: showOwnPassword},
		{Pattern: "POST /password", Nav: "password", Handle: changeOwnPassword, Form: showOwnPassword},
		{Pattern: "GET /why", Nav: "why", Handle: cfg.why},
	}
	routes = append(routes, keyRoutes("key", "keys", cfg.ownKeys)...)
	routes = append(routes, editor(managedDocument).routes("policy", "policies")...)
	routes = append(routes, editor(bucketDocument).routes("bucket-policy", "buckets")...)
	routes = append(routes, editor(trustDocument).routes("role-trust", "roles")...)
	for _, kind := range []iamclient.Kind{iamclient.User, iamclient.Group, iamclient.Role} {
		routes = append(routes, identities{cfg, kind}.routes()...)
	}
	list := func(label, icon string) web.Link {
		return web.Link{Group: "Access", Label: label, Page: strings.ToLower(label), Icon: icon, Show: func(r *web.Request) bool { return r.AllowsIAM("iam:List" + label) }}
	}
	return web.Area{
		Name: "access", Files: files, Routes: routes,
		Funcs: template.FuncMap{
			"base": path.Base, "words": strings.Fields, "indent": indent, "isBuiltin": isBuiltin, "stateOf": stateOf,
			"isPast": isPast, "shortList": shortList, "presetLabels": func() map[string]string { return presetLabels },
		},
		Nav: []web.Link{
			list("Users", "user"), list("Groups", "users"), list("Roles", "shield"), list("Policies", "file"),
			{Group: "Access", Label: "My keys", Page: "keys", Icon: "key", Show: hasOwnKeysPage},
			{Group: "Access", Label: "My password", Page: "password", Icon: "lock", Show: mayChangePassword},
			{Group: "Access", Label: "Check access", Page: "why", Icon: "help"},
		},
	}
}

func invalid(format string, args ...any) error {
	return web.Errorf(http.StatusBadRequest, format, args...)
}

func field(r *web.Request, name string) string { return strings.TrimSpace(r.FormValue(name)) }

// partialView returns a client for which a denied List action has an empty result, and the set of those actions.
// A page can then show the parts that the user may see, and say which it hides.
func partialView(r *web.Request) (iamclient.Client, map[string]bool) {
	c, denied := r.IAM(), map[string]bool{}
	send := c.Send
	c.Send = func(ctx context.Context, action string, params map[string]string) (string, error) {
		body, err := send(ctx, action, params)
		if web.IsDenied(err) && strings.HasPrefix(action, "List") {
			denied[action] = true
			return "<Response/>", nil
		}
		return body, err
	}
	return c, denied
}

func isPast(t time.Time) bool { return !t.IsZero() && t.Before(time.Now()) }
