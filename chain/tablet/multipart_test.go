package tablet_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	. "catena/chain/tablet"
)

func TestCompleteMakesOneRowAndReleasesTheRest(t *testing.T) {
	w := newWorld(t)
	w.mustOK(w.cmd("k", inline(9, "old")))
	w.upload("k", 1)
	w.mustOK(w.cmd("k", part(1, 1, 11, 6)))
	w.mustOK(w.cmd("k", part(1, 2, 12, 20))) // its extents are in a manifest row
	w.mustOK(w.cmd("k", part(1, 3, 13, 2)))
	w.mustOK(w.cmd("k", part(1, 7, 17, 0))) // inline
	a := w.mustOK(w.cmd("k", complete(1, 26<<20+5, 1, 11, 2, 12, 7, 17)))
	require.True(t, a.Existed)
	require.Zero(t, w.rows(kindUpload))
	require.Equal(t, 1, w.rows(kindRelease), "part 3 was not listed")

	r := w.ask("k", AskObject{Bytes: true})
	require.EqualValues(t, 3, r.Object.Object.Parts)
	require.Equal(t, []PartSize{{Number: 1, Size: 6 << 20}, {Number: 2, Size: 20 << 20}, {Number: 7, Size: 5}}, slices.Collect(r.Object.Parts.All()))
	require.Len(t, r.Object.Resolved, 3)
	require.Len(t, r.Object.Resolved[1].Extents, 20)
	require.Equal(t, "bytes", string(r.Object.Resolved[2].Bytes))

	require.ElementsMatch(t, []chain.ChunkID{{Blob: id(13)}, {Blob: id(13), Ordinal: 1}}, w.drain())
	require.Equal(t, 3, w.rows(kindPart))
	require.Len(t, w.ask("k", AskObject{Bytes: true}).Object.Resolved, 3, "listed parts are kept")

	w.mustOK(w.cmd("k", &DeleteObject{}))
	require.Len(t, w.drain(), 26)
	require.Zero(t, w.rows(kindPart)+w.rows(kindManifest)+w.rows(kindBody)+w.rows(kindRelease)+w.rows(kindCurrent))
}

func TestCompleteIsRefusedWhen(t *testing.T) {
	w := newWorld(t)
	w.upload("k", 1)
	w.mustOK(w.cmd("k", part(1, 1, 11, 6)))
	require.Equal(t, NoSuchUpload, w.do(w.cmd("k", complete(2, 6<<20, 1, 11))).Status)
	a := w.do(w.cmd("k", complete(1, 6<<20, 1, 12)))
	require.Equal(t, PartChanged, a.Status)
	require.EqualValues(t, 1, a.Part)
	a = w.do(w.cmd("k", complete(1, 6<<20, 1, 11, 2, 12)))
	require.Equal(t, PartChanged, a.Status)
	require.EqualValues(t, 2, a.Part)
	require.Equal(t, SizeDiffers, w.do(w.cmd("k", complete(1, 7, 1, 11))).Status)
	c := complete(1, 6<<20, 1, 11)
	c.If.IfMatch = "*"
	require.Equal(t, NotFound, w.do(w.cmd("k", c)).Status)
	require.Equal(t, 1, w.rows(kindUpload), "a refused Complete has no effect")
	w.mustOK(w.cmd("k", complete(1, 6<<20, 1, 11)))
	require.Equal(t, NoSuchUpload, w.do(w.cmd("k", part(1, 2, 12, 1))).Status, "a part after the completion")
}

// Regression: one presigned URL could create uploads of its key until the disks were full.
func TestAKeyHasALimitedNumberOfUploads(t *testing.T) {
	for header, want := range map[int]int{0: MaxUploads, 8 << 10: 127} {
		w := newWorld(t)
		create := func(key string, n int) Status {
			meta := Meta{Headers: []Pair{{Name: "Cache-Control", Value: strings.Repeat("x", header)}}}
			return w.do(w.cmd(key, &CreateUpload{ID: id(n), Upload: Upload{Meta: meta}})).Status
		}
		for n := 1; n <= want; n++ {
			require.Equal(t, StatusOK, create("k", n), n)
		}
		require.Equal(t, TooManyUploads, create("k", want+1))
		require.Equal(t, want, w.rows(kindUpload))
		require.Equal(t, StatusOK, create("k\x00", want+1), "another key")
		w.mustOK(w.cmd("k", &Abort{Upload: id(1)}))
		require.Equal(t, StatusOK, create("k", want+1))
	}
}

func TestCompleteSeesPendingParts(t *testing.T) {
	w := newWorld(t)
	w.upload("k", 1)
	w.mustOK(w.cmd("k", part(1, 1, 11, 6)))
	_, over := w.propose(w.cmd("k", part(1, 1, 21, 7)))
	require.NotNil(t, over.Entry)
	a, v := w.propose(w.cmd("k", complete(1, 6<<20, 1, 11)))
	require.Equal(t, PartChanged, a.Status)
	require.Equal(t, over.Entry.Seq, v.DependsOn)
	a, v = w.propose(w.cmd("k", complete(1, 7<<20, 1, 21)))
	require.Equal(t, StatusOK, a.Status)
	require.NotNil(t, v.Entry)
}

