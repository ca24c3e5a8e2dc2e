package server

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// The only store is never salvaged, and a failed write ends any store.
func TestTheOnlyStoreIsReopenedOnlyForDamagedRows(t *testing.T) {
	longtest.Skip(t)
	for _, cause := range []error{pebble.ErrCorruption, store.ErrDamaged, vfs.ErrIO} {
		dir, fs := t.TempDir(), vfs.NewFault(vfs.NewOS())
		srv, stop := startOn(t, quiet(), datadir.Config{Dirs: []string{dir}}, fs)
		w := &storeWatch{srv: srv, id: srv.Identity.Plan().Use[0].Store}
		canWrite := func(adminapi.Status) bool {
			for _, c := range srv.Node.Map().Chains {
				if c.Kind == chain.KindData {
					return srv.Node.OpenChunk(t.Context(), c.Chain, c.Head(), c.Epoch, data.Header{ID: chain.ChunkID{Ordinal: 1}, Size: 1}) == nil
				}
			}
			return false
		}
		statusOnce(t, srv, func(st adminapi.Status) bool { return st.Chains > 0 && st.Below == 0 && srv.Node.Map() != nil })
		fs.Fail(vfs.OpWrite, func(op vfs.Op) bool {
			return strings.HasPrefix(op.Name, filepath.Join(dir, datadir.StoreFolder, "seg"))
		}, 0, false, cause)
		statusOnce(t, srv, func(st adminapi.Status) bool {
			return !canWrite(st) && srv.Node.Map().Stores[0].State == chain.StoreFailed
		})
		if store.IsRebuilt(cause) {
			requireRetryAfterFullDisk(t, w, fs, dir)
			statusOnce(t, srv, func(st adminapi.Status) bool { return !w.check(t.Context()) && st.Stores[0].Alive && canWrite(st) })
		}
		require.False(t, srv.Node.CanReopen(w.id), cause)
		stop()
	}
}

// requireRetryAfterFullDisk lets one repair run out of space, and checks that the store remains repairable.
func requireRetryAfterFullDisk(t *testing.T, w *storeWatch, fs *vfs.Fault, dir string) {
	statusOnce(t, w.srv, func(adminapi.Status) bool { return w.canHeal() })
	fs.Fail(vfs.OpSyncs, func(op vfs.Op) bool {
		return strings.HasPrefix(op.Name, filepath.Join(dir, datadir.StoreFolder, "seg"))
	}, 0, true, vfs.ErrNoSpace)
	require.ErrorIs(t, w.heal(t.Context(), dir), vfs.ErrNoSpace)
	require.True(t, store.IsRebuilt(w.srv.Node.Failure(w.id)))
	fs.Fail(0, nil, 0, false, nil)
	w.backoff.pause = 0
}

func TestRepairsOfAStoreBackOff(t *testing.T) {
	var b healBackoff
	var due []int64
	for second := range int64(100_000) {
		if now := time.Unix(second, 0); b.isDue(now) {
			b.record(now)
			due = append(due, second)
		}
	}
	require.Len(t, due, maxHeals)
	require.Equal(t, []int64{0, 1, 3, 7}, due[:4])
}
