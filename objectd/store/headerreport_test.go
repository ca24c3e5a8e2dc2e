package store

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// Regression: a start repaired the header silently, so no scrub could report it either.
func TestAStartReportsADamagedHeader(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created()))
	name := segment.Name(s.segs.ByKind(segment.Record)[0].FileNum)
	require.NoError(t, s.Close())
	f, err := mem.OpenRW(vfs.Join("d", segDir, name))
	require.NoError(t, err)
	_, err = f.WriteAt(make([]byte, 32), 0)
	require.NoError(t, err)
	require.NoError(t, f.Close())

	var log bytes.Buffer
	cfg := testConfig(mem)
	cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	s, err = Open(cfg)
	require.NoError(t, err)
	require.NoError(t, s.Close())
	require.Regexp(t, "WARN.*segment header.*"+name, log.String())
}