func TestRepeatedCompleteSucceeds(t *testing.T) {
	w := newWorld(t)
	w.upload("k", 1)
	w.mustOK(w.cmd("k", part(1, 1, 11, 6)))
	first := w.mustOK(w.cmd("k", complete(1, 6<<20, 1, 11)))
	repeated := w.mustOK(w.cmd("k", complete(1, 6<<20, 1, 11)))
	require.Equal(t, first.Rev, repeated.Rev)
	for name, other := range map[string]*Complete{
		"another number": complete(1, 6<<20, 2, 11),
		"one more part":  complete(1, 6<<20, 1, 11, 2, 12),
	} {
		require.Equal(t, NoSuchUpload, w.do(w.cmd("k", other)).Status, name)
	}
	other := complete(1, 6<<20, 1, 11)
	other.Object.ETag = "other-1"
	require.Equal(t, NoSuchUpload, w.do(w.cmd("k", other)).Status)
	w.mustOK(w.cmd("k", inline(5, "other")))
	require.Equal(t, NoSuchUpload, w.do(w.cmd("k", complete(1, 6<<20, 1, 11))).Status)
}

func TestOverwrittenPartIsReleased(t *testing.T) {
	w := newWorld(t)
	w.upload("k", 1)
	for i, n := range []int{3, 20, 0, 1} {
		w.mustOK(w.cmd("k", part(1, 1, 11+i, n)))
	}
	require.Len(t, w.drain(), 23)
	require.Equal(t, 1, w.rows(kindPart))
	require.Zero(t, w.rows(kindManifest)+w.rows(kindBody))
}

func TestAbortReleasesEverything(t *testing.T) {
	w := newWorld(t)
	w.upload("k", 1)
	w.upload("k", 2)
	for i := range 1200 {
		w.mustOK(w.cmd("k", part(1, i+1, 100+i, i%2)))
	}
	w.mustOK(w.cmd("k", part(2, 1, 50, 1)))
	w.mustOK(w.cmd("k", &Abort{Upload: id(1)}))
	require.Equal(t, NoSuchUpload, w.do(w.cmd("k", &Abort{Upload: id(1)})).Status)
	require.Equal(t, NoSuchUpload, w.do(w.cmd("k", part(1, 9, 9999, 1))).Status)

	it := w.ask("", AskReleases{Before: w.Applied.Time, Max: 10}).Releases.Items[0]
	work := w.ask(it.Key, AskRelease{Release: it.Row}).Work
	require.Len(t, work.Parts, MaxDoneParts)
	require.False(t, work.Last)
	// A worker that reports completion too early does not lose the remaining parts.
	require.False(t, w.mustOK(w.cmd("k", &ReleaseDone{Release: it.Row, Last: true})).Existed)

	require.Len(t, w.drain(), 600)
	require.Equal(t, 1, w.rows(kindPart), "the other upload's")
	require.Zero(t, w.rows(kindBody)+w.rows(kindRelease))
	require.Equal(t, 1, w.rows(kindUpload))
}

func TestReleaseDoneDeletesAtMost1000Rows(t *testing.T) {
	w := newWorld(t)
	w.upload("k", 1)
	for i := range 600 {
		w.mustOK(w.cmd("k", part(1, i+1, 100+i, 0)))
	}
	w.mustOK(w.cmd("k", &Abort{Upload: id(1)}))
	it := w.ask("", AskReleases{Before: w.Applied.Time, Max: 10}).Releases.Items[0]
	work := w.ask(it.Key, AskRelease{Release: it.Row}).Work
	_, v := w.propose(w.cmd("k", &ReleaseDone{Release: it.Row, Parts: work.Parts, Last: work.Last}))
	rows, err := DecodeRows(v.Entry.Body)
	require.NoError(t, err)
	require.LessOrEqual(t, len(rows.Deletes), 1000)
}

func TestReleaseRowsInWrongOrder(t *testing.T) {
	// The two release rows of an upload are processed in the wrong order. The listed parts may be
	// removed with the object; the others are removed in any case.
	w := newWorld(t)
	w.upload("k", 1)
	w.mustOK(w.cmd("k", part(1, 1, 11, 1)))
	w.mustOK(w.cmd("k", part(1, 2, 12, 1)))
	w.mustOK(w.cmd("k", complete(1, 1<<20, 1, 11)))
	w.mustOK(w.cmd("k", &DeleteObject{}))
	items := w.ask("", AskReleases{Before: w.Applied.Time, Max: 10}).Releases.Items
	require.Len(t, items, 2)
	for _, it := range []ReleaseItem{items[1], items[0]} {
		work := w.ask(it.Key, AskRelease{Release: it.Row}).Work
		w.mustOK(w.cmd(it.Key, &ReleaseDone{Release: it.Row, Parts: work.Parts, Last: work.Last}))
	}
	require.Zero(t, w.rows(kindPart)+w.rows(kindManifest)+w.rows(kindRelease))
}

