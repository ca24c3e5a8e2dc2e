package objects

import (
	"cmp"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"catena/cmd/internal/console/web"
	"catena/s3api/access"
	"catena/s3api/bucketsetting"
)

// moveKind is one of the actions that give objects new keys.
type moveKind struct {
	Page, Label, done     string
	KeepsSource, IsRename bool
}

var (
	renaming = moveKind{Page: "objects-rename", Label: "Rename", done: "Renamed", IsRename: true}
	moving   = moveKind{Page: "objects-move", Label: "Move", done: "Moved"}
	copying  = moveKind{Page: "objects-copy", Label: "Copy", done: "Copied", KeepsSource: true}
)

// moveForm asks where a selection goes.
type moveForm struct {
	moveKind
	selection
	To folder
	// NewName is that of the only item. Several items keep their paths below the folder of the page.
	NewName string

	r *web.Request
}

// readForm returns what the user has chosen so far. The destination begins as the place where the items are.
func (k moveKind) readForm(r *web.Request, s selection) moveForm {
	f := moveForm{moveKind: k, selection: s, To: folder{Bucket: cmp.Or(r.PostFormValue("to-bucket"), s.Bucket), Prefix: s.Prefix}, r: r}
	if len(s.items) == 1 {
		f.To.Prefix, f.NewName = path.Split(strings.TrimSuffix(s.items[0].Key, "/"))
	}
	if r.PostForm.Has("name") {
		f.NewName = r.PostFormValue("name")
	}
	if r.PostForm.Has("to") {
		f.To.Prefix = strings.TrimLeft(strings.TrimRight(r.PostFormValue("to"), "/")+"/", "/")
	}
	opened, err := url.QueryUnescape(r.PostFormValue("open"))
	if err == nil && r.PostForm.Has("open") {
		f.To.Prefix = opened
	}
	return f
}

func (k moveKind) showForm(r *web.Request, s selection) error {
	return r.Render("move", k.readForm(r, s))
}

// showAgain shows the form after an error, or the folder if the address is opened without its selection.
func (k moveKind) showAgain(r *web.Request) error {
	if r.Method == http.MethodPost {
		return onSelection(k.showForm)(r)
	}
	return onFolder(showFolder)(r)
}

// submit shows the form until its main button is pressed.
func (k moveKind) submit(r *web.Request, s selection) error {
	if !r.PostForm.Has("start") {
		return k.showForm(r, s)
	}
	f := k.readForm(r, s)
	m, err := f.plan()
	if err != nil {
		return err
	}
	if !r.Confirmed() && !r.PostForm.Has("progress") {
		if effects := f.sideEffects(m); len(effects) > 0 {
			return r.Confirm(web.Confirmation{Title: f.Title() + "?", Effects: effects, Safe: true, Action: k.Label, Back: s.URL("objects")})
		}
	}
	return m.run(r, s)
}

// plan checks the form, and returns the move that it describes.
func (f moveForm) plan() (*move, error) {
	if s3utils.CheckValidBucketName(f.To.Bucket) != nil {
		return nil, web.Errorf(http.StatusBadRequest, "%q is not the name of a bucket.", f.To.Bucket)
	}
	if !f.IsRename && f.To.Prefix != "" {
		if err := checkPath(strings.TrimSuffix(f.To.Prefix, "/")); err != nil {
			return nil, err
		}
	}
	m := &move{
		bulk: bulk{verb: f.done, noun: "object", step: 4 * parallelCopies}, keepsSource: f.KeepsSource,
		from: object{Bucket: f.Bucket, Key: f.Prefix}, to: object{Bucket: f.To.Bucket, Key: f.To.Prefix},
	}
	if len(f.items) == 1 {
		name, suffix := f.NewName, ""
		if f.items[0].IsFolder {
			name, suffix = strings.TrimSuffix(name, "/"), "/"
		}
		if err := checkPath(name); err != nil {
			return nil, err
		}
		m.from.Key = f.items[0].Key
		m.to.Key += name + suffix
	}
	return m, m.checkOverlap(f.items)
}

