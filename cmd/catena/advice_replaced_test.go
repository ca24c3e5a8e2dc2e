package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/identity"
	"catena/master"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// Regression: if a replaced store was used again with --replaced-store and failed to open, status either hid it or
// recommended the same flag again. Its old disk may have the only intact copies. After a start without its directory, an
// alert went on, and status said nothing.
func TestStatusShowsAReplacedStoreThatFailsToOpen(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3"), filepath.Join(root, "old")}
	complete := func(st admin.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 }
	srv, stop := startStores(t, quiet(), dirs[:3]...)
	statusOnce(t, srv, complete)
	stop()
	require.NoError(t, os.Rename(dirs[2], dirs[3]))
	require.NoError(t, os.Mkdir(dirs[2], 0o700))
	srv, stop = startStores(t, quiet(), dirs[:3]...)
	statusOnce(t, srv, complete)
	stop()

	overrides := identity.Overrides{ReplacedStores: dirs[3:]}
	for _, c := range []struct {
		err          error
		reason, next string
	}{
		{syscall.EACCES, "permission denied", "give " + dirs[3] + " and all files in it to the server's user with chown -R, and restart"},
		{&store.Error{Kind: store.ErrDamaged, Op: "replay"}, "damaged", "its data is damaged; the server repairs it once all its chains go on without it; if they cannot, see `catena store rebuild --help`"},
	} {
		fs := vfs.NewFault(vfs.NewOS())
		fs.Fail(vfs.OpLock, func(op vfs.Op) bool { return strings.HasPrefix(op.Name, filepath.Join(dirs[3], storeFolder)) }, 0, true, c.err)
		srv, stop = startOn(t, quiet(), identity.Config{Dirs: dirs, Overrides: overrides}, fs)
		st := statusOnce(t, srv, func(st admin.Status) bool { return complete(st) && st.Stores[2].Next != "" })
		old := st.Stores[2]
		require.Equal(t, "failed", old.State)
		require.Equal(t, dirs[3], old.Path)
		require.Contains(t, old.Reason, c.reason)
		require.Contains(t, old.Next, c.next)
		st.Trouble = []admin.Chain{{ID: 1, Down: true}}
		var b bytes.Buffer
		require.NoError(t, printStatus(&b, st, false))
		require.Regexp(t, "  "+old.ID[:8]+" +failed .*"+dirs[3], b.String())
		require.NotContains(t, b.String(), "replaced")
		stop()
		overrides = identity.Overrides{} // later starts need no flag
	}
	srv, stop = startStores(t, quiet(), dirs[:3]...)
	defer stop()
	st := statusOnce(t, srv, func(st admin.Status) bool { return complete(st) && st.Stores[2].Next != "" })
	require.Equal(t, "absent", st.Stores[2].State, "alerts count it as missing")
	require.Contains(t, st.Stores[2].Next, "to bring it back, start with "+dirs[3]+" as it was")
}

// Regression: two stores with damaged indexes only needed a restart, but status also advised using a replaced store again.
func TestReplacedStoresAreTheLastResort(t *testing.T) {
	id := func(n byte) string { return chain.StoreID{n}.String() }
	st := admin.Status{Trouble: []admin.Chain{{ID: 1, Down: true}}, Stores: []admin.Store{{ID: id(1), State: "replaced"}, {ID: id(2), State: "live", Alive: true}, {ID: id(3), State: "failed"}}}
	text := func() string {
		var b bytes.Buffer
		require.NoError(t, printStatus(&b, st, false))
		return b.String()
	}
	require.NotContains(t, text(), "--replaced-store")
	require.Contains(t, text(), "1 replaced earlier, not shown")
	st.Stores[2].State = "live"
	require.Contains(t, text(), "--replaced-store")
}

// As above, but the replaced store may have the only copies that are left.
func TestARestartComesBeforeReplacedStores(t *testing.T) {
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	fs := vfs.NewFault(vfs.NewOS())
	srv, stop := startOn(t, quiet(), identity.Config{Dirs: dirs}, fs)
	defer stop()
	statusOnce(t, srv, func(st admin.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	st := srv.Masters.Status()
	replaced := master.StoreStatus{OnlyCopy: 3}
	replaced.ID, replaced.State = chain.StoreID{1}, chain.StoreReplaced
	st.Stores = append(st.Stores, replaced)
	st.Stores[2].Alive, st.Stores[2].Away = false, &master.Away{Broken: true}
	require.Contains(t, srv.storesWith(&st, diskSpace{})[3].Next, "--replaced-store")

	inStore := func(op vfs.Op) bool { return strings.HasPrefix(op.Name, filepath.Join(dirs[2], storeFolder)) }
	fs.Fail(vfs.OpWrite, inStore, 0, true, pebble.ErrCorruption)
	require.NoError(t, srv.Masters.SetFactor(t.Context(), 2)) // the stores write the new configurations
	statusOnce(t, srv, func(st admin.Status) bool { return st.Stores[2].State == "failed" })
	told := srv.storesWith(&st, diskSpace{})
	require.Contains(t, told[2].Next, "the server rebuilds it")
	require.Empty(t, told[3].Next)
}

// Regression: while two replaced disks were being filled, status called their chains down, and advised using a replaced
// store again. That put a failed disk back into service.
func TestChainsThatAreBeingFilledNeedNoReplacedStore(t *testing.T) {
	st := admin.Status{Chains: 45, Unwritable: 29, Trouble: []admin.Chain{{ID: 1, Unwritable: true}}, Stores: []admin.Store{
		{ID: chain.StoreID{1}.String(), State: "replaced"}, {ID: chain.StoreID{2}.String(), State: "live", Alive: true},
	}}
	var b bytes.Buffer
	require.NoError(t, printStatus(&b, st, false))
	require.NotContains(t, b.String(), "chains are down")
	require.NotContains(t, b.String(), "--replaced-store")
}

// Regression: when the last absent store had been replaced, status no longer warned of the store from which the new ones
// were filled.
func TestStatusNamesTheOnlyCopyWhileOthersAreFilled(t *testing.T) {
	srv, st, m := healthyStatus(t, 3)
	require.Empty(t, srv.storesWith(&st, m)[1].Next)
	st.Stores[1].OnlyCopy = 30
	require.Equal(t, "it has the only working copy of 30 chains: do not touch its disk or its directory until other stores have them too (copies that were on a failing store, or are damaged, do not count)",
		srv.storesWith(&st, m)[1].Next)
	st.Factor = 1
	require.Empty(t, srv.storesWith(&st, m)[1].Next, "no other store will have them")
}

// Regression: of chains that were down, status said for two stores that each has the only working copy.
func TestNoStoreHasAWorkingCopyOfAChainThatIsDown(t *testing.T) {
	srv, st, m := healthyStatus(t, 3)
	st.Stores[0].OnlyCopy, st.Stores[0].DownCopies = 2, 2
	st.Stores[1].OnlyCopy, st.Stores[1].DownCopies = 5, 2
	const down = "2 chains are down, and it may have the newest copy that is left of them: do not touch its disk or its directory until they work again; " +
		"the list of chains says what they need"
	told := srv.storesWith(&st, m)
	require.Equal(t, down, told[0].Next)
	require.Equal(t, "it has the only working copy of 3 chains: do not touch its disk or its directory until other stores have them too (copies that were on a failing store, or are damaged, do not count); "+down, told[1].Next)
}
