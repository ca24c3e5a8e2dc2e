package listener

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

// TestDNSRebinding has the requests of a web page whose name resolves to the loopback address.
func TestDNSRebinding(t *testing.T) {
	cfg := config(alwaysReady)
	cfg.Addr = "ops.example.com:9001" // resolves to a loopback address, as on Debian
	request := func(loopback bool, host, path string) *httptest.ResponseRecorder {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", path, nil)
		r.Host = host
		newMux(cfg, loopback).ServeHTTP(w, r)
		return w
	}
	for _, path := range []string{"/metrics", "/healthz", "/debug/pprof/", adminapi.OpStatus.Path} {
		for _, host := range []string{"evil.example", "evil.example:9001", "127.0.0.1.evil.example", "localhost.evil.example:9001", "192.0.2.1:9001", "[2001:db8::1]:9001", "0.0.0.0:9001"} {
			w := request(true, host, path)
			require.Equal(t, http.StatusMisdirectedRequest, w.Code, host+path)
			require.Contains(t, w.Body.String(), "use 127.0.0.1 or localhost")
		}
	}
	for _, host := range []string{"127.0.0.1:9001", "127.0.0.1", "127.1.2.3:80", "[::1]:9001", "[::1]", "localhost:9001", "LOCALHOST", "ops.example.com:9001", ""} {
		require.Equal(t, http.StatusOK, request(true, host, "/metrics").Code, host)
	}
	require.Equal(t, http.StatusOK, request(false, "catena.example:9001", "/metrics").Code, "not on loopback")
}