// sideEffects returns what the user may not expect of a move.
func (f moveForm) sideEffects(m *move) (effects []string) {
	add := func(applies bool, effect string) {
		if applies && !slices.Contains(effects, effect) {
			effects = append(effects, effect)
		}
	}
	expiries := readExpiries(f.r, m.to.Bucket)
	for _, e := range f.samples() {
		source := e.sample()
		for _, x := range expiries {
			add(x.covers(m.destination(source.Key)) && !x.covers(source), x.warning)
		}
		wasPublic, isPublic := f.r.IsPublic(source.Bucket, source.Key), f.r.IsPublic(m.to.Bucket, m.destination(source.Key).Key)
		add(!wasPublic && isPublic, "The destination is public. Anybody will be able to read what is private now.")
		add(wasPublic && !isPublic && !f.KeepsSource, "What is public now will be private under its new name. Public links will stop working.")
		add(wasPublic && isPublic && !f.KeepsSource, "Public links will change, and the present ones will stop working.")
	}
	for _, item := range f.items {
		if item.IsFolder {
			exists, _ := f.To.At(m.destination(item.Key).Key).hasKeys(f.r, false) // merging replaces nothing, so a doubt needs no warning
			add(!f.KeepsSource && f.r.IsPublic(item.Bucket, item.sample().Key),
				"The old folder stays public, also for files that are uploaded there later. To end that, make it private in the bucket's Settings.")
			add(exists, "The destination has a folder of this name, and the two will be merged. If an earlier attempt was interrupted, this continues it.")
		}
	}
	isSuspended := versioning(f.r, m.to.Bucket) == minio.Suspended || !f.KeepsSource && versioning(f.r, f.Bucket) == minio.Suspended
	add(isSuspended, "Versioning is suspended. Each name that is written or deleted loses "+nullVersion+".")
	add(hasLocks(f.r, f.Bucket) || hasLocks(f.r, m.to.Bucket),
		"Retentions and legal holds stay with the versions under the old name. The new objects get the default retention of their bucket, if it has one.")
	return effects
}

// samples returns the items and their first objects, because a policy or an ACL can publish only a part of a folder.
func (f moveForm) samples() []entry {
	samples := slices.Clone(f.items)
	_ = f.walk(f.r, false, "", func(batch []entry) error { // the move itself reports errors
		samples = append(samples, batch...)
		if len(samples) > maxBatch {
			return errEnough
		}
		return nil
	})
	return samples
}

// Title returns the action with what it acts on.
func (f moveForm) Title() string { return f.Label + " " + f.title() }

// Items returns the selected entries.
func (f moveForm) Items() []entry { return f.items }

// HasVersions reports whether the items can have old versions.
func (f moveForm) HasVersions() bool { return versioning(f.r, f.Bucket) != "" }

// HasSeveral reports whether the selection can be more than one object.
func (f moveForm) HasSeveral() bool { return len(f.items) > 1 || f.items[0].IsFolder }

// HasACLs reports whether the user can tell that the objects may have ACLs.
func (f moveForm) HasACLs() bool {
	setting := bucketsetting.Ownership
	if !f.r.Allows(setting.GetAction, f.Bucket) {
		return false
	}
	var doc struct {
		Ownership access.Ownership `xml:"Rule>ObjectOwnership"`
	}
	err := call(f.r, http.MethodGet, "/"+f.Bucket+"?"+setting.Query+"=", nil, nil, &doc)
	return err == nil && doc.Ownership != access.BucketOwnerEnforced || web.Code(err) == string(setting.NotSet)
}

// Buckets returns suggestions for the destination.
func (f moveForm) Buckets() []string { return writableBuckets(f.r) }

// Subfolders returns suggestions from the beginning of the destination. The user can type any other folder.
func (f moveForm) Subfolders() []entry {
	if s3utils.CheckValidBucketName(f.To.Bucket) != nil {
		return nil
	}
	entries, _, _ := listing{bucket: f.To.Bucket, prefix: f.To.Prefix, byFolder: true, limit: maxBatch}.page(f.r) // the move itself reports errors
	slices.SortFunc(entries, compareNames)
	return slices.DeleteFunc(entries, func(e entry) bool {
		return !e.IsFolder || slices.ContainsFunc(f.items, func(item entry) bool { return item.object == e.object })
	})
}

// writableBuckets returns those among the user's first buckets to which they may upload.
func writableBuckets(r *web.Request) (names []string) {
	if !r.Allows("s3:ListAllMyBuckets", "") {
		return nil
	}
	buckets, _ := r.S3().ListBuckets(r.Context()) // these are only suggestions
	for _, b := range buckets[:min(len(buckets), pageSize)] {
		top := folder{Bucket: b.Name}
		if top.entry().sample().allows(r, "s3:PutObject") {
			names = append(names, b.Name)
		}
	}
	return names
}
