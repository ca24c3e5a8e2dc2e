package tablet

import (
	"bytes"

	"catena/chain"
)

// releases answers AskReleases with release rows of the whole tablet, in key order, that are old
// enough.
func (x *queryRun) releases(a AskReleases) {
	out := &ReleasesResult{}
	x.res.Releases = out
	limit := min(a.Max, MaxPage)
	lo, hi := span(kindRelease, &x.v.Tablet, nil, nil)
	if a.After != nil {
		lo = laterKey(lo, append(bytes.Clone(a.After), 0))
	}
	if bytes.Compare(lo, hi) >= 0 {
		return
	}
	left := x.budget(0)
	var bad error
	err := x.r.Scan(lo, hi, func(key, value []byte) bool {
		if out.More = len(out.Items) >= limit; out.More {
			return false
		}
		var k rowKey
		var rel *Release
		if k, bad = parseRowKey(key); bad != nil {
			return false
		}
		if rel, bad = decRelease(value); bad != nil {
			return false
		}
		out.Next = bytes.Clone(key)
		if rel.Time > a.Before {
			if out.Earliest == 0 || rel.Time < out.Earliest {
				out.Earliest = rel.Time
			}
		} else {
			out.Items = append(out.Items, ReleaseItem{Row: out.Next, Bucket: k.bucket, Key: k.key, Release: *rel})
		}
		out.More = left.spend()
		return !out.More
	})
	x.fail(err, bad)
	if !out.More {
		out.Next = nil
	}
}

// release answers AskRelease. The result covers about MaxDoneParts parts or MaxExtents extents at a
// time.
func (x *queryRun) release(a AskRelease) {
	k, err := parseRowKey(a.Release)
	if err != nil || k.kind != kindRelease || k.bucket != x.q.Bucket || k.key != x.q.Key {
		x.refuse("not a release row of this key")
		return
	}
	rel := orNotFound(x, load(x, a.Release, decRelease))
	if rel == nil {
		return
	}
	work := &ReleaseWork{Last: true}
	x.res.Work = work
	switch rel.Layout.Kind {
	case LayoutExtents:
		work.Extents = rel.Layout.Extents
	case LayoutManifest:
		if m := manifest(x, rel.Layout.Blob, decManifest); m != nil {
			work.Extents = m.Extents
		}
	case LayoutUpload:
		x.releaseUpload(work, rel)
	}
}

func (x *queryRun) releaseUpload(work *ReleaseWork, rel *Release) {
	upload := rel.Layout.Upload
	keep := &Manifest{}
	// The manifest does not exist if the object was deleted and released in the meantime. Then
	// no parts are kept.
	if rel.KeepListed && x.partList(upload) != nil {
		if m := load(x, manifestKey(x.q.Bucket, x.q.Key, upload), decManifest); m != nil {
			keep = m
		}
	}
	x.scanParts(upload, partPrefix(x.q.Bucket, x.q.Key, upload), func(p *Part) bool {
		if keep.lists(p.Number) {
			return true
		}
		if len(work.Parts) >= MaxDoneParts || len(work.Extents) >= MaxExtents {
			work.Last = false
			return false
		}
		work.Parts = append(work.Parts, p.Number)
		switch p.Layout.Kind {
		case LayoutExtents:
			work.Extents = append(work.Extents, p.Layout.Extents...)
		case LayoutManifest:
			if m := manifest(x, p.Layout.Blob, decManifest); m != nil {
				work.Extents = append(work.Extents, m.Extents...)
			}
		}
		return x.err == nil
	})
}

// unreferenced answers AskUnreferenced. A command that refers to a chunk with stamp s has a stamp
// <= s, and is refused once an entry has time > s + StampAge. From then on, a chunk without a
// reference in a committed row can never get one.
func (x *queryRun) unreferenced(a AskUnreferenced) {
	if x.v.KeepsChunks && !a.RowsOnly {
		return
	}
	if x.v.Applied.Time <= a.Stamp+StampAge {
		x.res.Status = RefusedTime
		return
	}
	left := make(map[chain.ChunkID]bool, len(a.Chunks))
	for _, c := range a.Chunks {
		left[c] = true
	}
	x.removeReferenced(left)
	if x.err != nil {
		return
	}
	for _, c := range a.Chunks {
		if left[c] {
			x.res.Unreferenced = append(x.res.Unreferenced, c)
		}
	}
}

// removeReferenced removes every chunk that a row of the key refers to. Current, version, kept, part,
// manifest and release rows all count.
func (x *queryRun) removeReferenced(left map[chain.ChunkID]bool) {
	b, key := x.q.Bucket, x.q.Key
	out := func(es []Extent) {
		for i := range es {
			delete(left, es[i].Chunk)
		}
	}
	use := func(row []byte, l *Layout, size int64) {
		out(l.Extents)
		x.failRow(row, checkManifest(x, b, key, l, size))
	}
	if o := load(x, currentKey(b, key), decObject); o != nil {
		use(currentKey(b, key), &o.Layout, o.Size)
	}
	for _, kind := range []rowKind{kindVersion, kindKept, kindPart, kindManifest, kindRelease} {
		if x.err != nil || len(left) == 0 {
			return
		}
		prefix := ownerPrefix(kind, b, key, 0)
		x.fail(x.r.Scan(prefix, prefixEnd(prefix), func(row, value []byte) bool {
			if kind == kindManifest {
				m, err := decManifest(value)
				x.fail(err)
				out(m.Extents)
			} else {
				l, size, err := layoutOf(kind, value)
				x.fail(err)
				use(row, l, size)
			}
			return x.err == nil
		}))
	}
}

// unknownSize is the size of a release's layout.
const unknownSize = -1

// layoutOf returns the layout of a version, kept, part or release row, and its size.
func layoutOf(kind rowKind, value []byte) (l *Layout, size int64, err error) {
	switch kind {
	case kindVersion, kindKept:
		o, err := decObject(value)
		return &o.Layout, o.Size, err
	case kindPart:
		p, err := decPart(value)
		return &p.Layout, p.Size, err
	default:
		r, err := decRelease(value)
		return &r.Layout, unknownSize, err
	}
}
