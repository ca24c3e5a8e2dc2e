package server

import (
	"cmp"
	"context"
	"net/http"
	"sync/atomic"

	"catena/chain"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/base/rungroup"
	"catena/cmd/internal/console/buckets"
	"catena/cmd/internal/console/cluster"
	"catena/cmd/internal/console/manual"
	"catena/cmd/internal/console/objects"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/secrets/keyring"
)

// consoleAreas returns the parts of the console, in the order of its navigation.
func (g *gateway) consoleAreas() []web.Area {
	return []web.Area{
		buckets.Area(buckets.Config{
			API: g.srv.Admin, Usage: g.srv.API.Usage, Quota: g.srv.API.MeasureBucketQuota, Coding: g.srv.Coding,
			WebsiteURL: g.srv.Config.WebsiteURL(), WebsiteHosts: g.srv.Config.WebsiteHosts(),
		}),
		g.accessArea(), g.ssoArea(),
		objects.Area(), manual.Area(),
		cluster.Pages{API: g.srv.Admin, History: g.srv.API.History}.Area(),
	}
}

// consoleHandler serves the console once the gateway has started. Its listeners start earlier.
type consoleHandler struct {
	started atomic.Pointer[web.Console]
	keys    *keyring.Ring
	sites   siteHosts
}

// ServeHTTP implements http.Handler.
func (h *consoleHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if h.sites.claims(r) {
		http.Error(w, "This host name belongs to websites. Open the console under another one, or name it in --console-url.", http.StatusMisdirectedRequest)
		return
	}
	if c := h.started.Load(); c != nil && h.keys.Err() == nil {
		c.ServeHTTP(w, r)
		return
	}
	w.Header().Set("Refresh", "2")
	http.Error(w, "Catena is starting. If this takes long, `catena status` says what it waits for.", http.StatusServiceUnavailable)
}

// addConsole sets cfg.Console, and adds the console's own listener if there is one. It returns the handler for the admin
// listener, or nil without a console.
func addConsole(cfg *serverConfig) http.Handler {
	if !cfg.Config.Console || !cfg.Config.Roles.HasAny(chain.RoleGateway) {
		return nil
	}
	cfg.Console = &consoleHandler{keys: cfg.Keys, sites: newSiteHosts(cfg.Config)}
	if addr := cfg.Config.ConsoleAddress; addr != "" {
		s := listener.NewConsole(listener.Config{Addr: addr, TLS: cfg.TLS, Log: cfg.Log, Console: cfg.Console})
		cfg.Group.Add(rungroup.Part{Name: "console", Start: func(context.Context) error { return s.Start(cfg.Group.Fail) }, Stop: s.Stop})
	}
	return cfg.Console
}

// startConsole creates the console for the current keys. It replaces an earlier one.
func (g *gateway) startConsole() error {
	if g.srv.Console == nil {
		return nil
	}
	c, access := g.srv.Config, g.srv.Access.Load()
	console, err := web.New(web.Config{
		Gateway: g.http, Directory: access.Directory, Authorizer: access.Authorizer, Audit: g.audit, MasterKey: g.srv.Keys.Current().ClusterSecret,
		Region: c.Region, S3Address: c.S3[0], ConsoleURL: c.ConsoleURL, S3URL: c.S3URL, HasLDAP: access.People.HasLDAP(), Log: g.srv.Log,
	}, g.consoleAreas()...)
	g.srv.Console.started.Store(console)
	return err
}

// consoleURL returns the address of the console for a browser on this machine, or "off".
func consoleURL(c config.Config) string {
	scheme := "http://"
	switch {
	case !c.Console:
		return "off"
	case c.TLSCert != "" || c.TLSSelfSigned:
		scheme = "https://"
	}
	return cmp.Or(c.ConsoleURL, scheme+clientAddress(cmp.Or(c.ConsoleAddress, c.Admin))) + "/"
}
