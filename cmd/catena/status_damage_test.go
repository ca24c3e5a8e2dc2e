package main

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/admin"
	"catena/cmd/internal/config"
	"catena/master"
)

func TestForcedStartsShareALine(t *testing.T) {
	for all, lines := range map[bool]int{false: 1, true: 45} {
		var b strings.Builder
		require.NoError(t, printStatus(&b, admin.Status{Forced: make([]admin.Forced, 45)}, all))
		require.Equal(t, lines, strings.Count(b.String(), "forced:"))
	}
}

func TestNextPassIsNotInThePast(t *testing.T) {
	require.Contains(t, scheduleText([]admin.Store{{Scrub: &admin.Scrub{Next: time.Now().Add(-time.Hour)}}}), "about to begin")
}

func TestVerifiedStoreIsNotSaidToHaveMoreDamage(t *testing.T) {
	r := replacements{st: &master.Status{Factor: 2}, stores: []admin.Store{
		{Alive: true, Space: &admin.Space{DamagedReads: 1}, Scrub: &admin.Scrub{LastDamagedReads: 1}}, {Alive: true},
	}}
	require.Contains(t, r.damageElsewhere(1), "has had the most damage")
}

func TestScrubNamesResolvedKeys(t *testing.T) {
	r := scrubReportOf(admin.Status{DamagedObjects: []admin.DamagedObject{{Key: "done", Resolved: true}, {Key: "lost"}}}, "")
	require.Regexp(t, `already replaced.*\n.*\n.*"done"\n$`, r.text())
}

func TestObjectExplainsACopyThatIsNewerThanTheScrub(t *testing.T) {
	var b strings.Builder
	copies := []admin.PieceCopy{{Store: "0123456789", Host: "h", State: admin.CopyPresent}}
	require.NoError(t, printObject(&b, &admin.Object{Pieces: []admin.Piece{{Copies: copies}}}, map[string]string{"0123456789": "/d1"}))
	require.Regexp(t, `01234567 +h +/d1 +new +present\nnew: .* repaired`, b.String())
}

// tracedError formats itself like the errors of Pebble.
type tracedError struct{ error }

func (e tracedError) Format(f fmt.State, _ rune) {
	fmt.Fprint(f, e.Error())
	if f.Flag('+') {
		fmt.Fprint(f, " stack trace")
	}
}

func TestTextLogOmitsStackTraces(t *testing.T) {
	var b strings.Builder
	log, err := newLogger(environment{stderr: &b, stderrIsTerminal: true}, config.Default())
	require.NoError(t, err)
	log.Warn("failed", "err", tracedError{os.ErrClosed})
	require.Contains(t, b.String(), `"file already closed"`)
}

func TestDamagedFileIsNotLoggedAsMissing(t *testing.T) {
	var b strings.Builder
	srv, dir := &server{}, t.TempDir()
	srv.Log = slog.New(slog.NewTextHandler(&b, nil))
	f := smallFile{dir: dir, name: "keys", restore: func() error { return os.WriteFile(filepath.Join(dir, "keys"), nil, 0o600) }}
	srv.restoreSmallFile(f, false)
	srv.restoreSmallFile(f, false)
	require.Regexp(t, `restored missing file.*\n.*repaired damaged file`, b.String())
}
