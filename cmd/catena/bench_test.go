package main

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

func TestBenchMistakes(t *testing.T) {
	env := []string{"AWS_ACCESS_KEY_ID=AWS", "AWS_SECRET_ACCESS_KEY=aws-secret"}
	for _, tt := range []struct {
		env  []string
		args string
		want string
	}{
		{nil, "bench", "no keys: set AWS_ACCESS_KEY_ID"},
		{env, "bench --endpoint ftp://x", "want host:port"},
		{env, "bench --endpoint http://u:p@x", "want host:port"},
		{env, "bench --size big --part-size x", `--part-size: "x" is not valid`},
		{env, "bench --ops fly --concurrency 0", "concurrency 0"},
		{env, "bench --against-pid 3", "--against-pid without --against"},
		{env, "bench x", "unknown command"},
		{env, "bench --name a:1=A", "--name a:1=A: want the host:port of an endpoint"},
		{env, "bench compare", "name one report with two endpoints"},
		{env, "bench plot", "name at least one report"},
	} {
		code, _, stderr := command(t, tt.env, strings.Fields(tt.args)...)
		require.Equal(t, cli.ExitUsage, code, tt.args)
		require.Contains(t, stderr, tt.want, tt.args)
	}
	code, _, stderr := command(t, env, "bench", "--endpoint", "127.0.0.1:1")
	require.Equal(t, cli.ExitFailed, code)
	require.Contains(t, stderr, "endpoint 127.0.0.1:1: bucket catena-bench")
	require.NotContains(t, stderr, "aws-secret")
}

func TestBenchCompareFiles(t *testing.T) {
	dir := t.TempDir()
	write := func(name string, rate float64) string {
		r := bench.Report{Format: bench.Format, Version: bench.Version, Targets: []bench.TargetReport{{Name: name}},
			Results: []bench.Result{{Target: name, Op: "put", Size: 4096, Concurrency: 16, Ops: 1, OpsPerSec: rate}}}
		var b bytes.Buffer
		require.NoError(t, r.Write(&b))
		path := filepath.Join(dir, name+".json")
		require.NoError(t, os.WriteFile(path, b.Bytes(), 0o600))
		return path
	}
	a, b := write("old", 100), write("new", 250)
	code, stdout, _ := command(t, nil, "bench", "compare", a, b)
	require.Equal(t, cli.ExitOK, code)
	require.Contains(t, stdout, "A is old, B is new")
	require.Contains(t, stdout, "2.50x")
	code, _, stderr := command(t, nil, "bench", "compare", a)
	require.Equal(t, cli.ExitFailed, code)
	require.Contains(t, stderr, "nothing to compare it with")
	require.NoError(t, os.WriteFile(b, []byte("{}"), 0o600))
	_, _, stderr = command(t, nil, "bench", "compare", a, b)
	require.Contains(t, stderr, b+": bench: not a report")
}

func TestBenchPlot(t *testing.T) {
	run := []string{"testdata/figures-1.json", "testdata/figures-2.json"}
	code, stdout, stderr := command(t, nil, append([]string{"bench", "plot", "--name", "127.0.0.1:9500=Catena"}, run...)...)
	require.Equal(t, cli.ExitOK, code, stderr)
	require.Contains(t, stdout, "<title>Benchmark of Catena</title>")
	require.NotContains(t, stdout, "127.0.0.1")
	code, stdout, stderr = command(t, nil, "bench", "plot", "--name", "other:1=Catena", run[0])
	require.Equal(t, cli.ExitFailed, code)
	require.Empty(t, stdout)
	require.Contains(t, stderr, `cannot rename "other:1": the targets are 127.0.0.1:9500`)
}
