package web

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"catena/s3api/edge"
	"catena/s3api/policy"
)

// Request is a request to a Route.
type Request struct {
	*http.Request
	W http.ResponseWriter
	// User is nil if nobody is signed in.
	User   *User
	Client edge.Client

	console *Console
	area    *Area
	route   *Route
	// refusal is the error of Route.Handle while Route.Form runs.
	refusal error
	// signInErr is why User is nil.
	signInErr error
}

// URL returns the relative address of a page. params alternates names and values. Empty values are left out.
func URL(page string, params ...any) string {
	query := url.Values{}
	for i := 0; i+1 < len(params); i += 2 {
		if value := fmt.Sprint(params[i+1]); value != "" {
			query.Add(fmt.Sprint(params[i]), value)
		}
	}
	return strings.TrimSuffix(page+"?"+strings.ReplaceAll(query.Encode(), "%2F", "/"), "?")
}

// ManualURL returns the relative address of a page of the manual, such as docs/console.md#add-people.
func ManualURL(path string) string { return "manual?page=" + strings.TrimPrefix(path, "docs/") }

func (r *Request) page() string { return strings.TrimPrefix(r.URL.Path, "/") }

// self returns the relative address of the request.
func (r *Request) self() string { return strings.TrimSuffix(r.page()+"?"+r.URL.RawQuery, "?") }

// Redirect sends the browser to an address. Unlike http.Redirect, it leaves the address relative.
func (r *Request) Redirect(to string) error {
	r.W.Header().Set("Location", to)
	r.W.WriteHeader(http.StatusSeeOther)
	return nil
}

// Done redirects to a page, which shows the message once.
func (r *Request) Done(to, message string) error {
	r.SetSealed(noticeCookie, fmt.Sprintf("%.300s", message), time.Minute)
	return r.Redirect(to)
}

// JSON responds with a value. A script that accepts only application/json also gets errors as JSON.
func (r *Request) JSON(v any) error { return r.writeJSON(http.StatusOK, v) }

func (r *Request) writeJSON(status int, v any) error {
	r.W.Header().Set("Content-Type", "application/json")
	r.W.WriteHeader(status)
	return json.NewEncoder(r.W).Encode(v)
}

func (r *Request) wantsJSON() bool { return r.Header.Get("Accept") == "application/json" }

// Conditions returns the condition keys of the request, such as aws:SourceIp.
func (r *Request) Conditions() policy.Context {
	return r.console.cfg.Authorizer.RequestKeys(&edge.Request{RemoteIP: r.Client.Addr, TLS: r.Client.TLS})
}

// Region returns the region of the gateway.
func (r *Request) Region() string { return r.console.cfg.Region }

// ConsoleURL returns the absolute address of the console. It ends with a slash.
func (r *Request) ConsoleURL() string {
	if u := r.console.cfg.ConsoleURL; u != "" {
		return strings.TrimSuffix(u, "/") + "/"
	}
	return scheme(r.Client.TLS) + r.Host + "/"
}

// S3URL returns the address of the gateway for the user's own clients, without a slash at its end.
func (r *Request) S3URL() string {
	if u := r.console.cfg.S3URL; u != "" {
		return strings.TrimSuffix(u, "/")
	}
	host, port, _ := net.SplitHostPort(r.console.cfg.S3Address) // the gateway listens on it
	if ip, err := netip.ParseAddr(host); host == "" || err == nil && ip.IsUnspecified() {
		host = (&url.URL{Host: r.Host}).Hostname()
	}
	return scheme(r.TLS != nil) + net.JoinHostPort(host, port)
}

func scheme(isTLS bool) string {
	if isTLS {
		return "https://"
	}
	return "http://"
}

// Words returns the list in a field, which people separate by commas or spaces.
func (r *Request) Words(field string) []string {
	return strings.Fields(strings.ReplaceAll(r.FormValue(field), ",", " "))
}
