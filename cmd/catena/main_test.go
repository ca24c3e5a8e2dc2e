package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/logging"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/secrets/keys"
	"catena/cmd/internal/secrets/rootkey"
	"catena/cmd/internal/server"
)

// command runs a command line with the given environment and a temporary state directory.
func command(t *testing.T, environ []string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, err bytes.Buffer
	environ = append([]string{"STATE_DIRECTORY=" + filepath.Join(t.TempDir(), "state")}, environ...)
	code = cli.Run(t.Context(), newRoot, cli.Env{Stdout: &out, Stderr: &err, Environ: environ}, args)
	return code, out.String(), err.String()
}

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

func TestAFileThatCannotBeReadIsTheOnlyError(t *testing.T) {
	broken := filepath.Join(t.TempDir(), "broken.yaml")
	require.NoError(t, os.WriteFile(broken, []byte("dirs: [a]\ndirs: [b]\n"), 0o600))
	for _, file := range []string{broken, broken + ".missing"} {
		code, _, stderr := command(t, nil, "server", "--config", file)
		require.Equal(t, cli.ExitUsage, code)
		require.Contains(t, stderr, file)
		require.NotContains(t, stderr, "no data directory")
	}
}

func TestExitCodesAndMessages(t *testing.T) {
	for _, tt := range []struct {
		args string
		code int
		want string // in standard error
	}{
		{"nope", cli.ExitUsage, `unknown command "nope"`},
		{"server", cli.ExitUsage, "no data directory"},
		{"server --tablets many", cli.ExitUsage, "want a whole number"},
		{"server --tablets many", cli.ExitUsage, "no data directory"},
		{"server --nope d", cli.ExitUsage, "unknown flag: --nope; see catena server --help"},
		{"server --tablets many d", cli.ExitUsage, "want a whole number"},
		{"server --tablets 0 --log-level loud d", cli.ExitUsage, `log-level: "loud"`},
		{"server --config /nowhere/x.yaml d", cli.ExitUsage, "/nowhere/x.yaml"},
		{"server --secret-key x d", cli.ExitUsage, "unknown flag: --secret-key"},
		{"config --s3 nowhere", cli.ExitUsage, "want host:port"},
		{"keys", cli.ExitUsage, "name a data directory"},
		{"keys /nowhere", cli.ExitFailed, "no keys in /nowhere/keys"},
		{"healthcheck x", cli.ExitUsage, "takes no arguments"},
		{"version x", cli.ExitUsage, "takes no arguments"},
	} {
		code, _, stderr := command(t, nil, strings.Fields(tt.args)...)
		require.Equal(t, tt.code, code, tt.args)
		require.Contains(t, stderr, tt.want, tt.args)
	}
	code, stdout, _ := command(t, nil, "version")
	require.Equal(t, cli.ExitOK, code)
	require.Contains(t, stdout, "catena ")
	code, stdout, _ = command(t, nil)
	require.Equal(t, cli.ExitOK, code)
	require.Contains(t, stdout, "server")
}

func TestConfigCommand(t *testing.T) {
	env := []string{"CATENA_ACCESS_KEY=ACCESS", "CATENA_SECRET_KEY=hush-hush-77", "CATENA_TABLETS=5", "CATENA_TYPO=1"}
	code, stdout, stderr := command(t, env, "config", "d1", "d2", "--admin", "127.0.0.1:7")
	require.Equal(t, cli.ExitOK, code)
	here, err := os.Getwd()
	require.NoError(t, err)
	require.Contains(t, stdout, fmt.Sprintf("dirs: [%s/d1, %s/d2] # arguments\n", here, here), "relative paths would mean another cluster elsewhere")
	require.Contains(t, stdout, `admin: "127.0.0.1:7" # flag --admin`)
	require.Contains(t, stdout, "tablets: 5 # environment CATENA_TABLETS")
	require.NotContains(t, stdout+stderr, "hush")
	require.Contains(t, stderr, "CATENA_TYPO is not a setting")

	code, stdout, stderr = command(t, append(env, "CATENA_LOG_LEVEL=loud"), "config", "--s3", "nowhere")
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, stdout, "s3: [nowhere] # flag --s3", "the settings are printed even with problems")
	require.Contains(t, stderr, "loud")
	require.Contains(t, stderr, "nowhere")
}

