package e2e

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
)

func TestApplyMendsACodeThatDoesNotSurviveAHost(t *testing.T) {
	longtest.Skip(t)
	root, objects := t.TempDir(), &goneObjects{t: t}
	withDirs := func(host string, count int) *clusterNode {
		n := newNode(t, root, "server", host)
		for i := 1; i < count; i++ {
			n.opts.Dirs = append(n.opts.Dirs, filepath.Join(root, host, fmt.Sprint("disk", i)))
		}
		return n
	}
	a := withDirs("a", 6).start("--release-grace", "2s")
	objects.writeSome(a)
	b := withDirs("b", 1).start("--release-grace", "2s", "--join", a.invite())
	for _, host := range []string{"c", "d"} {
		withDirs(host, 1).start("--release-grace", "2s", "--join", a.invite())
	}
	st := a.await(func(st adminapi.Status) bool {
		return len(st.Stores) == 9 && len(liveDirs(st, "d")) == 1 && st.Layout != nil && st.Layout.IsBetter
	})
	require.False(t, st.Layout.Present.Survives.Host)
	require.Regexp(t, `Best: .*or of one host`, b.must("layout", "apply", "--wait"))
	b.must("status", "--wait", "2m")
	a.Kill()
	b.await(func(st adminapi.Status) bool { return st.Leader != "" })
	objects.readThrough(b)
}
