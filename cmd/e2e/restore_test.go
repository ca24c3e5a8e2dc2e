package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"

	"github.com/stretchr/testify/require"
)

// restore runs `catena restore` for the directories of a node.
func (n *clusterNode) restore(file string, flags ...string) (string, error) {
	args := slices.Concat([]string{"restore", "--state-dir", n.opts.StateDir, file}, flags, n.opts.Dirs)
	out, err := exec.CommandContext(n.t.Context(), n.opts.Binary, args...).CombinedOutput()
	return string(out), err
}

// The only host with a master is lost, with the CA key and a store. The backup is from before the others joined.
func TestMastersAreRestoredOnANewHost(t *testing.T) {
	longtest.Skip(t)
	root, objects := t.TempDir(), &goneObjects{t: t}
	file, passphrase := filepath.Join(root, "backup"), filepath.Join(root, "passphrase")
	require.NoError(t, os.WriteFile(passphrase, []byte("correct horse battery\n"), 0o600))
	withPassphrase := "--passphrase-file=" + passphrase
	a := newNode(t, root, "server", "a").start()
	out, err := operate(t, a.Server, "backup", file, withPassphrase)
	require.NoError(t, err, out)
	require.Contains(t, out, "needs this file AND the passphrase in "+passphrase)
	info, err := os.Stat(file)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode())
	join := a.invite("--roles", "objectd")
	b := newNode(t, root, "objectd", "b").start("--join", join)
	newNode(t, root, "objectd", "c").start("--join", join)
	a.await(func(st adminapi.Status) bool { return len(st.Stores) == 3 })
	out, err = operate(t, a.Server, "factor", "3")
	require.NoError(t, err, out)
	a.await(func(st adminapi.Status) bool { return st.Factor == 3 && st.Below == 0 })
	objects.writeSome(a)

	d := newNode(t, root, "server", "d")
	out, err = d.restore(file)
	require.Error(t, err)
	require.Contains(t, out, "Give the passphrase")
	out, err = d.restore(file, withPassphrase)
	require.Error(t, err)
	require.Contains(t, out, "work, with their leader")
	require.NoDirExists(t, d.opts.Dirs[0])
	a.Kill()
	require.Eventually(t, func() bool { out, err = d.restore(file, withPassphrase, "--server"); return err == nil }, time.Minute, 100*time.Millisecond)

	d.launch("--join", b.listen)
	require.Eventually(t, func() bool {
		out, _ = operate(t, d.Server, "status", "--verbose")
		return strings.Contains(out, "which may have newer writes")
	}, time.Minute, 100*time.Millisecond)
	out, err = operate(t, d.Server, "restore", "give-up", "a")
	require.Error(t, err)
	require.Contains(t, out, "--i-accept-data-loss")
	out, err = operate(t, d.Server, "recover", "--yes", "--i-accept-data-loss")
	require.Error(t, err, out)
	require.Contains(t, out, "add --gone a")
	out, err = operate(t, d.Server, "recover", "--yes", "--gone", "a", "--i-accept-data-loss")
	require.NoError(t, err, out)
	st := d.await(func(st adminapi.Status) bool { return st.Restore == nil && st.Chains > 0 && st.Below == 0 })
	require.EqualValues(t, 1, chain.RecoveryOf(st.MapVersion))
	require.NoFileExists(t, filepath.Join(d.Dirs[0], "restore"))
	objects.readThrough(d)
	objects.writeSome(d)
	d.invite()
}