// One run reports all problems of flags, environment and file, so that the user can fix them
// together.
func TestAllProblemsAreReportedAtOnce(t *testing.T) {
	file := filepath.Join(t.TempDir(), "c.yaml")
	require.NoError(t, os.WriteFile(file, []byte("drain-delay: soon\nno-such-key: 1\n"), 0o600))
	env := []string{"CATENA_DATA_CHAINS=few", "CATENA_LOG_LEVEL=loud", "CATENA_TLS_CERT=/c.pem"}
	args := []string{
		"--tablets", "many", "--max-requests=lots", "--max-requests=7", "--nope", "--trusted-proxies", "10.0.0.0/33",
		"--s3", "nowhere", "--nor-this=1", "-x", "", "d1", "--config", file, "--admin",
	}
	for _, name := range []string{"config", "server"} {
		code, stdout, stderr := command(t, env, append([]string{name}, args...)...)
		require.Equal(t, cli.ExitUsage, code)
		require.Equal(t, name == "config", strings.Contains(stdout, "s3: [nowhere] # flag --s3"), "config still shows the settings in effect")
		for _, want := range []string{
			`--tablets: "many" is not valid`, `--max-requests: "lots" is not valid`,
			"unknown flag: --nope; see catena " + name + " --help", `"10.0.0.0/33" is not valid`,
			`s3: address "nowhere"`, "unknown flag: --nor-this", "unknown flag: -x", "flag needs an argument: --admin",
			`CATENA_DATA_CHAINS: "few"`, `log-level: "loud"`, "tls-cert and tls-key belong together",
			`drain-delay: "soon"`, `unknown key "no-such-key"`,
			`directory 1 of 2 is empty`,
		} {
			require.Contains(t, stderr, want)
		}
	}
	code, _, stderr := command(t, nil, "config", "--tablets", "many", "--data-chains", "few")
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, stderr, "many")
	require.Contains(t, stderr, "few")
	code, stdout, _ := command(t, nil, "help", "--all", "server")
	require.Equal(t, cli.ExitOK, code)
	require.Contains(t, stdout, "--drain-timeout")
}

// An empty argument usually comes from an unset variable in a script. It must not mean the
// current directory.
func TestEmptyDirectoryArgumentIsRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, args := range [][]string{{"server", ""}, {"server", "d1", "  "}, {"config", ""}, {"keys", ""}, {"keys", "d1", ""}} {
		code, _, stderr := command(t, nil, args...)
		require.Equal(t, cli.ExitUsage, code, args)
		require.Contains(t, stderr, "is empty", args)
	}
	left, err := os.ReadDir(".")
	require.NoError(t, err)
	require.Empty(t, left)
}

// openAndClose opens the data directories, as a start does, and returns the keys and the log.
func openAndClose(t *testing.T, c config.Config) (keys.Decision, string) {
	t.Helper()
	var log bytes.Buffer
	set, k, err := server.OpenDirs(slog.New(slog.NewTextHandler(&log, nil)), c, rootkey.Set{}, datadir.Overrides{}, nil)
	require.NoError(t, err)
	require.True(t, set.Record().Formed)
	set.Close()
	require.NotContains(t, log.String(), k.Keys.Secret)
	return k, log.String()
}

func TestNewStoreMustBeAGivenDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a")
	code, _, stderr := command(t, nil, "server", "--s3", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--new-store", "/typo", dir)
	require.Equal(t, cli.ExitFailed, code)
	require.Contains(t, stderr, "--new-store /typo: not one of the data directories")
	require.NoDirExists(t, dir)
}

