package adminapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLocate(t *testing.T) {
	for _, start := range []func(http.Handler) *httptest.Server{httptest.NewServer, httptest.NewTLSServer} {
		serve := func(code int) string {
			s := start(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }))
			t.Cleanup(s.Close)
			return s.Listener.Addr().String()
		}
		usual, moved, console, down := serve(http.StatusOK), serve(http.StatusOK), serve(http.StatusNotFound), "127.0.0.1:0"
		require.Equal(t, moved, Locate(t.Context(), console, moved))
		require.Equal(t, usual, Locate(t.Context(), usual, moved))
		require.Equal(t, down, Locate(t.Context(), down, moved), "another server must not answer for one that is down")
		require.Equal(t, console, Locate(t.Context(), console, down))
	}
}

func TestDialable(t *testing.T) {
	for in, want := range map[string]string{"0.0.0.0:9001": "127.0.0.1:9001", "[::]:9001": "localhost:9001", ":9001": "127.0.0.1:9001", "10.0.0.1:9001": "10.0.0.1:9001", "localhost:1": "localhost:1"} {
		require.Equal(t, want, dialable(in))
	}
	require.True(t, strings.HasPrefix(dialable("junk"), "junk"))
}
