package tablet_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/lifecycle"
	. "catena/chain/tablet"
)

const mib = 1 << 20

var code = chain.DefaultCode

// coded marks extents as coded, and returns them.
func coded(es []Extent) []Extent {
	for i := range es {
		es[i].Code, es[i].ShardSize, es[i].Generation = code, code.ShardSize(int(es[i].Length)), 7
	}
	return es
}

// wanting returns a put of an object that should be coded.
func wanting(a *PutObject) *PutObject {
	a.Object.Meta.Code = code
	return a
}

func (w *world) object(key string) Object { return w.ask(key, AskObject{}).Object.Object }

// conversion returns the command that replaces a blob of the current version. Without extents, the blob stays.
func (w *world) conversion(key string, part uint32, size int64, es []Extent) Command {
	o := w.object(key)
	a := &Convert{Version: o.VersionID, Rev: o.Rev, LayoutGen: o.LayoutGen, Part: part, Size: size}
	if len(es) > MaxRowExtents {
		a.Layout, a.Manifest = Layout{Kind: LayoutManifest, Blob: es[0].Chunk.Blob}, &Manifest{Extents: es}
	} else if es != nil {
		a.Layout = Layout{Kind: LayoutExtents, Extents: es}
	}
	c := w.cmd(key, a)
	c.Stamp = w.Applied.Time
	return c
}

// codingUsage returns the counts, and checks that the rows agree with them and with each other.
func (w *world) codingUsage() CodingUsage {
	w.t.Helper()
	w.mustOK(w.cmd("", &CountUsage{}))
	page, err := Audit(w.Rows, &w.Tablet, nil, 10_000)
	require.NoError(w.t, err)
	require.Empty(w.t, page.Defects)
	u := w.ask("", AskUsage{}).Usage.Coding
	require.Equal(w.t, page.Usage.Coding, u)
	return u
}

func chunksOf(es []Extent) (ids []chain.ChunkID) {
	for _, e := range es {
		ids = append(ids, e.Chunk)
	}
	return ids
}

func TestConforms(t *testing.T) {
	smallTail := append(coded(extents(1, 5, mib)), extents(2, 1, mib-1)...)
	require.True(t, Conforms(code, coded(extents(1, 2, mib)), nil))
	require.True(t, Conforms(code, extents(1, 1, mib-1), nil), "a small blob")
	require.True(t, Conforms(code, smallTail, []PartSize{{Size: 5 * mib}, {Size: mib - 1}}), "a small last part")
	require.False(t, Conforms(code, smallTail, nil), "a last chunk that found no group")
	require.False(t, Conforms(code, extents(1, 1, mib), nil))
	require.False(t, Conforms(chain.Code{K: 2, M: 1}, coded(extents(1, 1, mib)), nil))
	require.False(t, Conforms(chain.Code{}, coded(extents(1, 1, 5)), nil))
}

func TestHeadDerivesTheClassFromTheExtents(t *testing.T) {
	w := newWorld(t)
	w.codingUsage()
	whole, mixed, boasting := wanting(chunked(1, 20)), wanting(chunked(2, 3)), chunked(3, 1)
	coded(whole.Manifest.Extents)
	coded(mixed.Object.Layout.Extents[:2])
	boasting.Object.Unconverted = 7
	for key, a := range map[string]*PutObject{"coded": whole, "mixed": mixed, "plain": boasting, "small": wanting(inline(4, "abc"))} {
		w.mustOK(w.cmd(key, a))
	}
	for _, it := range w.ask("", AskList{Max: 10}).List.Items {
		o := w.object(it.Key)
		require.Equal(t, it.Key == "coded", o.StorageClass() == ClassCoded, it.Key)
		require.Equal(t, o.StorageClass(), it.Object.StorageClass, it.Key)
	}
	require.Equal(t, CodingUsage{Coded: Tally{1, 20 * mib}, ToCode: Tally{1, 3 * mib}, Small: Tally{1, 3}}, w.codingUsage())
	for _, key := range []string{"coded", "mixed", "small"} {
		w.mustOK(w.cmd(key, &DeleteObject{}))
	}
	require.Zero(t, w.codingUsage())
}