func TestHealthcheck(t *testing.T) {
	ready := errors.New("no map")
	s, err := listener.New(listener.Config{
		Addr: "127.0.0.1:0", Log: quiet(), Metrics: prometheus.NewRegistry(),
		Ready: func(context.Context) error { return ready },
	})
	require.NoError(t, err)
	require.NoError(t, s.Start(func(err error) { t.Error(err) }))
	env := []string{"CATENA_ADMIN=" + s.Addr().String()}
	code, _, stderr := command(t, env, "healthcheck")
	require.Equal(t, cli.ExitFailed, code)
	require.Contains(t, stderr, "not ready: 503 Service Unavailable: not ready: no map")
	ready = nil
	code, stdout, _ := command(t, nil, "healthcheck", "--admin", s.Addr().String())
	require.Equal(t, cli.ExitOK, code)
	require.Equal(t, "ready\n", stdout)
	for _, deprecated := range [][]string{{"--tls-self-signed"}, {"--tls-cert", "cert.pem", "--tls-key", "key.pem"}} {
		code, stdout, stderr = command(t, env, append([]string{"healthcheck"}, deprecated...)...)
		require.Equal(t, cli.ExitOK, code, stderr)
		require.Equal(t, "ready\n", stdout)
	}
	require.NoError(t, s.Stop(t.Context()))
	code, _, stderr = command(t, env, "healthcheck", "--timeout", "1s")
	require.Equal(t, cli.ExitFailed, code)
	require.Contains(t, stderr, "the server does not run, or has another --admin address")
}

func freeAddr(t *testing.T) string {
	addr, err := harness.FreeAddr()
	require.NoError(t, err)
	return addr
}

// startServer starts a server in this process, and waits until it is ready.
func startServer(t *testing.T, c config.Config) (reg *prometheus.Registry, stop func()) {
	c.S3, c.Admin, c.DrainDelay = []string{freeAddr(t)}, freeAddr(t), 0
	return startServerAt(t, c)
}

// startServerAt is like startServer, but keeps the addresses of c.
func startServerAt(t *testing.T, c config.Config) (reg *prometheus.Registry, stop func()) {
	log, queue, err := logging.NewQueued(io.Discard, false, c)
	require.NoError(t, err)
	t.Cleanup(queue.Close)
	reg, signals, ended := prometheus.NewRegistry(), make(chan os.Signal, 1), make(chan error, 1)
	go func() {
		ended <- server.Run(context.Background(), server.Process{Log: log, LogQueue: queue, Metrics: reg, Signals: signals}, config.Loaded{Config: c}, datadir.Overrides{})
	}()
	for {
		if code, _, _ := command(t, nil, "healthcheck", "--admin", c.Admin); code == cli.ExitOK {
			return reg, func() { signals <- os.Interrupt; require.NoError(t, <-ended) }
		}
		select {
		case err := <-ended:
			t.Fatal("the server did not start:", err)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// serveOnce starts and stops a server, and returns its cluster.
func serveOnce(t *testing.T, dirs ...string) chain.ClusterID {
	return serveOnceWith(t, t.TempDir(), dirs...)
}

// serveOnceWith is like serveOnce, and leaves the witness in the given state directory.
func serveOnceWith(t *testing.T, stateDir string, dirs ...string) chain.ClusterID {
	c := config.Default()
	c.Dirs, c.StateDir = dirs, stateDir
	_, stop := startServer(t, c)
	stop()
	set, err := datadir.Open(datadir.Config{Dirs: dirs})
	require.NoError(t, err)
	defer set.Close()
	return set.Record().Cluster
}

func TestKeysCommandQuotesForTheShell(t *testing.T) {
	c := config.Config{Roles: chain.AllRoles, Dirs: []string{filepath.Join(t.TempDir(), "a")}, AccessKey: "GIVEN", SecretKey: "hush'hush-77"}
	openAndClose(t, c)
	code, stdout, _ := command(t, nil, "keys", c.Dirs[0])
	require.Equal(t, cli.ExitOK, code)
	require.Equal(t, "export AWS_ACCESS_KEY_ID=GIVEN\nexport AWS_SECRET_ACCESS_KEY='hush'\\''hush-77'\n", stdout)
}

func TestACommandDoesNotWaitForAStalledReaderOfItsError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		defer r.Close()
		require.Equal(t, cli.ExitUsage, cli.Run(t.Context(), newRoot, cli.Env{Stderr: w}, []string{"version", "x"}))
	})
}
