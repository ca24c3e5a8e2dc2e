package web

import (
	"context"
	"embed"
	"log/slog"
	"net/http"
	"net/url"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"catena/cmd/internal/admin/listener"
	"catena/s3api/access"
	"catena/s3api/audit"
	"catena/s3api/edge"
	"catena/s3api/guess"
	"catena/s3api/iam"
)

//go:embed all:templates static
var files embed.FS

const (
	// pageTimeout bounds a request that is not a stream.
	pageTimeout = time.Minute
	// maxForm fits a full page of the longest keys. maxAnonymousForm fits a sign-in.
	maxForm          = 2 << 20
	maxAnonymousForm = 16 << 10
)

// Config configures a Console. Only Audit, HasLDAP and the URLs are optional.
type Config struct {
	Gateway    *edge.Server
	Directory  *iam.Directory
	Authorizer *access.Authorizer
	Audit      *audit.Log
	// MasterKey is the same on all nodes, so each of them accepts the cookies of the others.
	MasterKey [32]byte
	Region    string
	// S3Address is where the gateway listens.
	S3Address string
	// ConsoleURL and S3URL are the addresses that browsers use. By default they follow from the request.
	ConsoleURL, S3URL string
	// HasLDAP is set if the form also takes a name and a password of a directory.
	HasLDAP bool
	Log     *slog.Logger
}

// Console serves the pages of its areas.
type Console struct {
	cfg       Config
	areas     []Area
	mux       *http.ServeMux
	audiences map[string]Audience // by pattern
	// prefix is the path of Config.ConsoleURL, without a slash at its end.
	prefix   string
	origins  http.CrossOriginProtection
	cookies  cookies
	attempts guess.Limiter
	// Files are read when they are first needed, because most servers never show a page.
	pages  sync.Map // area/name to *template.Template
	assets func() assets
}

// New returns a Console.
func New(cfg Config, areas ...Area) (*Console, error) {
	c := &Console{cfg: cfg, mux: http.NewServeMux(), audiences: map[string]Audience{}, cookies: cookies{cfg.MasterKey}}
	if cfg.ConsoleURL != "" {
		u, err := url.Parse(cfg.ConsoleURL)
		if err != nil {
			return nil, err
		}
		if err := c.origins.AddTrustedOrigin(u.Scheme + "://" + u.Host); err != nil {
			return nil, err
		}
		c.prefix = strings.TrimSuffix(u.Path, "/")
	}
	c.areas = append([]Area{frameArea()}, areas...)
	for _, area := range c.areas {
		for _, route := range withReopened(area.Routes) {
			c.audiences[route.Pattern] = route.Audience
			c.mux.HandleFunc(route.Pattern, func(w http.ResponseWriter, r *http.Request) { c.serve(w, r, &area, &route) })
		}
	}
	c.mux.HandleFunc("GET /static/{version}/{name...}", c.serveAsset)
	c.assets = sync.OnceValue(func() assets { return readAssets(c.areas) })
	return c, nil
}

func frameArea() Area {
	return Area{Name: "web", Files: files, Routes: []Route{
		{Pattern: "GET /{$}", Audience: Anybody, Handle: showSignIn},
		{Pattern: "GET /sign-in", Audience: Anybody, Handle: showSignIn},
		{Pattern: "POST /sign-in", Audience: Anybody, Handle: signInWithForm, Form: showSignIn},
		{Pattern: "POST /sign-out", Audience: Anybody, Handle: signOut},
		{Pattern: "/{page}", Audience: Anybody, Handle: func(*Request) error { return Errorf(http.StatusNotFound, "The console has no such page.") }},
	}}
}

// securityHeaders assume that users' pages on the S3 port count as the same site, so that their requests carry the cookie.
var securityHeaders = map[string]string{
	"Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; media-src 'self'; " +
		"connect-src 'self'; frame-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'self'",
	"Cross-Origin-Opener-Policy":   "same-origin",
	"Cross-Origin-Resource-Policy": "same-origin",
	"Referrer-Policy":              "same-origin",
	"X-Content-Type-Options":       "nosniff",
	"Cache-Control":                "no-store",
}

// ServeHTTP implements http.Handler. A proxy may remove the path of Config.ConsoleURL, or keep it.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer c.logPanic()
	for name, value := range securityHeaders {
		w.Header().Set(name, value)
	}
	_, isPage := c.audiences[r.Method+" "+r.URL.Path]
	switch {
	case r.URL.Path == c.prefix && !isPage:
		http.Redirect(w, r, c.prefix+"/", http.StatusSeeOther)
	case strings.HasPrefix(r.URL.Path, c.prefix+"/"):
		http.StripPrefix(c.prefix, c.mux).ServeHTTP(w, r)
	default:
		c.mux.ServeHTTP(w, r)
	}
}

// logPanic is needed because the listeners log their errors only for debugging.
func (c *Console) logPanic() {
	if v := recover(); v != nil {
		if v != http.ErrAbortHandler {
			c.cfg.Log.Error("panic in the console", "panic", v, "stack", string(debug.Stack()))
		}
		panic(http.ErrAbortHandler)
	}
}

func (c *Console) serve(w http.ResponseWriter, req *http.Request, area *Area, route *Route) {
	timeout := pageTimeout
	if route.Stream {
		timeout = sessionLifetime
	}
	ctx, cancel := context.WithTimeout(req.Context(), timeout)
	defer cancel()
	out := &pacedWriter{ResponseWriter: w}
	r := &Request{Request: req.WithContext(ctx), W: out, console: c, area: area, route: route}
	err := r.admit()
	if err == nil {
		err = r.explainRefusal(route.Handle(r))
		if err != nil && route.Form != nil && !isSignedOut(err) && !out.hasBegun && !r.wantsJSON() {
			r.refusal = err
			if route.Form(r) == nil { // otherwise the first error matters more
				return
			}
			r.refusal = nil
		}
	}
	switch {
	case err == nil:
	case out.hasBegun:
		c.cfg.Log.Debug("console response broke off", "route", route.Pattern, "err", err)
		panic(http.ErrAbortHandler) // a partial download must not look complete
	default:
		r.showError(err)
	}
}

// admit finds out who has sent the request, checks that the route is for them, and reads the form.
func (r *Request) admit() (err error) {
	if r.Client, err = r.console.cfg.Gateway.ClientOf(r.Request); err != nil {
		return err
	}
	r.Host = r.Client.Host
	if r.console.origins.Check(r.Request) != nil {
		return Errorf(http.StatusForbidden, "The request came from another site, so nothing was changed. If the console is behind a proxy, set console-url to its address.")
	}
	if err := r.identify(); err != nil {
		return err
	}
	limit := int64(maxAnonymousForm)
	if r.User != nil {
		listener.Protect(r.Request)
		limit, r.Body = maxForm, pacedBody{r.Body, http.NewResponseController(r.W)}
	}
	if r.route.Stream && r.Method == http.MethodPut {
		r.PostForm = url.Values{} // keeps ParseForm from reading the body
	} else {
		r.Body = http.MaxBytesReader(r.W, r.Body, limit)
	}
	if err := r.ParseForm(); err != nil {
		return Errorf(http.StatusBadRequest, "The request cannot be read: %v.", err)
	}
	return nil
}