func TestConversionChangesOnlyTheLayout(t *testing.T) {
	for _, n := range []int{2, MaxRowExtents + 1} {
		w, size := newWorld(t), int64(n)*mib
		w.mustOK(w.cmd("k", chunked(1, n)))
		w.mustOK(w.cmd("k", &SetCode{Code: code}))
		require.Equal(t, CodingUsage{ToCode: Tally{1, size}}, w.codingUsage())
		c := w.conversion("k", 0, size, coded(extents(2, n, mib)))
		w.mustOK(w.cmd("k", &UpdateObject{SetTags: true, Tags: []Pair{{"a", "b"}}}))
		want := w.object("k")
		w.WallMs += 1000
		w.mustOK(c)
		want.Layout, want.LayoutGen, want.Unconverted = c.Action.(*Convert).Layout, want.LayoutGen+1, 0
		require.Equal(t, want, w.object("k"))
		require.Equal(t, CodingUsage{Coded: Tally{1, size}}, w.codingUsage())
		require.Equal(t, chunksOf(extents(1, n, mib)), w.drain())

		w.mustOK(w.cmd("k", &SetCode{}))
		require.Equal(t, CodingUsage{ToReplicate: Tally{1, size}}, w.codingUsage())
		w.mustOK(w.conversion("k", 0, size, extents(3, n, mib)))
		require.Equal(t, chunksOf(extents(2, n, mib)), w.drain())
		require.Zero(t, w.codingUsage())
	}
}

func TestConversionLosesAgainstChanges(t *testing.T) {
	for name, tc := range map[string]struct {
		race func(*world, *Command)
		want Status
	}{
		"overwrite": {func(w *world, _ *Command) { w.mustOK(w.cmd("k", wanting(chunked(3, 1)))) }, CompareFailed},
		"delete":    {func(w *world, _ *Command) { w.mustOK(w.cmd("k", &DeleteObject{})) }, NotFound},
		"pending conversion": {func(w *world, _ *Command) {
			w.propose(w.conversion("k", 0, mib, coded(extents(3, 1, mib))))
		}, CompareFailed},
		"other code": {func(w *world, _ *Command) { w.mustOK(w.cmd("k", &SetCode{})) }, CompareFailed},
		"old stamp":  {func(_ *world, c *Command) { c.Stamp -= StampAge + 1 }, RefusedStamp},
		"no stamp":   {func(_ *world, c *Command) { c.Stamp = 0 }, RefusedInvalid},
		"not coded":  {func(_ *world, c *Command) { c.Action.(*Convert).Layout.Extents = extents(2, 1, mib) }, RefusedInvalid},
		"no bytes":   {func(_ *world, c *Command) { c.Action.(*Convert).Layout = Layout{} }, RefusedInvalid},
		"old blob":   {func(w *world, c *Command) { *c = w.conversion("k", 0, mib, coded(extents(1, 1, mib))) }, RefusedInvalid},
		"other size": {func(w *world, c *Command) { *c = w.conversion("k", 0, 2*mib, coded(extents(2, 2, mib))) }, RefusedInvalid},
	} {
		w := newWorld(t)
		w.mustOK(w.cmd("k", wanting(chunked(1, 1))))
		c := w.conversion("k", 0, mib, coded(extents(2, 1, mib)))
		tc.race(w, &c)
		a, v := w.propose(c)
		require.Equal(t, tc.want, a.Status, name)
		require.Nil(t, v.Entry, name)
	}
}

func TestPartsAreConvertedInOrder(t *testing.T) {
	w := newWorld(t)
	w.mustOK(w.cmd("k", &CreateUpload{ID: id(9), Upload: Upload{Meta: Meta{Code: code}}}))
	parts := []*PutPart{part(9, 1, 11, 5), part(9, 2, 12, 20), part(9, 4, 14, 5), part(9, 5, 15, 0)}
	coded(parts[0].Part.Layout.Extents)
	coded(parts[2].Part.Layout.Extents)
	for _, p := range parts {
		w.mustOK(w.cmd("k", p))
	}
	w.mustOK(w.cmd("k", complete(9, 30*mib+5, 1, 11, 2, 12, 4, 14, 5, 15)))
	require.EqualValues(t, 25*mib+5, w.object("k").Unconverted)
	require.Equal(t, RefusedInvalid, w.do(w.conversion("k", 4, 5*mib, nil)).Status)

	w.mustOK(w.conversion("k", 2, 20*mib, coded(extents(22, 20, mib))))
	w.mustOK(w.conversion("k", 4, 5*mib, nil))
	require.Equal(t, CodingUsage{ToCode: Tally{1, 30*mib + 5}}, w.codingUsage())
	w.mustOK(w.conversion("k", 5, 5, nil))
	require.Equal(t, CodingUsage{Coded: Tally{1, 30*mib + 5}}, w.codingUsage())

	release := w.ask("", AskReleases{Before: w.Applied.Time, Max: 10}).Releases.Items[0].Release
	require.Equal(t, id(9), release.Content(), "readers hold the upload")
	require.Equal(t, chunksOf(extents(12, 20, mib)), w.drain())
	require.Equal(t, coded(extents(22, 20, mib)), w.ask("k", AskObject{Bytes: true}).Object.Resolved[1].Extents)
	w.mustOK(w.cmd("k", &DeleteObject{}))
	require.Len(t, w.drain(), 30)
	require.Zero(t, w.rows(kindManifest))
}

