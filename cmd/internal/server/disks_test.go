package server

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
)

func (d *dataDirs) setDevice(id chain.StoreID, on device) {
	d.byStore.Store(id, dataDir{device: on, fs: d.get(id).fs})
}

func (d *dataDirs) forgetDevices() {
	for id := range d.byStore.Range {
		d.setDevice(id.(chain.StoreID), device{})
	}
}

func TestSettingsDescribeTheStores(t *testing.T) {
	srv, _ := newServer(t, 3, os.Stderr)
	rec, use := srv.Identity.Record(), srv.Identity.Plan().Use
	srv.Config.Zone, srv.Config.Rack, srv.Config.Host, srv.Config.Classes = "z", "r", "h", []string{use[1].Path + "=hdd"}
	rec.Stores[1].Class, rec.Stores[2].Class = chain.ClassSSD, chain.ClassSSD
	for i, want := range []string{chain.ClassSSD, "", chain.ClassSSD} {
		srv.dirs.setDevice(use[i].Store, device{isSSD: i < 2})
		n, _ := srv.describeStore(&rec, use[i])
		require.Equal(t, [4]string{"z", "r", "h", use[i].Path}, n.Domain)
		require.Equal(t, want, n.Class, "store %d", i)
	}
}

// startWithoutOnlyCopies returns a server of factor 1 whose third directory is missing, and the store of that directory.
func startWithoutOnlyCopies(t *testing.T) (*server, datadir.Store) {
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	srv, stop := startStores(t, quiet(), dirs...)
	statusOnce(t, srv, func(st adminapi.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	require.NoError(t, srv.Operator.SetFactor(t.Context(), 1))
	statusOnce(t, srv, func(st adminapi.Status) bool { return st.Above == 0 && st.Below == 0 && st.Stores[2].OnlyCopy > 0 })
	stop()
	require.NoError(t, os.Rename(dirs[2], dirs[2]+".away"))
	srv, stop = startStores(t, quiet(), dirs...)
	t.Cleanup(stop)
	statusOnce(t, srv, func(st adminapi.Status) bool { return st.Leader != "" && st.Stores[2].OnlyCopy > 0 })
	return srv, srv.Identity.Record().Stores[2]
}

// The directory may have been moved by mistake, and an operator must decide to go on without it.
func TestOnlyCopyIsNotReplacedAutomatically(t *testing.T) {
	srv, lost := startWithoutOnlyCopies(t)
	require.NoError(t, os.Mkdir(lost.Path, 0o700))
	require.ErrorContains(t, (&storeWatch{srv: srv, id: lost.ID}).replace(t.Context(), lost), "cannot be read without the old disk")
	require.NoFileExists(t, filepath.Join(lost.Path, datadir.FileName))
}

// Regression: `store replace` accepted a store with the only copies, and said that the others would fill the new one.
func TestReplaceRefusesAStoreWithTheOnlyCopies(t *testing.T) {
	srv, lost := startWithoutOnlyCopies(t)
	_, err := srv.storeToReplace(t.Context(), t.TempDir(), lost.ID)
	require.ErrorContains(t, err, "cannot be read without the old disk")
	require.ErrorContains(t, err, "`catena store add "+lost.Path+"`")
	id, err := srv.storeToReplace(t.Context(), lost.Path, chain.StoreID{})
	require.NoError(t, err, "`store add` at its path is the way to go on without it")
	require.Equal(t, lost.ID, id)
}

func TestARetryClearsTheErrorOfADeletion(t *testing.T) {
	var dirs dataDirs
	id := chain.StoreID{1}
	dirs.deletions.set(id, errors.New("read-only file system"))
	require.Equal(t, "read-only file system", dirs.deletions.get(id))
	dirs.deletions.set(id, nil)
	require.Empty(t, dirs.deletions.get(id))
}
