package server

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

// These parts fell back to time.Now, so the clock jumps of the torture did not reach them.
func TestAllPartsGetTheWallClock(t *testing.T) {
	srv, _ := newServer(t, 1, io.Discard)
	cfg, err := srv.wiring()
	require.NoError(t, err)
	require.NotNil(t, cfg.Masters.Wall)
	require.NotNil(t, cfg.Backend.Now)
	require.NotNil(t, cfg.Removal.Now)
}
