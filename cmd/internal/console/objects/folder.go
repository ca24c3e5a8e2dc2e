package objects

import (
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"

	"catena/cmd/internal/console/web"
)

// pageSize is the number of entries on a page.
const pageSize = 100

// folderPage is the scan that finds a page of a folder.
type folderPage struct {
	folder
	scanState
	Entries []entry
	// IsDenied is set if the user may not list the folder. Uploads, or a folder below it, may be allowed.
	IsDenied   bool
	Versioning string

	window *window
	r      *web.Request
}

func newFolderPage(r *web.Request, f folder) *folderPage {
	f.Prefix, f.Search = path.Split(f.Prefix + f.Search)
	return &folderPage{folder: f, Versioning: versioning(r, f.Bucket), window: &window{}, r: r}
}

func showFolder(r *web.Request, f folder) error { return renderScan(r, "folder", newFolderPage(r, f)) }

func scanFolder(r *web.Request, f folder) error {
	return streamScan(r, "folder", "listing", newFolderPage(r, f))
}

func (p *folderPage) run(report func() error) error {
	w, err := newWindow(p.view)
	if err != nil {
		return err
	}
	err = p.find(w, report)
	if web.IsDenied(err) && p.Scanned == 0 {
		p.IsDenied = true
		return nil
	}
	if err != nil {
		return err
	}
	p.Entries = w.entries()
	slices.SortStableFunc(p.Entries, foldersFirst)
	if p.Deleted != "" {
		p.markDeletedFolders()
	}
	return nil
}

// find passes the entries that match the search to a window.
func (p *folderPage) find(w *window, report func() error) error {
	p.window = w
	err := p.fill(p.Prefix, report)
	if web.IsDenied(err) && p.Search != "" && p.Scanned == 0 { // a policy can allow only the names with a certain beginning
		beginning, _, _ := strings.Cut(strings.ReplaceAll(p.Search, "?", "*"), "*")
		return p.fill(p.Prefix+beginning, report)
	}
	return err
}

func (p *folderPage) listing(prefix string) *listing {
	return &listing{bucket: p.Bucket, prefix: prefix, byFolder: p.Below == "", hasVersions: p.Deleted != "", limit: maxBatch}
}

// fill lists the keys with a prefix until the page is known.
func (p *folderPage) fill(prefix string, report func() error) error {
	w := p.window
	s := search{prefix: p.Prefix, isDeep: p.Below != ""}
	if p.Search != "" {
		s.accepts = web.Matcher(p.Search)
	}
	l := p.listing(prefix)
	if w.order == keyOrder && w.edge != nil && !w.isBackward {
		l.startAfter = w.edge.Key
	}
	early := sync.OnceValue(p.earlyMatches)
	for {
		batch, next, err := l.page(p.r)
		if err != nil {
			return err
		}
		if w.order == keyOrder && w.edge == nil && p.Scanned == 0 && next == nil { // one listing has it all, so sorting is free
			w.order = "name"
		}
		p.Scanned += int64(len(batch))
		for _, e := range batch {
			s.visit(e, w.add)
		}
		if next == nil || w.isSettled() {
			return nil
		}
		p.Entries = w.entries()
		if len(p.Entries) == 0 {
			p.Entries = early()
		}
		if err := report(); err != nil {
			return err
		}
		l = next
		l.fromVersion = "" // the older versions of the last key add no row
	}
}

// earlyMatches returns names that begin with the search. One listing finds them, however long the scan needs to reach them.
func (p *folderPage) earlyMatches() []entry {
	if p.Search == "" || p.window.edge != nil {
		return nil
	}
	matches, _, _ := listing{bucket: p.Bucket, prefix: p.Prefix + p.Search, byFolder: true, limit: pageSize}.page(p.r) // the scan reports errors
	return matches
}

// markDeletedFolders finds the folders that have only versions. If in doubt, it marks nothing.
func (p *folderPage) markDeletedFolders() {
	for i, e := range p.Entries {
		if e.IsFolder {
			hasObjects, err := p.At(e.Key).hasKeys(p.r, false)
			p.Entries[i].IsMarker = err == nil && !hasObjects
		}
	}
}

// HasDeleted reports whether a folder that looks empty still has the versions of deleted objects.
func (p *folderPage) HasDeleted() bool {
	if p.Deleted != "" || !p.MayShowDeleted() {
		return false
	}
	versions, _, err := listing{bucket: p.Bucket, prefix: p.Prefix, startAfter: p.Prefix, hasVersions: true, limit: 1}.page(p.r)
	return err == nil && len(versions) > 0
}

