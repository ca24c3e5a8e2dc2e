package benchmark

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/bench"
	"catena/cmd/internal/cli"
)

// benchTargets parses a command line up to the run.
func benchTargets(t *testing.T, environ []string, args ...string) (*benchFlags, []bench.Target, error) {
	t.Helper()
	b := &benchFlags{set: bench.Defaults()}
	c := BenchCommand(cli.Env{})
	c.ResetFlags()
	b.addFlags(c)
	require.NoError(t, c.ParseFlags(args))
	targets, err := b.prepare(cli.Env{Environ: environ})
	return b, targets, err
}

func TestBenchTargets(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(file, []byte("from-a-file\n"), 0o600))
	env := []string{"AWS_ACCESS_KEY_ID=AWS", "AWS_SECRET_ACCESS_KEY=aws-secret", "CATENA_BENCH_AGAINST_ACCESS_KEY=OTHER"}
	b, targets, err := benchTargets(t, env,
		"--endpoint", "https://a.example:9000/", "--name", "a.example:9000=A store", "--against", "b.example:9000", "--against-secret-key-file", file, "--insecure",
		"--size", "4KiB,1MiB", "--size", "7", "--ops", "put,get", "--multipart-size", "1GiB", "--server-pid", "1,2", "--against-pid", "3")
	require.NoError(t, err)
	require.Equal(t, []int64{4096, 1 << 20, 7}, b.set.Sizes)
	require.Equal(t, []string{"put", "get"}, b.set.Ops)
	require.Equal(t, int64(1<<30), b.set.MultipartSize)
	require.Equal(t, []bench.Target{
		{
			Name: "A store", Endpoint: "a.example:9000", TLS: true, Insecure: true,
			AccessKey: "AWS", SecretKey: "aws-secret", Pids: []int{1, 2},
		},
		{
			Name: "b.example:9000", Endpoint: "b.example:9000", Insecure: true,
			AccessKey: "OTHER", SecretKey: "from-a-file", Pids: []int{3},
		},
	}, targets)
}

func TestProgressIsForTerminals(t *testing.T) {
	for _, on := range []bool{true, false} {
		var b bytes.Buffer
		p := &progressLine{env: cli.Env{Stderr: &b}, on: on}
		p.show(bench.Progress{Target: "a", Stage: "running", Op: "put", Size: 4096, Done: 10, Errors: 1, Elapsed: 1e9})
		p.result(bench.Result{Target: "a", Op: "put", Size: 4096, OpsPerSec: 12})
		p.clear()
		require.Equal(t, on, strings.Contains(b.String(), "10 ops/s"))
		require.Equal(t, on, strings.Contains(b.String(), "1 errors"))
		require.Equal(t, on, b.Len() > 0)
	}
}