func TestScanFindsCurrentAndNoncurrentVersions(t *testing.T) {
	w := newExpiryWorld(t)
	scan := func(a AskUnconverted) (found []NamedVersion, pages int) {
		for more := true; more; pages++ {
			r, err := w.Query(Query{Tablet: w.Tablet.ID, Generation: w.Tablet.Generation, Bucket: bucket, BucketGen: 2, Ask: a})
			require.NoError(t, err)
			found, a.From, more = append(found, r.Unconverted.Versions...), r.Unconverted.Next, r.Unconverted.Next != nil
		}
		return found, pages
	}
	put := func(key string, a *PutObject) NamedVersion {
		ans := w.send(key, a)
		return NamedVersion{Key: key, VersionID: ans.VersionID, Rev: ans.Rev, Size: a.Object.Size, Written: ans.Modified}
	}
	w.send("", &CountUsage{})
	locked := wanting(chunked(1, 1))
	locked.Object.Meta.Lock.Hold = HoldOn
	old, _, current := put("a", locked), put("a", chunked(2, 1)), put("b", wanting(chunked(3, 1)))
	for _, a := range []AskUnconverted{{Max: 1}, {Max: 10}, {Max: 10, MaxSteps: 1}} {
		found, _ := scan(a)
		require.Equal(t, []NamedVersion{current, old}, found)
	}
	found, pages := scan(AskUnconverted{Max: 10, MaxSteps: 1, OnlyToReplicate: true})
	require.Empty(t, found)
	require.Equal(t, 1, pages, "the usage row rules out a backlog")

	c := w.cmd("a", &Convert{Version: old.VersionID, Rev: old.Rev, Size: mib, Layout: Layout{Kind: LayoutExtents, Extents: coded(extents(4, 1, mib))}})
	c.BucketGen, c.Stamp = 2, w.Applied.Time
	w.mustOK(c)
	found, _ = scan(AskUnconverted{Max: 10})
	require.Equal(t, []NamedVersion{current}, found)
}

func TestTransitionsAreDue(t *testing.T) {
	w := newExpiryWorld(t)
	due := func(r lifecycle.Rule) (revs []uint64) {
		for _, v := range w.ask("", askFor(r)).Expired.Transitions {
			revs = append(revs, v.Rev)
		}
		return revs
	}
	oldest, older, current := w.send("k", chunked(1, 1)).Rev, w.send("k", chunked(2, 1)).Rev, w.send("k", chunked(3, 1)).Rev
	w.send("small", inline(4, "abc"))
	w.send("waiting", wanting(chunked(5, 1)))
	w.wait(2)
	require.Empty(t, due(lifecycle.Rule{Transition: &lifecycle.Transition{Days: 2}}))
	require.Equal(t, []uint64{current}, due(lifecycle.Rule{Transition: &lifecycle.Transition{Days: 1}}))
	require.Equal(t, []uint64{current}, due(lifecycle.Rule{Transition: &lifecycle.Transition{Date: day}}))
	require.Empty(t, due(lifecycle.Rule{Transition: &lifecycle.Transition{}, Days: 1}), "the expiry wins")
	require.Empty(t, due(lifecycle.Rule{Transition: &lifecycle.Transition{}, Filter: lifecycle.Filter{Tags: []lifecycle.Tag{{Key: "t"}}}}))
	require.Equal(t, []uint64{older, oldest}, due(lifecycle.Rule{NoncurrentTransition: &lifecycle.Transition{}}))
	require.Equal(t, []uint64{oldest}, due(lifecycle.Rule{NoncurrentTransition: &lifecycle.Transition{NewerNoncurrent: 1}}))

	c := w.cmd("k", &SetCode{IfRev: older, Code: code})
	c.BucketGen = 2
	require.Equal(t, CompareFailed, w.do(c).Status)
}
