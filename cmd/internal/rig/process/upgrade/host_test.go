//go:build upgrade

package upgrade

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"catena/cmd/internal/admin"
	"catena/cmd/internal/rig/process/harness"

	"github.com/stretchr/testify/require"
)

// patience bounds each wait. Only a broken server reaches it.
const patience = 5 * time.Minute

// shortGrace makes a server remove released chunks at once. Without it, they stay for longer than a test runs.
const shortGrace = "--release-grace=1s"

// A host runs one binary after the other on the same directories and ports.
type host struct {
	*harness.Server
	t    *testing.T
	bin  binary
	opts harness.Options
	// logPath is the file with the output of the last process.
	logPath string
}

func newHost(t *testing.T, dirs int, args ...string) *host {
	root := t.TempDir()
	h := &host{t: t, logPath: filepath.Join(t.TempDir(), "log")}
	h.opts = harness.Options{S3: freeAddr(t), Admin: freeAddr(t), ReadyWithin: patience, Args: append(args, "--tablets=2", "--data-chains=3")}
	for i := range dirs {
		h.opts.Dirs = append(h.opts.Dirs, filepath.Join(root, fmt.Sprint("d", i+1)))
	}
	t.Cleanup(func() {
		h.kill()
		if log := h.log(); t.Failed() {
			t.Logf("log of %s:\n%s", h.bin.name, log[max(0, len(log)-8000):])
		}
	})
	return h
}

func freeAddr(t *testing.T) string {
	addr, err := harness.FreeAddr()
	require.NoError(t, err)
	return addr
}

// kill ends the running process, if any, with SIGKILL.
func (h *host) kill() {
	if h.Server != nil && !h.hasEnded() {
		h.Kill()
	}
}

func (h *host) hasEnded() bool {
	select {
	case <-h.Done():
		return true
	default:
		return false
	}
}

// launch kills the running process, and starts a binary without waiting for it.
func (h *host) launch(b binary, args ...string) {
	h.t.Helper()
	h.kill()
	h.t.Logf("%s: start %s", time.Now().Format(time.TimeOnly), b.name)
	log, err := os.Create(h.logPath)
	require.NoError(h.t, err)
	defer log.Close()
	o := h.opts
	o.Binary, o.Log, o.Args = b.path, log, slices.Concat(o.Args, args)
	o.OmitStateDir, h.bin = b.level == 0, b
	h.Server, err = harness.Launch(o)
	require.NoError(h.t, err)
}

// start is like launch, but waits until the server is ready.
func (h *host) start(b binary, args ...string) {
	h.t.Helper()
	h.launch(b, args...)
	require.NoError(h.t, h.WaitReady(h.t.Context()), "%s: %s", b.name, h.NotReady)
}

func (h *host) log() string {
	b, _ := os.ReadFile(h.logPath) // missing before the first start
	return string(b)
}

// try runs a command of the running binary, and returns its standard output. An error has all output.
func (h *host) try(args ...string) (string, error) {
	cmd := exec.CommandContext(h.t.Context(), h.bin.path, args...)
	cmd.Env = append(os.Environ(), "CATENA_ADMIN="+h.Admin, "CATENA_ACCESS_KEY="+h.AccessKey, "CATENA_SECRET_KEY="+h.SecretKey)
	return output(cmd)
}

func output(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &stderr)
	}
	return string(out), err
}

// run is like try, but requires success.
func (h *host) run(args ...string) string {
	h.t.Helper()
	out, err := h.try(args...)
	require.NoError(h.t, err)
	return out
}

func (h *host) status() (st admin.Status) {
	h.t.Helper()
	require.NoError(h.t, json.Unmarshal([]byte(h.run("status", "--json")), &st))
	return st
}

// await polls a condition in the test's goroutine, so that the condition may fail the test.
func (h *host) await(what string, met func() bool) {
	h.t.Helper()
	for end := time.Now().Add(patience); !met(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(end) {
			h.t.Fatalf("%s: waited in vain for %s\n%s", h.bin.name, what, h.run("status"))
		}
	}
}

// awaitCopies waits until everything has three copies, or one on a single store, and all voters are ready.
func (h *host) awaitCopies() {
	h.t.Helper()
	h.await("all copies and voters", func() bool {
		st := h.status()
		return st.Factor == min(3, len(st.Stores)) && st.Chains > 0 && st.Below == 0 && st.VotersReady == st.VotersWanted
	})
}

// gcCount returns a counter of the garbage collector.
func (h *host) gcCount(name string) float64 {
	h.t.Helper()
	prefix := "catena_store_gc_"
	if h.bin.level == 0 {
		prefix = "catena_gc_"
	}
	n, err := h.Metric(h.t.Context(), prefix+name+"_total")
	require.NoError(h.t, err)
	return n
}

// awaitCollection waits until no release row is left, or until the garbage collector has failed. It needs shortGrace.
func (h *host) awaitCollection() {
	h.t.Helper()
	h.await("garbage collection", func() bool {
		if h.bin.level == 0 { // the status does not show release rows
			return h.gcCount("releases_done") > 0
		}
		r := h.status().Releasing
		return r != nil && r.From.IsZero() && !r.Partial || h.gcCount("failures") > 0
	})
}
