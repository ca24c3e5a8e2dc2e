package tablet_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	. "catena/chain/tablet"
)

// completeWithSpare completes an upload of n parts with 1 MiB each, and leaves out one more. Part i has the blob upload+i.
func (w *world) completeWithSpare(key string, upload, n int) {
	w.upload(key, upload)
	var named []int
	for i := 1; i <= n+1; i++ {
		w.mustOK(w.cmd(key, part(upload, i, upload+i, 1)))
		named = append(named, i, upload+i)
	}
	w.mustOK(w.cmd(key, complete(upload, int64(n)<<20, named[:2*n]...)))
}

func (w *world) value(row []byte) []byte {
	value, ok, err := w.Rows.Get(row)
	require.NoError(w.t, err)
	require.True(w.t, ok)
	return bytes.Clone(value)
}

func (w *world) try(key string, a Ask) (Result, error) {
	return w.Query(Query{Tablet: w.Tablet.ID, Generation: w.Tablet.Generation, Bucket: bucket, BucketGen: 1, Key: key, Ask: a})
}

func TestManifestsWithoutGroupsServeLikeOthers(t *testing.T) {
	for _, n := range []int{1, MaxRowParts, MaxRowParts + 1, 64, 65, 200} {
		w := newWorld(t)
		w.completeWithSpare("k", 1000, n)
		asks := []Ask{AskObject{Bytes: true}, AskPartList{Upload: id(1000)}}
		for _, off := range []int64{0, 1 << 20, int64(n)<<20 - 1, int64(n) << 20} {
			asks = append(asks, AskParts{Upload: id(1000), Offset: off})
		}
		var want []Result
		for _, a := range asks {
			want = append(want, w.ask("k", a))
		}
		row := w.rowOf(kindManifest, "k")
		w.Rows.Put(row, WithoutGroups(w.value(row)), false)
		for i, a := range asks {
			require.Equal(t, want[i], w.ask("k", a), "%d parts: %+v", n, a)
		}
		require.Empty(t, w.defects())
		require.Equal(t, []chain.ChunkID{{Blob: id(1000 + n + 1)}}, w.drain(), "only the spare part is removed")
		require.Empty(t, w.defects())
	}
}

// worldToSpoil has each kind of row that names chunks, and a release row of each kind.
func worldToSpoil(t *testing.T) (w *world, asks []Query) {
	w = newWorld(t)
	w.mustOK(w.cmd("small", chunked(1, 2)))
	w.mustOK(w.cmd("large", chunked(2, 20)))
	w.mustOK(w.cmd("large", chunked(3, 20)))
	w.upload("open", 4)
	w.mustOK(w.cmd("open", part(4, 1, 5, 20)))
	w.completeWithSpare("few", 100, 2)
	w.completeWithSpare("many", 200, MaxRowParts+1)
	ask := func(key string, a Ask) { asks = append(asks, Query{Key: key, Ask: a}) }
	ask("", AskList{Max: 10})
	ask("", AskVersions{Max: 10})
	ask("", AskUploads{Max: 10})
	ask("open", AskUpload{Upload: id(4), Max: 10})
	ask("many", AskPartList{Upload: id(200)})
	ask("many", AskParts{Upload: id(200)})
	ask("many", AskParts{Upload: id(200), Offset: MaxRowParts << 20})
	for key, blob := range map[string]int{"small": 1, "large": 3, "open": 5, "few": 101, "many": 201} {
		ask(key, AskObject{Bytes: true})
		ask(key, AskUnreferenced{Chunks: []chain.ChunkID{{Blob: id(blob)}, {Blob: id(999)}}})
	}
	for _, item := range w.ask("", AskReleases{Before: w.Applied.Time, Max: 10}).Releases.Items {
		ask(item.Key, AskRelease{Release: item.Row})
	}
	ask("", AskReleases{Before: w.Applied.Time, Max: 10})
	return w, asks
}

var spoilers = map[string]func([]byte) []byte{
	"empty":           func([]byte) []byte { return nil },
	"other version":   func(b []byte) []byte { b[0]++; return b },
	"unknown flag":    func(b []byte) []byte { b[2] |= 0x40; return b },
	"cut in a field":  func(b []byte) []byte { return b[:len(b)-1] },
	"garbage at last": func(b []byte) []byte { return append(b, 0xFF) },
}

// eachSpoiltRow calls fn with each row spoilt in each way, one at a time.
func eachSpoiltRow(w *world, fn func(name string, row []byte)) {
	require.NoError(w.t, w.Rows.Clone().Scan(nil, []byte{kindOp}, func(row, value []byte) bool {
		for how, spoil := range spoilers {
			w.Rows.Put(row, spoil(bytes.Clone(value)), false)
			fn(fmt.Sprintf("%s %q, %s", RowKindName(row), row[17:], how), row)
		}
		w.Rows.Put(row, value, false)
		return true
	}))
}

