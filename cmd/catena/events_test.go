package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/cli"
)

func TestTargetsThatCannotBeReadAreNotListedAsNone(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"targets": [], "problem": "the system tablet is down"}`)
	}))
	defer srv.Close()
	environ := []string{"CATENA_ACCESS_KEY=admin", "CATENA_SECRET_KEY=hush-hush-77"}
	code, stdout, stderr := command(t, environ, "events", "list", "--admin", srv.Listener.Addr().String())
	require.Equal(t, cli.ExitFailed, code)
	require.Empty(t, stdout)
	require.Contains(t, stderr, "the system tablet is down")
}
