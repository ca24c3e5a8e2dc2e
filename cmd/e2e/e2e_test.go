package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"

	"github.com/stretchr/testify/require"
)

// clients is the directory with the clients of install.sh, or empty.
var clients = os.Getenv("CATENA_E2E")

// required turns a skip into a failure, so that the gate notices a missing client.
var required = os.Getenv("CATENA_E2E_REQUIRED") != ""

// binDir is the directory of the binary. TestMain creates and removes it.
var binDir string

// binary builds the server once for all tests and returns its path.
var binary = sync.OnceValues(func() (string, error) {
	if clients != "" || longtest.Enabled() {
		return harness.Build(context.Background(), binDir)
	}
	if err := harness.DependOnTree(); err != nil {
		return "", err
	}
	// harness.Build disables cgo. On a machine with a C compiler, it would compile most packages a second time.
	bin := filepath.Join(binDir, "catena")
	if out, err := exec.Command("go", "build", "-o", bin, "catena/cmd/catena").CombinedOutput(); err != nil {
		return "", fmt.Errorf("build catena: %w\n%s", err, out)
	}
	return bin, nil
})

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	var err error
	if binDir, err = os.MkdirTemp("", "catena-e2e-bin"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(binDir)
	return m.Run()
}

// front is a way to reach a server.
type front struct {
	name, endpoint string
	srv            *harness.Server
	// insecure is set if the certificate is self-signed, so that clients must not verify it.
	insecure bool
}

func needClients(t *testing.T, names ...string) {
	t.Helper()
	missing := ""
	for _, n := range names {
		if _, err := os.Stat(filepath.Join(clients, "bin", n)); clients == "" || err != nil {
			missing += " " + n
		}
	}
	if missing == "" {
		return
	}
	if required {
		t.Fatalf("CATENA_E2E=%q lacks%s: run install.sh", clients, missing)
	}
	t.Skipf("real clients are not installed:%s (see install.sh)", missing)
}

// needGate skips a long test that the gate runs together with the clients, although it needs none.
func needGate(t *testing.T) {
	t.Helper()
	if clients == "" {
		longtest.Skip(t)
	}
}

// needOptionalClients skips the test, even if clients are required, if clients are missing that install.sh does not always install.
func needOptionalClients(t *testing.T, names ...string) {
	t.Helper()
	for _, n := range names {
		if _, err := os.Stat(filepath.Join(clients, "bin", n)); clients == "" || err != nil {
			t.Skipf("%s is not installed (see `install.sh FOLDER all`)", n)
		}
	}
}

// plainFront starts a server without TLS.
func plainFront(t *testing.T) front {
	t.Helper()
	srv := serve(t, false)
	return front{name: "http", endpoint: srv.Endpoint(), srv: srv}
}

// serve starts a server with three new directories. It stops at the end of the test.
func serve(t testing.TB, tls bool, args ...string) *harness.Server {
	t.Helper()
	return serveDirs(t, threeDirs(t), tls, args...)
}

func serveDirs(t testing.TB, dirs []string, tls bool, args ...string) *harness.Server {
	t.Helper()
	bin, err := binary()
	require.NoError(t, err)
	log := &tail{}
	srv, err := harness.Start(context.Background(), harness.Options{Binary: bin, TLS: tls, Args: args, Log: log, Dirs: dirs})
	require.NoError(t, err, "%s", log)
	t.Cleanup(func() {
		if err := srv.Stop(40 * time.Second); err != nil {
			t.Errorf("stop: %v\n%s", err, log)
		}
		if t.Failed() {
			t.Logf("server log:\n%s", log)
		}
	})
	return srv
}

// eachFront runs a test over HTTP and over TLS.
func eachFront(t *testing.T, run func(t *testing.T, f front)) {
	for _, tls := range []bool{false, true} {
		name := "http"
		if tls {
			name = "tls"
		}
		t.Run(name, func(t *testing.T) {
			srv := serve(t, tls)
			run(t, front{name: name, endpoint: srv.Endpoint(), srv: srv, insecure: tls})
		})
	}
}

// env returns an environment with the keys for all clients. It inherits only PATH, since the user's other variables
// could send a client to another server.
func (f front) env(t *testing.T) []string {
	return []string{
		"HOME=" + t.TempDir(), "TMPDIR=" + os.TempDir(), "LANG=C.UTF-8",
		"PATH=" + filepath.Join(clients, "bin") + ":" + os.Getenv("PATH"),
		"AWS_ACCESS_KEY_ID=" + f.srv.AccessKey, "AWS_SECRET_ACCESS_KEY=" + f.srv.SecretKey,
		"AWS_DEFAULT_REGION=us-east-1", "AWS_EC2_METADATA_DISABLED=true", "AWS_MAX_ATTEMPTS=1",
		"PYTHONWARNINGS=ignore",
	}
}

// command runs a client and returns its output. If the client fails, the test fails.
func (f front) command(t *testing.T, env []string, name string, args ...string) string {
	t.Helper()
	out, err := runClient(env, name, args...)
	require.NoError(t, err)
	return out
}

// runClient runs a client and returns its output. An error includes the client's messages.
func runClient(env []string, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 6*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(clients, "bin", name), args...)
	cmd.Env = env
	return harness.Output(cmd)
}

func last(s string) string {
	if len(s) > 4000 {
		return "..." + s[len(s)-4000:]
	}
	return s
}

// goSource returns a directory of Go's source code, which has many small files.
func goSource(t *testing.T, sub string) string {
	t.Helper()
	out, err := exec.Command("go", "env", "GOROOT").Output()
	require.NoError(t, err)
	return filepath.Join(strings.TrimSpace(string(out)), "src", sub)
}

// shortOrLong returns the first value, or the second in a long run.
func shortOrLong[T any](short, long T) T {
	if longtest.Short() {
		return short
	}
	return long
}

// sameTree compares two directories byte by byte.
func sameTree(t *testing.T, want, got string) {
	t.Helper()
	out, err := exec.Command("diff", "-r", "--brief", want, got).CombinedOutput()
	require.NoError(t, err, "trees differ:\n%s", last(string(out)))
}

// randomFile creates a file with n random bytes and returns its path.
func randomFile(t *testing.T, n int64) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), fmt.Sprintf("random-%d", n))
	f, err := os.Create(path)
	require.NoError(t, err)
	defer f.Close()
	buf := make([]byte, 1<<20)
	for n > 0 {
		_, _ = rand.Read(buf)
		m := min(n, int64(len(buf)))
		_, err := f.Write(buf[:m])
		require.NoError(t, err)
		n -= m
	}
	return path
}

func sameFile(t *testing.T, want, got string) {
	t.Helper()
	out, err := exec.Command("cmp", want, got).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// tail keeps the end of a server's log.
type tail = harness.Log
