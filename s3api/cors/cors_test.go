package cors

import (
	"slices"
	"strings"
	"testing"

	"catena/s3api/edge/head"
	"catena/s3api/s3err"

	"github.com/stretchr/testify/require"
)

func preflight(origin, method, headers string) (Request, error) {
	return ParseRequest("OPTIONS", head.Fields{
		{Name: "origin", Value: origin},
		{Name: "access-control-request-method", Value: method},
		{Name: "access-control-request-headers", Value: headers},
	})
}

// RustFS reflected every origin and allowed credentials for it.
func TestGHSAx5xvOnlyListedOriginsGetCredentials(t *testing.T) {
	rules := Rules{
		{Origins: []string{"https://app.test", "https://*.app.test", "ab*ba"}, Methods: []string{"PUT", "GET"}, Headers: []string{"Content-Type", "X-Amz-*"}},
		{Origins: []string{"*"}, Methods: []string{"GET"}},
	}
	require.NoError(t, rules.Validate())
	for _, c := range []struct{ origin, method, headers, allowed, credentials string }{
		{"https://app.test", "GET", "", "https://app.test", "true"},
		{"https://a.app.test", "PUT", "CONTENT-type , x-amz-date,", "https://a.app.test", "true"},
		{"https://app.test", "PUT", "content-type,range", "", ""},
		{"https://app.test", "DELETE", "", "", ""},
		{"http://app.test", "PUT", "", "", ""},
		{"https://app.test:8443", "PUT", "", "", ""},
		{"https://evilapp.test", "PUT", "", "", ""},
		{"https://a.app.test.evil.test", "PUT", "", "", ""},
		{"aba", "PUT", "", "", ""},
		{"null", "PUT", "", "", ""},
		{"null", "GET", "", "*", ""},
		{"https://evil.test", "GET", "", "*", ""},
		{"https://evil.test", "GET", "authorization", "", ""},
	} {
		req, err := preflight(c.origin, c.method, c.headers)
		require.NoError(t, err)
		h := head.Fields(rules.Match(req))
		require.Equal(t, c.allowed, h.Get("Access-Control-Allow-Origin"), c)
		require.Equal(t, c.credentials, h.Get("Access-Control-Allow-Credentials"), c)
		require.Nil(t, Rules(nil).Match(req))
	}
}

func TestOriginsMatchAsBrowsersWriteThem(t *testing.T) {
	for _, c := range []struct{ pattern, origin, allowed string }{
		{"https://app.test/", "https://app.test", "https://app.test"},
		{"HTTPS://App.Test:443/", "https://app.test", "https://app.test"},
		{"http://*.test:80", "http://app.test", "http://app.test"},
		{"*/", "https://app.test", "*"},
		{"https://app.test/", "https://app.test.evil.test", ""},
		{"https://app.test:80", "https://app.test", ""},
		{"https://*:443", "https://app.test:8443", ""},
		{"*:443", "https://app.test", ""},
	} {
		h := head.Fields(Rules{{Origins: []string{c.pattern}, Methods: []string{"GET"}}}.Match(Request{Origin: c.origin, Method: "GET"}))
		require.Equal(t, c.allowed, h.Get("Access-Control-Allow-Origin"), c)
		require.Equal(t, c.allowed == c.origin, h.Has("Access-Control-Allow-Credentials"), c)
	}
}

func TestInvalidPreflights(t *testing.T) {
	for _, c := range [][3]string{
		{"", "GET", ""}, {"a b", "GET", ""}, {"a,b", "GET", ""}, {"a\rb", "GET", ""}, {"a", "", ""}, {"a", "get", ""},
		{"a", "GET", "x\ry"}, {"a", "GET", strings.Repeat("x,", maxRequestHeaders+1)},
	} {
		_, err := preflight(c[0], c[1], c[2])
		require.ErrorIs(t, err, s3err.New(s3err.BadRequest), "%q", c)
	}
}

func TestValidate(t *testing.T) {
	valid := Rule{Origins: []string{"*"}, Methods: []string{"GET"}}
	require.NoError(t, slices.Repeat(Rules{valid}, MaxRules).Validate())
	require.Error(t, slices.Repeat(Rules{valid}, MaxRules+1).Validate())
	require.Error(t, Rules{}.Validate())
	for want, change := range map[string]func(*Rule){
		"must have an AllowedOrigin":  func(r *Rule) { r.Origins = nil },
		"and an AllowedMethod":        func(r *Rule) { r.Methods = nil },
		"method is OPTIONS":           func(r *Rule) { r.Methods = []string{"OPTIONS"} },
		"longer than 255":             func(r *Rule) { r.ID = strings.Repeat("x", 256) },
		"more than one wildcard":      func(r *Rule) { r.Origins = []string{"*.*"} },
		`AllowedHeader "a b"`:         func(r *Rule) { r.Headers = []string{"a b"} },
		`"*" can not have a wildcard`: func(r *Rule) { r.Expose = []string{"*"} },
	} {
		r := valid
		change(&r)
		require.ErrorContains(t, Rules{valid, r}.Validate(), want)
	}
}

// Regression: anybody could get 62 KB of headers, which nginx took for a failure of the server.
func TestResponseHeadersAreLimited(t *testing.T) {
	rules := Rules{{Origins: []string{"*"}, Methods: []string{"GET"}, Headers: []string{"*"}}}
	request := func(n int) Request {
		return Request{Origin: "x", Method: "GET", Headers: []string{strings.Repeat("a", n)}}
	}
	require.NotNil(t, rules.Match(request(maxResponse/2)))
	require.Nil(t, rules.Match(request(maxResponse)))
	rules[0].Expose = slices.Repeat([]string{strings.Repeat("a", maxValue)}, 2)
	require.ErrorContains(t, rules.Validate(), "2048 bytes in total")
}
