package tablet_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	. "catena/chain/tablet"
	"catena/chain/tablet/tablettest"
)

// tombstoneCounter counts the deleted rows that scans step over in a store that has not compacted them yet.
type tombstoneCounter struct {
	*tablettest.Rows
	// written has the keys of all version rows that have ever existed.
	written map[string]bool
	n       int
}

func (c *tombstoneCounter) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	err := c.Rows.Scan(from, to, func(key, value []byte) bool {
		more := fn(key, value)
		if !more {
			to = bytes.Clone(key)
		}
		return more
	})
	for key := range c.written {
		if _, live, _ := c.Get([]byte(key)); !live && key >= string(from) && key < string(to) {
			c.n++
		}
	}
	return err
}

// churnedWorld has a key "k" with ten versions. Above them are the tombstones of twenty delete markers.
type churnedWorld struct {
	*world
	written map[string]bool
}

func newChurnedWorld(t *testing.T) *churnedWorld {
	w := &churnedWorld{newVersionedWorld(t, BucketLock{}), map[string]bool{}}
	w.putVersions("k", 10)
	for range 20 {
		marker := w.addMarker()
		require.NoError(t, w.Rows.Scan([]byte{kindVersion}, []byte{kindVersion + 1}, func(key, _ []byte) bool {
			w.written[string(key)] = true
			return true
		}))
		w.mustOK(w.cmd("k", &DeleteObject{Version: marker}))
	}
	return w
}

func (w *churnedWorld) addMarker() string { return w.mustOK(w.cmd("k", &DeleteObject{})).VersionID }

// tombstonesOfDelete deletes a version, and returns the number of tombstones that the head has stepped over.
func (w *churnedWorld) tombstonesOfDelete(version string) int {
	rows, c := &tombstoneCounter{Rows: w.Rows, written: w.written}, w.cmd("k", &DeleteObject{Version: version})
	_, err := w.Machine.Gather(&c, rows)
	require.NoError(w.t, err)
	w.mustOK(c)
	return rows.n
}

func TestFirstPageOfAKeySkipsTombstonesOfNewerVersions(t *testing.T) {
	w := newChurnedWorld(t)
	rows := &tombstoneCounter{Rows: w.Rows, written: w.written}
	q := Query{Tablet: whole.ID, Generation: whole.Generation, Bucket: bucket, BucketGen: 1, Ask: AskVersions{Prefix: "k", Max: 100}}
	res, err := Run(&q, View{Tablet: whole}, rows)
	require.NoError(t, err)
	require.Len(t, res.Versions.Items, 10)
	require.Zero(t, rows.n)
}

// The first current row may belong to a later key. Its rev is then no bound for the versions of the first key.
func TestFirstPageHasTheMarkersOfADeletedKey(t *testing.T) {
	w := newVersionedWorld(t, BucketLock{})
	w.putVersions("k2", 1)
	w.putVersions("k", 1)
	w.mustOK(w.cmd("k", &DeleteObject{}))
	require.Len(t, w.versions(AskVersions{Prefix: "k", Max: 100}), 3)
}

// Only the delete that uncovers the version below the tombstones must step over them.
func TestDeleteStepsOverTombstonesOnlyToTheNextVersion(t *testing.T) {
	t.Run("markers", func(t *testing.T) {
		w := newChurnedWorld(t)
		older, newer := w.addMarker(), w.addMarker()
		require.Zero(t, w.tombstonesOfDelete(newer))
		require.Equal(t, 20, w.tombstonesOfDelete(older))
	})
	t.Run("objects", func(t *testing.T) {
		w := newChurnedWorld(t)
		ids := w.putVersions("k", 2)
		require.Zero(t, w.tombstonesOfDelete(ids[1]))
		require.Equal(t, 20, w.tombstonesOfDelete(ids[0]))
	})
}