// MayHideDeleted reports whether the folder can have versions that the user may not list.
func (p *folderPage) MayHideDeleted() bool { return p.Versioning != "" && !p.MayShowDeleted() }

// Allows reports whether to offer an action for the folder, or for anything on the page.
func (p *folderPage) Allows(action string) bool {
	return p.AllowsOn(p.entry(), action) || slices.ContainsFunc(p.Entries, func(e entry) bool { return p.AllowsOn(e, action) })
}

// AllowsOn reports whether to offer an action for one entry.
func (p *folderPage) AllowsOn(e entry, action string) bool { return e.sample().allows(p.r, action) }

// MayListBelow reports whether to offer what needs the keys of all subfolders.
func (p *folderPage) MayListBelow() bool { return p.allowsListing(p.r, "s3:ListBucket") }

// MayMeasure reports whether to offer the size of a subfolder.
func (p *folderPage) MayMeasure(e entry) bool { return p.At(e.Key).allowsListing(p.r, "s3:ListBucket") }

// MayShowDeleted reports whether the folder can have versions that the user may list.
func (p *folderPage) MayShowDeleted() bool {
	return p.Versioning != "" && p.allowsListing(p.r, "s3:ListBucketVersions")
}

// MayCopy reports whether the user has a place for copies.
func (p *folderPage) MayCopy() bool { return p.Allows("s3:PutObject") || len(writableBuckets(p.r)) > 0 }

// MayPublish reports whether to offer to make the folder public.
func (p *folderPage) MayPublish() bool { return p.r.Allows("s3:PutBucketPolicy", p.Bucket) }

// IsPublic reports whether anybody may read an entry.
func (p *folderPage) IsPublic(e entry) bool {
	return !e.IsMarker && p.r.IsPublic(e.Bucket, e.sample().Key)
}

// IsPublicFolder reports whether anybody may read what is uploaded to the folder.
func (p *folderPage) IsPublicFolder() bool { return p.IsPublic(p.entry()) }

// pager is the footer of a list. Its addresses are empty where there is no such page.
type pager struct {
	First, Previous, Next string
	// The page has the entries From to To of Total, which is 0 if it is unknown.
	From, To, Total int
}

// Pager returns the links to the other pages.
func (p *folderPage) Pager() (links pager) {
	w, start := p.window, p.folder
	start.Sort, start.After, start.Until = w.order, "", ""
	if until := w.previous(); until != "" {
		links.First, links.Previous = start.URL("objects"), start.URL("objects", "until", until)
	}
	if after := w.next(); after != "" {
		links.Next = start.URL("objects", "after", after)
	}
	if w.order != keyOrder && len(p.Entries) > 0 {
		links.From, links.To, links.Total = w.offset()+1, w.offset()+len(p.Entries), w.total
	}
	return links
}

// column is the head of a column. Sorted is its aria-sort.
type column struct{ URL, Sorted string }

// Column returns the head that sorts in one order, or in the opposite one if the page has that already.
func (p *folderPage) Column(first, opposite order) column {
	current, target := p.window.order, p.folder
	target.Sort, target.After, target.Until = first, "", ""
	if current == first {
		target.Sort = opposite
	}
	c := column{URL: target.URL("objects"), Sorted: "ascending"}
	if current != first && current != opposite {
		c.Sorted = "none"
	} else if current[0] == '-' {
		c.Sorted = "descending"
	}
	return c
}

// Icon returns the name of the entry's icon.
func (e entry) Icon() string {
	switch kind := kindOf(inlineType(e.Key, "")); {
	case e.IsFolder:
		return "folder"
	case kind == "image" || kind == "video":
		return kind
	}
	return "file"
}

func addFolder(r *web.Request, f folder) error {
	name := strings.Trim(r.PostFormValue("name"), "/ ")
	if err := checkPath(name); err != nil {
		return err
	}
	added := object{Bucket: f.Bucket, Key: f.Prefix + name + "/"}
	err := call(r, http.MethodPut, added.target(""), http.Header{"If-None-Match": {"*"}}, nil, nil)
	if err != nil && web.Status(err) != http.StatusPreconditionFailed {
		return err
	}
	return r.Redirect(added.Folder().URL("objects"))
}
