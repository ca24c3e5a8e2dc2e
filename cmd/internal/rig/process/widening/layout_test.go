package widening

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
)

var codePattern = regexp.MustCompile(`\b\d+\+\d\b`)

// storedAs returns the code of an object's chunks, or "copies".
func (s *server) storedAs(bucket, key string) string {
	s.t.Helper()
	if code := codePattern.FindString(s.run("object " + bucket + " " + key)); code != "" {
		return code
	}
	return "copies"
}

func (s *server) layout() (l adminapi.Layout) {
	s.t.Helper()
	require.NoError(s.t, json.Unmarshal([]byte(s.run("layout --json")), &l))
	return l
}

// without returns the flags that remove all directories but the first n, and takes those out of the next start.
func (s *server) without(n int) (flags string) {
	for _, dir := range s.opts.Dirs[n:] {
		flags += " --without " + dir
	}
	s.opts.Dirs = s.opts.Dirs[:n:n]
	return flags
}

// Each step looks at the objects as soon as its wait has returned, so a wait that ends early fails the test.
func TestAServerGoesFromOneDiskToTwelveAndBack(t *testing.T) {
	const versionCount = 8
	dirs, ctx := harness.Dirs(t.TempDir(), 12), t.Context()
	s := newServer(t, harness.Options{Dirs: dirs[:1:1], Args: []string{"--tablets=2", "--data-chains=4", "--release-grace=2s", "--conversion-rate=12MiB"}})
	for _, bucket := range []string{"files", "busy", "own"} {
		require.NoError(t, s.gateway().MakeBucket(ctx, bucket))
	}
	for n := range versionCount {
		require.NoError(t, s.gateway().Put(ctx, fmt.Sprint("files/", n), contentOf(n)))
	}
	expect := func(stored string, copies int) {
		t.Helper()
		for n := range versionCount {
			require.Equal(t, stored, s.storedAs("files", fmt.Sprint(n)), n)
			got, err := s.gateway().Get(ctx, fmt.Sprint("files/", n))
			require.NoError(t, err)
			require.True(t, bytes.Equal(contentOf(n), got), n)
		}
		l := s.layout()
		require.Equal(t, copies, l.Present.Copies)
		require.Empty(t, l.Pending)
		require.Contains(t, s.run("layout apply"), "Nothing would be gained")
	}
	l := load.New(load.Config{Buckets: []string{"busy"}, Seed: 88, Clients: []load.Client{{
		Mix: load.Mix{load.Put: 3, load.Get: 1}, OwnKeys: 4, Timeout: time.Minute,
		Size:  func(*rand.Rand) int64 { return chain.MinCoded },
		Pause: func(*rand.Rand, time.Duration) time.Duration { return 500 * time.Millisecond },
	}}})
	stop := s.write(l)

	s.opts.Dirs = dirs[:4:4]
	require.Regexp(t, `Afterwards: one copy.*\nBetter: 2 copies.*\n.*catena layout apply`, s.run("store add "+dirs[1]))
	require.Contains(t, s.run("layout apply --dry-run"), "Nothing was changed")
	require.Equal(t, 1, s.layout().Present.Copies)
	s.run("layout apply --wait")
	expect("copies", 2)
	s.run("store add --apply --wait " + dirs[2])
	expect("copies", 3)
	s.run("store add --apply " + dirs[3])
	s.run("status --wait 5m")
	expect("2+2", 3)

	s.addStores(dirs[4:])
	s.run("coding bucket own 3+2")
	require.NoError(t, s.gateway().Put(ctx, "own/key", contentOf(0)))
	complete := s.beginUpload("files", "early", contentOf(99))
	require.Contains(t, s.run("layout apply"), "stay as they are: own")
	s.await("the upload is counted", func(st adminapi.Status) bool { return st.Coding.Leaving != nil && len(st.Coding.Leaving.Uploads) > 0 })
	require.Regexp(t, `(?s)A move is in progress.*unfinished upload`, s.run("layout"))
	s.refuses("status --wait 2s", "gave up")
	complete()
	s.run("plan wait")
	expect("8+2", 3)
	require.Equal(t, "3+2", s.storedAs("own", "key"))
	s.refuses("store remove "+strings.Join(dirs[6:], " "), "catena layout apply --without ")
	require.Contains(t, s.run("layout --survive 1"), "stay as they are: own", "a bucket keeps a stronger code")

	s.run("layout apply --wait" + s.without(6))
	expect("4+2", 3)
	require.Equal(t, "3+2", s.storedAs("own", "key"))
	stop()
	require.Zero(t, l.Verdict().Failed, l.Verdict().LastFailure)

	toThree := "layout apply" + s.without(3)
	require.Contains(t, s.run(toThree), "lose their own code, for which too few disks remain: own")
	s.run(toThree)
	s.Kill()
	s.start()
	s.run("status --wait 5m")
	expect("copies", 3)
	require.Equal(t, "copies", s.storedAs("own", "key"))
	require.Contains(t, s.run("coding"), "erasure coding is off")

	toOne := s.without(1)
	s.refuses("layout apply"+toOne, "catena layout apply --survive 0 --without ")
	s.refuses("layout apply --survive 0"+toOne, "--i-accept-data-loss")
	s.run("layout apply --wait --survive 0 --i-accept-data-loss" + toOne)
	for _, dir := range dirs[1:] {
		require.NoDirExists(t, filepath.Join(dir, "store"))
	}
	require.NoError(t, s.Stop(time.Minute))
	for _, dir := range dirs[1:] {
		require.NoError(t, os.RemoveAll(dir))
	}
	s.start()
	expect("copies", 1)
	for key, want := range map[string][]byte{"files/early": contentOf(99), "own/key": contentOf(0)} {
		got, err := s.gateway().Get(ctx, key)
		require.NoError(t, err)
		require.True(t, slices.Equal(want, got), key)
	}
	require.NoError(t, l.Check(ctx, s.gateway()))
	s.run("fsck")
}
