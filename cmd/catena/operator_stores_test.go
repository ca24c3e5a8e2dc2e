package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/identity"
	"catena/master"
	"catena/objectd/store"
)

func statusText(t *testing.T, st admin.Status) string {
	var b strings.Builder
	require.NoError(t, printStatus(&b, st, false))
	return b.String()
}

// storesWith returns the stores of a server without a network, given the state of its disks.
func (srv *server) storesWith(st *master.Status, m diskSpace) []admin.Store {
	return srv.storesFor(st, &clusterView{nodes: map[chain.NodeID]*nodeView{{}: srv.viewOf(m)}})
}

// truncateChunkSegment makes the only store of a server take a segment for chunks, and truncates it.
func truncateChunkSegment(t *testing.T, srv *server, dir string) {
	pattern := filepath.Join(dir, storeFolder, "seg", "*.seg")
	require.Eventually(t, func() bool {
		for _, c := range srv.Node.Map().Chains {
			if c.Kind == chain.KindData {
				return srv.Node.OpenChunk(t.Context(), c.Chain, c.Head(), c.Epoch, data.Header{ID: chain.ChunkID{Ordinal: 1}, Size: 1}) == nil
			}
		}
		return false
	}, time.Minute, 10*time.Millisecond)
	files, err := filepath.Glob(pattern)
	require.NoError(t, err)
	require.NoError(t, os.Truncate(files[len(files)-1], 8192))
}

// Regression: after a segment was truncated, status blamed an I/O error and advised to repair the disk.
func TestATruncatedSegmentIsNoIOError(t *testing.T) {
	dir := t.TempDir()
	srv, stop := startStores(t, quiet(), dir)
	defer stop()
	statusOnce(t, srv, func(st admin.Status) bool { return st.Chains > 0 && st.Below == 0 && srv.Node.Map() != nil })
	truncateChunkSegment(t, srv, dir)
	text := statusText(t, statusOnce(t, srv, func(st admin.Status) bool {
		return len(st.Trouble) > 0 && strings.Contains(statusText(t, st), "after it was placed there")
	}))
	require.NotContains(t, text, "I/O error")
	require.NotContains(t, text, "repair or remount")
	require.Contains(t, text, "one of its files was truncated")
}

// Regression: only the log said that the protection against disks that are not mounted was off.
func TestStatusWarnsOfAnUnwritableStateDirectory(t *testing.T) {
	for _, writable := range []bool{true, false} {
		state := filepath.Join(t.TempDir(), "state")
		if !writable {
			require.NoError(t, os.WriteFile(state, nil, 0o600))
		}
		srv, stop := startIdentity(t, quiet(), identity.Config{Dirs: []string{t.TempDir()}, StateDir: state})
		require.Equal(t, writable, srv.Identity.WriteHostRecords() == nil)
		st, err := srv.API.Status(t.Context())
		stop()
		require.NoError(t, err)
		require.Equal(t, !writable, strings.Contains(statusText(t, st), "the state directory cannot be written"))
	}
}

// Regression: status promised space, and deletes that work, although the chains of the deleted objects were down.
func TestAFullStorePromisesNoSpaceDuringAnOutage(t *testing.T) {
	srv, stop := startStores(t, quiet(), t.TempDir())
	defer stop()
	s := master.StoreStatus{Alive: true, Full: true, Replicas: 45}
	s.ID, s.State = srv.Identity.Plan().Use[0].Store, chain.StoreLive
	m := diskSpace{space: map[chain.StoreID]store.Stats{s.ID: {Total: 1200 << 20, Used: 1100 << 20, Kept: 100 << 20}}}
	advice := func(unwritable int) string {
		return srv.storesWith(&master.Status{Stores: []master.StoreStatus{s}, Unwritable: unwritable}, m)[0].Next
	}
	require.Contains(t, advice(0), "deletes still work")
	require.Contains(t, advice(18), "still fit); deletes fail or free no space in chains that accept no writes")
	require.NotContains(t, advice(18), "within seconds")
}

// Regression: the free segments of the other stores on a disk were reported as other files.
func TestFreeSegmentsOfOtherStoresAreNoOtherFiles(t *testing.T) {
	srv, stop := startStores(t, quiet(), t.TempDir(), t.TempDir(), t.TempDir())
	defer stop()
	var st master.Status
	m := diskSpace{space: map[chain.StoreID]store.Stats{}}
	for _, u := range srv.Identity.Plan().Use {
		s := master.StoreStatus{Alive: true, Full: true}
		s.ID, s.State = u.Store, chain.StoreLive
		st.Stores = append(st.Stores, s)
		m.space[s.ID] = store.Stats{Total: 1200 << 20, Used: 320 << 20, Kept: (48 + 64) << 20, FreeSegmentBytes: 64 << 20}
	}
	stores := srv.storesWith(&st, m)
	require.NotContains(t, stores[0].Next, "other files")
	require.Zero(t, fullnessOf(stores, stores[0].Space, 0, nil).others)
}