func TestWorkersCommandCannotTouchOtherRows(t *testing.T) {
	w := newWorld(t)
	w.upload("k", 1)
	w.mustOK(w.cmd("k", part(1, 1, 11, 1)))
	w.mustOK(w.cmd("k", part(1, 2, 12, 1)))
	w.mustOK(w.cmd("k", complete(1, 1<<20, 1, 11)))
	it := w.ask("", AskReleases{Before: w.Applied.Time, Max: 10}).Releases.Items[0]
	w.mustOK(w.cmd("k", &ReleaseDone{Release: it.Row, Parts: []uint32{1, 2}, Last: true}))
	require.Equal(t, 1, w.rows(kindPart), "the listed part is kept")
	require.Len(t, w.ask("k", AskObject{Bytes: true}).Object.Resolved, 1)
	a := w.mustOK(w.cmd("k", &ReleaseDone{Release: it.Row, Parts: []uint32{1}, Last: true}))
	require.False(t, a.Existed, "a missing release row has no effect")
	require.Equal(t, 1, w.rows(kindPart))
}

func TestAskUploadPages(t *testing.T) {
	w := newWorld(t)
	w.upload("k", 1)
	for _, n := range []int{1, 3, 4, 10000} {
		w.mustOK(w.cmd("k", part(1, n, 100+n, 1)))
	}
	r := w.ask("k", AskUpload{Upload: id(1), After: 1, Max: 2})
	require.True(t, r.More)
	require.Len(t, r.Parts, 2)
	require.EqualValues(t, 3, r.Parts[0].Part.Number)
	r = w.ask("k", AskUpload{Upload: id(1), After: 4, Max: 2})
	require.False(t, r.More)
	require.EqualValues(t, 10000, r.Parts[0].Part.Number)
	require.Equal(t, NoSuchUpload, w.ask("k", AskUpload{Upload: id(2), Max: 2}).Status)
}

func TestManyPartsAreInTheManifest(t *testing.T) {
	w := newWorld(t)
	w.upload("k", 1)
	c := complete(1, 40<<20)
	for i := range 40 {
		w.mustOK(w.cmd("k", part(1, i+1, 100+i, 1)))
		c.Parts = append(c.Parts, NamedPart{Number: uint32(i + 1), Blob: id(100 + i)})
	}
	w.mustOK(w.cmd("k", c))
	r := w.ask("k", AskObject{Bytes: true})
	listed := slices.Collect(w.ask("k", AskPartList{Upload: id(1)}).PartList.All())
	require.Len(t, listed, 40)
	require.Equal(t, PartSize{Number: 40, Size: 1 << 20}, listed[39])
	require.Empty(t, r.Object.Object.PartSizes)
	require.Nil(t, r.Object.Resolved)
	at := w.ask("k", AskParts{Upload: id(1), Offset: 38<<20 + 1})
	require.Len(t, at.Parts, 2)
	require.EqualValues(t, 39, at.Parts[0].Part.Number)
	require.EqualValues(t, 38<<20, at.Start)
	require.Empty(t, w.ask("k", AskParts{Upload: id(1), Offset: 40 << 20}).Parts)
}

// A query for parts with thousands of extents each returned all of them, up to 16 times MaxExtents.
func TestPartsOfManyExtentsAreReturnedOneAtATime(t *testing.T) {
	w := newWorld(t)
	w.upload("k", 1)
	w.mustOK(w.cmd("k", part(1, 1, 11, MaxAskExtents)))
	w.mustOK(w.cmd("k", part(1, 2, 12, 1)))
	w.mustOK(w.cmd("k", complete(1, (MaxAskExtents+1)<<20, 1, 11, 2, 12)))
	require.Equal(t, 1, len(w.ask("k", AskObject{Bytes: true}).Object.Resolved))
	require.Equal(t, 1, len(w.ask("k", AskParts{Upload: id(1)}).Parts))
	next := w.ask("k", AskParts{Upload: id(1), Offset: MaxAskExtents << 20})
	require.Len(t, next.Parts, 1)
	require.EqualValues(t, 2, next.Parts[0].Part.Number)
}

// scans counts the scans of a Reader.
type scans struct {
	Reader
	n int
}

func (s *scans) Scan(from, to []byte, visit func(key, value []byte) bool) error {
	s.n++
	return s.Reader.Scan(from, to, visit)
}

// A Complete whose condition fails reads no parts. Otherwise a client could repeat it and keep the
// tablet busy.
func TestCompleteReadsPartsOnlyIfItsConditionHolds(t *testing.T) {
	w := newWorld(t)
	w.mustOK(w.cmd("k", inline(1, "old")))
	w.upload("k", 1)
	w.mustOK(w.cmd("k", part(1, 1, 100, 1)))
	for _, absent := range []bool{true, false} {
		c := complete(1, 1<<20, 1, 100)
		c.If.IfAbsent = absent
		cmd, rows := w.cmd("k", c), &scans{Reader: w.Rows}
		_, err := w.Machine.Gather(&cmd, rows)
		require.NoError(t, err)
		require.Equal(t, absent, rows.n == 0)
		want := StatusOK
		if absent {
			want = PreconditionFailed
		}
		require.Equal(t, want, w.do(cmd).Status)
	}
}