func TestAMalformedRowChangesNoResultAndIsNamed(t *testing.T) {
	w, asks := worldToSpoil(t)
	var want []Result
	for _, q := range asks {
		want = append(want, w.ask(q.Key, q.Ask))
	}
	eachSpoiltRow(w, func(name string, row []byte) {
		failed := 0
		for i, q := range asks {
			got, err := w.try(q.Key, q.Ask)
			if malformed, ok := errors.AsType[*RowError](err); ok {
				failed++
				// A list of parts that does not fit is reported for its version.
				if !bytes.Equal(row, malformed.Row) {
					require.Equal(t, []byte{kindManifest, kindCurrent}, []byte{row[0], malformed.Row[0]}, name)
				}
				continue
			}
			require.NoError(t, err, "%s: %+v", name, q.Ask)
			require.Equal(t, want[i], got, "%s: %+v", name, q.Ask)
		}
		require.Positive(t, failed, name)
		require.Contains(t, w.defects(), MalformedRow, name)
	})
}

func TestSalvageKeepsWhatAMalformedRowMayNeed(t *testing.T) {
	w, _ := worldToSpoil(t)
	w.drain()
	eachSpoiltRow(w, func(name string, _ []byte) {
		s := Salvage{Rows: w.Rows, Tablet: w.Tablet, IsCertain: allCertain}
		require.NoError(t, s.Plan(func(c Correction) error {
			require.Empty(t, c.Deletes, name)
			return nil
		}))
	})
}

// A manifest can decode and still lack parts, for example if a field has changed its meaning.
func TestAManifestThatLacksPartsReleasesNone(t *testing.T) {
	for name, m := range map[string]*Manifest{
		"absent":       nil,
		"only extents": {Extents: extents(1, 1, 1)},
		"too short":    {Parts: []PartSize{{Number: 1, Size: 1 << 20}}},
		"other sizes":  {Parts: []PartSize{{Number: 1}, {Number: 3}}},
	} {
		w := newWorld(t)
		w.completeWithSpare("k", 100, 2)
		if row := w.rowOf(kindManifest, "k"); m == nil {
			w.Rows.Delete(row)
		} else {
			w.Rows.Put(row, EncodeManifest(m), false)
		}
		for _, a := range []Ask{AskRelease{Release: w.rowOf(kindRelease, "k")}, AskPartList{Upload: id(100)}, AskParts{Upload: id(100)}} {
			_, err := w.try("k", a)
			malformed, ok := errors.AsType[*RowError](err)
			require.True(t, ok, "%s: %T: %v", name, a, err)
			page, err := Audit(w.Rows, &w.Tablet, malformed.Row, 1)
			require.NoError(t, err)
			require.True(t, slices.ContainsFunc(page.Defects, func(d Defect) bool { return bytes.Equal(d.Row, malformed.Row) }), name)
		}
		require.NoError(t, (&Salvage{Rows: w.Rows, Tablet: w.Tablet, IsCertain: allCertain}).Plan(func(c Correction) error {
			require.Equal(t, m == nil, slices.ContainsFunc(c.Deletes, func(row []byte) bool { return row[0] == kindPart }), name)
			return nil
		}))
	}
}

// A row that is cut between two fields, or has a wrong size, is still a valid record.
func TestARowThatLocatesTooFewBytesIsMalformed(t *testing.T) {
	for key, kind := range map[string]byte{"small": kindCurrent, "large": kindManifest, "open": kindManifest, "few": kindPart, "many": kindManifest} {
		w, asks := worldToSpoil(t)
		w.drain()
		asks = slices.DeleteFunc(asks, func(q Query) bool { _, ok := q.Ask.(AskRelease); return ok || q.Key != key })
		want := map[int]Result{}
		for i, q := range asks {
			want[i] = w.ask(key, q.Ask)
		}
		row := w.rowOf(kind, key)
		intact := w.value(row)
		for n := range len(intact) {
			w.Rows.Put(row, intact[:n], false)
			if !slices.Contains(w.defects(), MalformedRow) {
				require.Equal(t, []any{"few", len(intact) - 2}, []any{key, n}, "only the number of a part is redundant")
				continue
			}
			for i, q := range asks {
				got, err := w.try(key, q.Ask)
				if _, readsExtents := q.Ask.(AskObject); err == nil && (!readsExtents || kind != kindManifest) { // a reader notices that they end
					require.Equal(t, want[i], got, "%s cut to %d bytes: %+v", key, n, q.Ask)
				}
			}
			require.NoError(t, (&Salvage{Rows: w.Rows, Tablet: w.Tablet, IsCertain: allCertain}).Plan(func(c Correction) error {
				require.Empty(t, c.Deletes, "%s cut to %d bytes", key, n)
				return nil
			}))
		}
	}
}
