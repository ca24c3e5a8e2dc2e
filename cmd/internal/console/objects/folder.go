package objects

import (
	"net/http"
	"path"
	"slices"
	"strings"

	"catena/cmd/internal/console/web"
)

// pageSize is the number of entries on a page. A page makes one listing of that size, however many keys the bucket has.
const pageSize = 100

type folderPage struct {
	folder
	Search  string
	Entries []entry
	// From and Next are where this page and the next one begin.
	From, Next string
	// IsDenied is set if the user may not list the folder. Uploads, or a folder below it, may be allowed.
	IsDenied    bool
	HasVersions bool

	r *web.Request
}

func showFolder(r *web.Request, f folder) error {
	q := r.URL.Query()
	p := folderPage{folder: f, From: q.Get("from"), r: r}
	l := listing{bucket: f.Bucket, prefix: f.Prefix + q.Get("search"), byFolder: true, hasVersions: f.Deleted != "", limit: pageSize, from: p.From}
	p.Prefix, p.Search = path.Split(l.prefix)
	entries, next, err := l.page(r)
	if p.IsDenied = web.IsDenied(err); err != nil && !p.IsDenied {
		return err
	}
	if next != nil {
		p.Next = next.from
	}
	// An empty object with the name of the folder only makes the folder exist.
	p.Entries = slices.DeleteFunc(entries, func(e entry) bool { return !e.IsLatest || e.Key == p.Prefix && e.Size == 0 })
	p.HasVersions = versioning(r, f.Bucket) != ""
	if l.hasVersions && !p.IsDenied {
		markDeletedFolders(r, l, p.Entries)
	}
	return r.Render("folder", p)
}

// markDeletedFolders finds the folders in a page of versions that a listing of objects lacks. If in doubt, it marks nothing.
func markDeletedFolders(r *web.Request, l listing, entries []entry) {
	l.hasVersions, l.from, l.startAfter, l.limit = false, "", l.from, 2*pageSize
	live, more, err := l.page(r)
	isLive, last := map[string]bool{}, ""
	for _, e := range live {
		isLive[e.Key], last = true, max(last, e.Key)
	}
	for i, e := range entries {
		if err == nil && e.IsFolder && !isLive[e.Key] && (more == nil || e.Key < last) {
			entries[i].IsMarker = true
		}
	}
}

// Allows reports whether to offer an action for the folder, or for anything on the page.
func (p folderPage) Allows(action string) bool {
	return object{Bucket: p.Bucket, Key: p.Prefix + "new"}.allows(p.r, action) ||
		slices.ContainsFunc(p.Entries, func(e entry) bool { return e.allows(p.r, action) })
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
	if slices.ContainsFunc(strings.Split(name, "/"), func(s string) bool { return s == "" || s == "." || s == ".." }) {
		return web.Errorf(http.StatusBadRequest, `A folder needs a name other than "." and "..", which many clients cannot address.`)
	}
	added := object{Bucket: f.Bucket, Key: f.Prefix + name + "/"}
	err := call(r, http.MethodPut, added.target(""), http.Header{"If-None-Match": {"*"}}, nil, nil)
	if err != nil && web.Status(err) != http.StatusPreconditionFailed {
		return err
	}
	return r.Redirect(added.Folder().URL("objects"))
}
