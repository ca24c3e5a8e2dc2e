package main

import (
	"bytes"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/admin"
	"catena/master"
	"catena/objectd/store"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
)

// Regression: status showed a store as live, without advice, as soon as the damage that reads had found was repaired.
// An operator who then replaced another disk lost the data that was also damaged on this one.
func TestStatusNamesAStoreThatReturnedDamagedData(t *testing.T) {
	root := t.TempDir()
	srv, stop := startStores(t, quiet(), filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3"))
	defer stop()
	statusOnce(t, srv, func(st admin.Status) bool { return st.VotersReady == 3 && st.Chains > 0 && st.Below == 0 })
	st := srv.Masters.Status()
	srv.dirs.forgetDevices() // as if each directory were on its own disk
	m := diskSpace{space: srv.Node.Stats(t.Context())}
	setReads := func(i int, n uint64) { m.space[st.Stores[i].ID] = store.Stats{Free: 1, DamagedReads: n} }
	setReads(1, 24)
	told := srv.storesWith(&st, m)
	const found = " reads found damaged data on its disk, and more may be damaged: `catena scrub --wait` verifies all stores now; " +
		"replace the disk if damage recurs, or if dmesg or smartctl show errors; "
	const first = "before this one is replaced, do not remove, empty or replace any other disk unless the advice about it says so: the others may have the only intact copies; "
	replace := "to replace it, " + replaceCommand(told[1].ID) + ", or stop the server, mount an empty disk at " + told[1].Path + ", and start: it is filled from the others; keep the old disk for a while: they may have damage too"
	require.Equal(t, "24"+found+first+replace, told[1].Next)
	require.Empty(t, told[0].Next+told[2].Next)
	var b bytes.Buffer
	require.NoError(t, printStatus(&b, admin.Status{Leader: "x", VotersReady: 3, VotersWanted: 3, Stores: told}, false))
	require.Contains(t, b.String(), "3 of 3 voters ready; store "+told[1].ID[:8]+" returned damaged data: "+
		"do not remove another disk before it, unless the advice about that disk says so\n")
	require.Contains(t, b.String(), "  store "+told[1].ID[:8]+": live, had damage\n    24 reads found damaged data")

	// The advice about any other disk waits for this one, and names a single disk to begin with.
	setReads(2, 3)
	m.slow = map[chain.StoreID]time.Duration{st.Stores[0].ID: time.Hour}
	told = srv.storesWith(&st, m)
	wait := "yet: first follow the advice about store " + told[1].ID[:8]
	require.Contains(t, told[0].Next, "do not replace it "+wait)
	require.Equal(t, "24"+found+first+replace, told[1].Next)
	require.Equal(t, "3"+found+"do not replace this one "+wait, told[2].Next)
	st.BelowFactor = 4
	require.Equal(t, "24"+found+first+"do not replace this one yet: wait until all chains have all their copies, which 4 of them lack", srv.storesWith(&st, m)[1].Next)
	st.BelowFactor = 0
	st.Stores[0].Alive, st.Stores[0].Away = false, &master.Away{For: time.Hour}
	require.Contains(t, srv.storesWith(&st, m)[0].Next, "keep its directory unless its disk is lost for good: it may have the only intact copies")
}

// Regression: while one store had returned damaged data, and the log of another was damaged, status said both to leave
// the second disk as it is and to empty it. Its data cannot be used, so nothing is lost.
func TestAdviceAboutTwoDamagedStoresAgrees(t *testing.T) {
	next := func(c absence) string {
		a := admin.Store{Path: "/d3"}
		c.used, c.damagedElsewhere = true, true
		describeAbsence(&a, master.Away{Broken: true}, c)
		return a.Next
	}
	const keep = "keep its directory unless its disk is lost for good"
	unusable := next(absence{damaged: true})
	require.Contains(t, unusable, "move everything in /d3 to another disk, so that it is empty")
	require.NotContains(t, unusable, keep)
	require.Contains(t, next(absence{damaged: true, rebuilt: true}), keep, "a restart brings its data back")
	require.Contains(t, next(absence{}), keep)

	stores := []admin.Store{{ID: "0123456789", Path: "/d1", Alive: true, Space: &admin.Space{DamagedReads: 2}}, {ID: "abcdef0123", Path: "/d3", Next: unusable}}
	st := master.Status{BelowFactor: 4, Stores: []master.StoreStatus{{Alive: true}, {Away: &master.Away{Broken: true}}}}
	require.Contains(t, damagedReadsAdvice(planReplacements(stores, &st, nil), 0), "do not remove, empty or replace any other disk unless the advice about it says so")
}

// body is the body of an upload.
type body struct{ *bytes.Reader }

func (b body) Size() int64 { return b.Reader.Size() }

func (b body) Finish() (objects.Digests, error) { return objects.Digests{Size: b.Size()}, nil }

// Regression: objects whose data was lost returned errors, but neither status nor a metric showed that. So an operator
// thought that a recovery was complete.
func TestStatusCountsReadsOfMissingData(t *testing.T) {
	srv, _, _ := healthyStatus(t, 3)
	backend, mem := clustertest.NewBackend(clustertest.Config{Now: time.Now})
	srv.Backend = backend
	require.NoError(t, (&gateway{srv: srv}).addBackendMetrics())
	text := func() string {
		st, err := srv.API.Status(t.Context())
		require.NoError(t, err)
		var b bytes.Buffer
		require.NoError(t, printStatus(&b, st, false))
		return b.String()
	}
	require.NotContains(t, text(), "missing data")

	_, err := backend.CreateBucket(t.Context(), objects.Bucket{Name: "b", Owner: "me"})
	require.NoError(t, err)
	const size = 100_000
	_, err = backend.Put(t.Context(), objects.Put{Bucket: "b", Key: "k"}, body{bytes.NewReader(make([]byte, size))})
	require.NoError(t, err)
	for _, id := range mem.ChunkIDs() {
		mem.RemoveChunk(id)
	}
	o, err := backend.Get(t.Context(), "b", "k", "")
	require.NoError(t, err)
	defer o.Close()
	_, err = o.Range(t.Context(), 0, size)
	require.Error(t, err)
	require.Contains(t, text(), "missing data: since this server started, 1 read failed")
	require.Contains(t, text(), "bring back every store that is absent")
	all, err := srv.Metrics.(*prometheus.Registry).Gather()
	require.NoError(t, err)
	counted := 0.0
	for _, f := range all {
		if f.GetName() == "catena_s3_missing_data_reads_total" {
			counted = f.GetMetric()[0].GetCounter().GetValue()
		}
	}
	require.EqualValues(t, 1, counted)
}

// Regression: status advised to empty a directory that had the only intact copies of chunks, without a warning. Only its
// identity file was damaged.
func TestAdviceKeepsADamagedStoreWhileOthersHaveDamage(t *testing.T) {
	next := func(c absence) string {
		a := admin.Store{Path: "/d3"}
		c.damaged, c.damagedElsewhere = true, true
		describeAbsence(&a, master.Away{}, c)
		return a.Next
	}
	require.Contains(t, next(absence{}), "so delete none of its files")
	require.Contains(t, next(absence{noIdentity: true}), "start once with --rebuild-identity /d3; keep its directory")
}

func TestStatusDoesNotCallDeletedDataAnObjectWithoutACopy(t *testing.T) {
	st := admin.Status{Factor: 1, Uncounted: 1, DamagedObjects: []admin.DamagedObject{{Key: "k", Resolved: true}}}
	require.Contains(t, belowText(st), "replaced or deleted data")
	st.DamagedObjects = append(st.DamagedObjects, admin.DamagedObject{Key: "live"})
	require.Contains(t, belowText(st), "no working copy")
}
