package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/network"
	"catena/cmd/internal/rig/process/harness"

	"github.com/stretchr/testify/require"
)

// buildNextRelease returns a binary that supports one more feature level than this release.
func buildNextRelease(t *testing.T) string {
	root, err := harness.Root()
	require.NoError(t, err)
	dir, source := t.TempDir(), filepath.Join(root, "chain/feature.go")
	text, err := os.ReadFile(source)
	require.NoError(t, err)
	next := regexp.MustCompile(`(?m)^\tNewestFeature = .*`).ReplaceAll(text, []byte("$0 + 1"))
	require.False(t, bytes.Equal(text, next), "%s does not declare NewestFeature", source)
	bin, patched, overlay := filepath.Join(dir, "catena"), filepath.Join(dir, "feature.go"), filepath.Join(dir, "overlay.json")
	files, err := json.Marshal(map[string]any{"Replace": map[string]string{source: patched}})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(patched, next, 0o600))
	require.NoError(t, os.WriteFile(overlay, files, 0o600))
	_, err = harness.RunIn(t.Context(), root, "go", "build", "-overlay", overlay, "-o", bin, "./cmd/catena")
	require.NoError(t, err)
	return bin
}

// restartWith restarts the node with another binary, and waits until the masters have recorded its level.
func (n *clusterNode) restartWith(binary string, level uint32) {
	n.t.Helper()
	require.NoError(n.t, n.Stop(30*time.Second))
	n.opts.Binary = binary
	n.start().await(func(st adminapi.Status) bool {
		return st.Leader != "" && slices.ContainsFunc(st.Nodes, func(r adminapi.Node) bool { return r.Host == n.host && r.Feature == level })
	})
}

// isMarked reports whether the identity of a directory has the incompatible bit for versions.
func isMarked(t *testing.T, dir string) bool {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(dir, datadir.FileName))
	require.NoError(t, err)
	bits, err := strconv.Atoi(string(regexp.MustCompile(`"incompatible":(\d+)`).FindSubmatch(b)[1]))
	require.NoError(t, err)
	return bits&2 != 0
}

func TestUpgradeOfACluster(t *testing.T) {
	longtest.Skip(t)
	const older, newer = chain.NewestFeature, chain.NewestFeature + 1
	next, root, objects := buildNextRelease(t), t.TempDir(), &goneObjects{t: t}
	a := newNode(t, root, "server", "a").start()
	g := newNode(t, root, "s3api", "g").start("--join", a.invite())
	this := a.Binary
	objects.writeSome(g)
	require.Eventually(t, func() bool { return isMarked(t, a.Dirs[0]) && isMarked(t, filepath.Join(g.StateDir, "gateway")) },
		10*time.Second, 100*time.Millisecond, "a new cluster begins with versions")
	refused := func(on *clusterNode, want string) {
		t.Helper()
		out, err := operate(t, on.Server, "upgrade")
		require.Error(t, err, out)
		require.Contains(t, out, want)
		require.EqualValues(t, older, status(t, on.Server).Feature)
	}

	g.restartWith(next, newer)
	refused(g, "the leading master runs a release")
	g.restartWith(this, older)
	a.restartWith(next, newer)
	refused(a, "on g runs a release")

	g.restartWith(next, newer)
	require.Contains(t, g.statusText(), "until you run `catena upgrade`")
	out, err := operate(t, g.Server, "upgrade")
	require.NoError(t, err, out)
	require.Contains(t, out, fmt.Sprintf("raised from %d to %d", older, newer))
	objects.writeSome(g)
	objects.readThrough(a)

	g.await(func(st adminapi.Status) bool {
		id, err := chain.ParseID128(st.Cluster)
		require.NoError(t, err)
		m, err := network.ReadMap(dirfile.OS{}, filepath.Join(g.StateDir, "gateway"), id)
		return err == nil && m.Feature == newer
	})
	require.NoError(t, g.Stop(30*time.Second))
	g.opts.Binary = this
	g.refuses(fmt.Sprintf("feature level %d", newer))
}
