//go:build compat

package compat

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"regexp"
	"runtime/pprof"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/edge/head"
	"catena/s3api/sigv4"
)

const profiles = "/debug/pprof/"

func TestRoutes(t *testing.T) {
	eachRelease(t, func(t *testing.T, old *tree) {
		before, after := old.start(t, old, false), today.start(t, old, false)
		was, is := facts{}, facts{}
		for route := range old.possibleRoutes() {
			if before.serves(t, route) {
				was["route "+route] = "served"
				if after.serves(t, route) {
					is["route "+route] = "served"
				}
			}
		}
		require.Contains(t, was, "route GET /v1/status")
		requireKept(t, was, is)
	})
}

// possibleRoutes returns "METHOD PATH" for all constants that look like a path or a pattern of http.ServeMux.
func (t *tree) possibleRoutes() map[string]bool {
	routes := map[string]bool{}
	for _, p := range pprof.Profiles() {
		routes["GET "+profiles+p.Name()] = true
	}
	pattern := regexp.MustCompile(`^([A-Z]+ )?(/[\w-]+)+/?$`)
	for _, s := range t.Strings {
		switch m := pattern.FindStringSubmatch(s); {
		case m == nil:
		case m[1] != "":
			routes[s] = true
		default:
			for _, method := range []string{"GET", "PUT", "POST", "DELETE"} {
				routes[method+" "+s] = true
			}
		}
	}
	return routes
}

// serves reports whether the admin listener has a route. The body is invalid, so that the request changes nothing.
func (s server) serves(t *testing.T, route string) bool {
	const body = "["
	method, path, _ := strings.Cut(route, " ")
	url := "http://" + s.Admin + path
	if path == profiles+"profile" {
		url += "?seconds=1"
	}
	sum := sha256.Sum256([]byte(body))
	for deadline := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
		require.NoError(t, err)
		signer := sigv4.Signer{AccessKey: s.AccessKey, SecretKey: s.SecretKey, Service: "catena", Time: time.Now()}
		nonce := head.Fields{{Name: "x-amz-meta-nonce", Value: rand.Text()}}
		fields, _ := signer.Header(sigv4.Unsigned{Method: method, Target: path, Host: s.Admin, Fields: nonce}, hex.EncodeToString(sum[:]))
		for _, f := range fields {
			req.Header.Set(f.Name, f.Value)
		}
		res, err := http.DefaultTransport.RoundTrip(req)
		require.NoError(t, err, route)
		require.NoError(t, res.Body.Close())
		require.NotEqual(t, http.StatusUnauthorized, res.StatusCode, route)
		if res.StatusCode != http.StatusServiceUnavailable { // the limit of profiles answers before the path is looked up
			return res.StatusCode != http.StatusNotFound && res.StatusCode != http.StatusMethodNotAllowed
		}
		require.True(t, time.Now().Before(deadline), "%s stays unavailable", route)
	}
}
