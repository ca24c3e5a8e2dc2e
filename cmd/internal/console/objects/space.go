package objects

import (
	"cmp"
	"slices"
	"strings"

	"catena/cmd/internal/console/web"
)

// maxRanked is how many of the largest entries and uploads the page Space shows.
const maxRanked = 50

// amount is a number of objects, versions or uploads, with their size.
type amount struct{ Count, Bytes int64 }

func (a *amount) add(size int64) {
	a.Count++
	a.Bytes += size
}

// usage is what an object or a folder takes.
type usage struct {
	Entry        entry
	Current, Old amount
	Markers      int64
}

func (u *usage) add(version entry) {
	switch {
	case version.IsMarker:
		u.Markers++
	case version.IsLatest:
		u.Current.add(version.Size)
	default:
		u.Old.add(version.Size)
	}
}

// Bytes returns the size of all versions.
func (u usage) Bytes() int64 { return u.Current.Bytes + u.Old.Bytes }

// spacePage is the scan that adds up a folder.
type spacePage struct {
	folder
	scanState
	// These say what is counted besides the current objects.
	HasVersions, HasUploads bool

	Total usage
	// Children is the number of entries directly in the folder.
	Children int
	// A listing has the keys of each child in a row. So only the last child can still grow, and the others are ranked.
	last    usage
	largest ranking[usage]

	Unfinished amount
	// HasUnknownSizes is set if Unfinished lacks the bytes of some uploads.
	HasUnknownSizes bool
	Uploads         ranking[unfinished]

	r *web.Request
}

func newSizeScan(r *web.Request, f folder) *spacePage {
	return &spacePage{
		folder: f, r: r,
		largest: ranking[usage]{limit: maxRanked, compare: func(a, b usage) int {
			return cmp.Or(cmp.Compare(b.Bytes(), a.Bytes()), strings.Compare(a.Entry.Key, b.Entry.Key))
		}},
		Uploads: ranking[unfinished]{limit: maxRanked, compare: func(a, b unfinished) int {
			return cmp.Or(cmp.Compare(b.Size, a.Size), a.Began.Compare(b.Began))
		}},
	}
}

func newSpacePage(r *web.Request, f folder) *spacePage {
	p := newSizeScan(r, f)
	p.HasVersions = f.allowsListing(r, "s3:ListBucketVersions")
	p.HasUploads = f.allowsListing(r, listUploadsAction)
	return p
}

func showSpace(r *web.Request, f folder) error { return renderScan(r, "space", newSpacePage(r, f)) }

func scanSpace(r *web.Request, f folder) error {
	return streamScan(r, "space", "space", newSpacePage(r, f))
}

func scanSize(r *web.Request, f folder) error {
	return streamScan(r, "space", "size", newSizeScan(r, f))
}

func (p *spacePage) run(report func() error) error {
	if p.HasUploads {
		err := p.countUploads(report)
		if web.IsDenied(err) {
			p.HasUploads = false
		} else if err != nil {
			return err
		}
	}
	return p.entry().walk(p.r, p.HasVersions, "", func(batch []entry) error {
		for _, version := range batch {
			p.count(version)
		}
		return report()
	})
}

func (p *spacePage) count(version entry) {
	if p.Children == 0 || !p.last.Entry.contains(version.Key) {
		if p.Children > 0 {
			p.largest.add(p.last)
		}
		p.Children++
		p.last = usage{Entry: version}
		name, _, isInFolder := strings.Cut(strings.TrimPrefix(version.Key, p.Prefix), "/")
		if isInFolder {
			p.last.Entry = p.At(p.Prefix + name + "/").entry()
		}
	}
	p.Scanned++
	p.last.add(version)
	p.Total.add(version)
}

func (p *spacePage) countUploads(report func() error) error {
	return p.walkUploads(p.r, func(u unfinished) error {
		err := u.measure(p.r)
		switch {
		case web.Code(err) == "NoSuchUpload":
			return nil
		case web.IsDenied(err) || lacksKey(err):
			u.IsSizeUnknown, p.HasUnknownSizes = true, true
		case err != nil:
			return err
		}
		p.Scanned++
		p.Unfinished.add(u.Size)
		p.Uploads.add(u)
		return report()
	})
}

// Largest returns the children that take the most space so far.
func (p *spacePage) Largest() []usage {
	all := p.largest
	all.Items = slices.Clone(all.Items)
	if p.Children > 0 {
		all.add(p.last)
	}
	return all.Items
}

// MayAbort reports whether to offer to abort an upload.
func (p *spacePage) MayAbort(u unfinished) bool { return u.allows(p.r, abortAction) }

// MayAbortAll reports whether to offer to abort the uploads of the whole folder.
func (p *spacePage) MayAbortAll() bool { return p.entry().sample().allows(p.r, abortAction) }
