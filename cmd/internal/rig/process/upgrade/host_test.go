//go:build upgrade

package upgrade

import (
	"encoding/json"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"
)

// patience bounds each wait. Only a broken server reaches it.
const patience = 5 * time.Minute

// shortGrace makes a server remove released chunks at once. Without it, they stay for longer than a test runs.
//
// A release may restore a shard while it removes the others, and so leave an orphan. A test that ends with an audit
// therefore gives this flag to a release only while no coded chunk awaits its removal.
const shortGrace = "--release-grace=1s"

// A host runs one binary after the other on the same directories and ports.
type host struct {
	*harness.Server
	t    *testing.T
	bin  binary
	opts harness.Options
	// log has the output of the last process.
	log harness.Log
}

func newHost(t *testing.T, dirs int, args ...string) *host {
	h := &host{t: t, log: harness.Log{Limit: math.MaxInt}}
	h.opts = harness.Options{Dirs: harness.Dirs(t.TempDir(), dirs), Log: &h.log, ReadyWithin: patience, Args: append(args, "--tablets=2", "--data-chains=3")}
	require.NoError(t, h.opts.SetDefaults())
	t.Cleanup(func() {
		h.kill()
		if log := h.log.String(); t.Failed() {
			t.Logf("log of %s:\n%s", h.bin.name, log[max(0, len(log)-8000):])
		}
	})
	return h
}

// kill ends the running process, if any, with SIGKILL.
func (h *host) kill() {
	if h.Server != nil {
		h.Kill()
	}
}

// launch kills the running process, and starts a binary without waiting for it.
func (h *host) launch(b binary, args ...string) {
	h.t.Helper()
	h.kill()
	h.t.Logf("%s: start %s", time.Now().Format(time.TimeOnly), b.name)
	h.log.Reset()
	o := h.opts
	o.Binary, o.Args = b.path, slices.Concat(o.Args, args)
	o.OmitStateDir, h.bin = b.level == 0, b
	var err error
	h.Server, err = harness.Launch(o)
	require.NoError(h.t, err)
}

// start is like launch, but waits until the server is ready.
func (h *host) start(b binary, args ...string) {
	h.t.Helper()
	h.launch(b, args...)
	require.NoError(h.t, h.WaitReady(h.t.Context()), "%s: %s", b.name, h.NotReady)
}

// try runs a command of the running binary, and returns its standard output. An error has all output.
func (h *host) try(args ...string) (string, error) {
	return harness.Output(h.Operator(h.t.Context(), args...))
}

// run is like try, but requires success.
func (h *host) run(args ...string) string {
	h.t.Helper()
	out, err := h.try(args...)
	require.NoError(h.t, err)
	return out
}

func (h *host) status() (st adminapi.Status) {
	h.t.Helper()
	require.NoError(h.t, json.Unmarshal([]byte(h.run("status", "--json")), &st))
	return st
}

// await polls a condition in the test's goroutine, so that the condition may fail the test.
func (h *host) await(what string, met func() bool) {
	h.t.Helper()
	for end := time.Now().Add(patience); !met(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(end) {
			h.t.Fatalf("%s: waited in vain for %s\n%s", h.bin.name, what, h.run("status", "--chains"))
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
