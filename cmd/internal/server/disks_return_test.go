package server

import (
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/objectd/vfs"
)

// hangingServer is a server on four directories, of which the first can hang. Only the test checks that one.
type hangingServer struct {
	*storeWatch
	t   *testing.T
	dir string

	mu sync.Mutex
	// prefix selects the calls that hang, and waiting has a channel for the result of each.
	prefix  string
	waiting []chan error
}

func newHangingServer(t *testing.T) *hangingServer {
	longtest.Skip(t)
	t.Parallel()
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir()}
	h := &hangingServer{t: t, dir: dirs[0]}
	srv, stop := startOn(t, quiet(), datadir.Config{Dirs: dirs}, &vfs.Hook{FS: vfs.NewOS(), Before: h.before})
	t.Cleanup(stop)
	t.Cleanup(srv.startKeys())
	t.Cleanup(func() { h.respond(0, nil) })
	srv.watchers.ctx = t.Context()
	h.storeWatch = &storeWatch{srv: srv, id: srv.Identity.Plan().Use[0].Store}
	h.await(isWhole)
	return h
}

func (h *hangingServer) before(op vfs.Op) error {
	h.mu.Lock()
	if h.prefix == "" || !strings.HasPrefix(op.Name, h.prefix) || op.Kind&(vfs.OpClose|vfs.OpWriteBack|vfs.OpUncache) != 0 {
		h.mu.Unlock()
		return nil
	}
	result := make(chan error, 1)
	h.waiting = append(h.waiting, result)
	h.mu.Unlock()
	return <-result
}

func (h *hangingServer) hang(folder string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.prefix = filepath.Join(h.dir, folder)
}

// respond lets new calls pass, and ends the waiting ones but for keep.
func (h *hangingServer) respond(keep int, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, result := range h.waiting[keep:] {
		result <- err
	}
	h.prefix, h.waiting = "", h.waiting[:keep]
}

func (h *hangingServer) await(met func(adminapi.Status) bool) adminapi.Status {
	h.t.Helper()
	return statusOnce(h.t, h.srv, func(st adminapi.Status) bool { return !h.check(h.t.Context()) && met(st) })
}

// hung returns what the status says about the return of the directory.
func (h *hangingServer) hung(st adminapi.Status) *adminapi.Hung {
	return st.Stores[slices.IndexFunc(st.Stores, func(s adminapi.Store) bool { return s.Path == h.dir })].Hung
}

// giveUp lets the directory hang until the server could open it again.
func (h *hangingServer) giveUp() adminapi.Hung {
	h.t.Helper()
	h.hang("")
	return *h.hung(h.await(func(st adminapi.Status) bool { return h.hung(st) != nil && h.released && h.srv.Node.CanReopen(h.id) }))
}

func (h *hangingServer) requireDown() {
	h.t.Helper()
	require.Never(h.t, func() bool { h.check(h.t.Context()); return h.srv.Identity.IsLive(h.id) }, time.Second, 50*time.Millisecond)
}

func isWhole(st adminapi.Status) bool {
	return st.Chains > 0 && st.Below == 0 && st.VotersReady == 3 && len(st.Stores) == 4 &&
		!slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return !s.Serves() || s.Hung != nil })
}

func TestHungDiskReturnsAfterItsLastCallOnceADay(t *testing.T) {
	h := newHangingServer(t)
	require.Zero(t, h.giveUp())
	h.respond(1, nil)
	h.requireDown()
	h.respond(0, nil)
	h.await(isWhole)

	require.WithinDuration(t, time.Now().Add(24*time.Hour), h.giveUp().NotBefore, time.Hour)
	h.respond(0, nil)
	h.requireDown()
	h.nextReturn = h.nextReturn.Add(-24 * time.Hour)
	h.await(isWhole)
}

func TestHungDiskStaysOutAfterAnIOError(t *testing.T) {
	h := newHangingServer(t)
	h.giveUp()
	h.respond(1, nil)
	h.respond(0, vfs.ErrIO)
	st := h.await(func(st adminapi.Status) bool { return h.hung(st) != nil && h.hung(st).Refusal != "" })
	require.Contains(t, h.hung(st).Refusal, "input/output error")
	h.requireDown()
}

// A hang can end after the voter was given up, but before the store is.
func TestVoterReturnsAfterAHangThatItsStoreOutlasted(t *testing.T) {
	h := newHangingServer(t)
	h.hang(datadir.RaftFolder)
	go h.srv.Masters.SetFactor(t.Context(), 2) //nolint:errcheck // it only makes the voters write
	h.await(func(st adminapi.Status) bool { return h.hung(st) != nil })
	require.NotEmpty(t, h.srv.deadVoters())
	h.respond(0, nil)
	h.await(func(st adminapi.Status) bool { return isWhole(st) && len(h.srv.deadVoters()) == 0 })
	require.NoError(t, h.srv.Node.Failure(h.id))
}
