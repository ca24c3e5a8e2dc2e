package e2e

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
)

// showMemoryLimit returns a harness.Options.Wrap for a server that finds a limit in its cgroup. The files are imitations in a mount
// namespace, so the machine's cgroups do not change, and nothing enforces the limit.
func showMemoryLimit(t *testing.T, bytes int64) []string {
	const script = `set -e; cd "$1"; echo "$2" >memory.max; shift 2
echo 0::/ >cgroup
{ grep -v ' - cgroup' /proc/$$/mountinfo; echo "9999 1 0:9999 / $PWD rw - cgroup2 cgroup2 rw"; } >mountinfo
for file in cgroup mountinfo; do mount --bind $file /proc/$$/$file; done
exec "$@"`
	return []string{"unshare", "--mount", "sh", "-c", script, "sh", t.TempDir(), fmt.Sprint(bytes)}
}

func TestSixteenClientsWithin256MiB(t *testing.T) {
	longtest.Skip(t)
	if problem := harness.IsolationProblem(); problem != "" {
		t.Skip(problem)
	}
	const limit = 256 << 20
	bin, err := binary()
	require.NoError(t, err)
	srv, err := harness.Start(t.Context(), harness.Options{
		Binary: bin, Dirs: harness.Dirs(t.TempDir(), 1), Wrap: showMemoryLimit(t, limit), Env: []string{"GOGC=", "GOMEMLIMIT="},
	})
	require.NoError(t, err)
	defer srv.Kill()
	for _, load := range [][]string{
		{"--ops", "put,get", "--size", "400B,64KiB", "--objects", "2000"},
		{"--ops", "put,get", "--size", "1MiB,16MiB", "--objects", "32"},
		{"--ops", "multipart", "--multipart-size", "24MiB", "--objects", "16"},
	} {
		bench := srv.Operator(t.Context(), append([]string{"bench", "--endpoint", srv.S3, "--concurrency", "16", "--prepare", "16", "--quiet"}, load...)...)
		bench.Env = append(bench.Env, "AWS_ACCESS_KEY_ID="+srv.AccessKey, "AWS_SECRET_ACCESS_KEY="+srv.SecretKey)
		_, err := harness.Output(bench)
		require.NoError(t, err)
		peak, err := srv.PeakMemory()
		require.NoError(t, err)
		t.Logf("%v: peak of %d MiB", load, peak>>20)
		require.Less(t, peak, int64(limit))
	}
}
