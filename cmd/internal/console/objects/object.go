package objects

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"catena/cmd/internal/console/web"
	"catena/s3api/access"
	"catena/s3api/policy"
)

type objectPage struct {
	object
	// Head is nil if the object is deleted, or cannot be read.
	Head *head
	// Kind is a result of kindOf. The preview is set if there is none, and the object is a text.
	Kind string
	preview
	Versions []entry
	// After is the version before this page of versions, and Older the one before the next page.
	After, Older string
	Tags         []pair
	Lock         *lock
	// Each part of the page needs another permission, and fails alone.
	ReadErr, VersionsErr, TagsErr error

	r *web.Request
}

func showObject(r *web.Request, o object) error {
	p := objectPage{object: o, r: r}
	if versioning(r, o.Bucket) != "" {
		p.VersionsErr = p.readVersions()
		if web.IsDenied(p.VersionsErr) {
			p.VersionsErr = nil
		}
	}
	p.Head, p.ReadErr = o.head(r)
	switch status := web.Status(p.ReadErr); {
	case p.ReadErr == nil:
		p.readDetails()
	case status == http.StatusForbidden:
	case status == http.StatusBadRequest: // only a GET says why
		if _, p.ReadErr = readText(r, o); !lacksKey(p.ReadErr) {
			return cmp.Or(p.ReadErr, web.Errorf(http.StatusConflict, "The object has just changed. Reload the page."))
		}
	case status != http.StatusNotFound && status != http.StatusMethodNotAllowed: // the latter is for a delete marker
		return p.ReadErr
	case len(p.Versions) == 0:
		return web.Errorf(http.StatusNotFound, "There is no object %s in %s.", web.Visible(o.Key), o.Bucket)
	default:
		p.ReadErr = nil
	}
	return r.Render("object", p)
}

// readVersions lists the page of versions that the address names.
func (p *objectPage) readVersions() (err error) {
	p.After = p.r.FormValue("after")
	if until := p.r.FormValue("until"); until != "" {
		p.After, err = p.versionsUntil(p.r, until)
		if err != nil {
			return err
		}
	}
	p.Versions, p.Older, err = p.versions(p.r, p.After)
	return err
}

func (p *objectPage) readDetails() {
	if p.Head.Size > 0 {
		if p.Kind = kindOf(inlineType(p.Key, p.Head.Get("Content-Type"))); p.Kind == "" {
			p.preview, p.ReadErr = readText(p.r, p.object)
		}
	}
	if p.AllowsForVersion("s3:GetObjectTagging") {
		p.Tags, p.TagsErr = readTags(p.r, p.object)
	}
	p.Lock = readLock(p.r, p.object, p.Head)
}

// Allows reports whether to offer an action.
func (p objectPage) Allows(action string) bool { return p.allows(p.r, action) }

// AllowsForVersion is like Allows for an action that has another name if the request names a version.
func (p objectPage) AllowsForVersion(action string) bool {
	if p.Version != "" {
		action = strings.Replace(action, "Object", "ObjectVersion", 1)
	}
	return p.Allows(action)
}

// MayCopy reports whether the user has a place for a copy.
func (p objectPage) MayCopy() bool { return p.Allows("s3:PutObject") || len(writableBuckets(p.r)) > 0 }

// MayList reports whether to offer the other files of the folder.
func (p objectPage) MayList() bool {
	keys := policy.Keys{"s3:prefix": {p.Folder().Prefix}, "s3:delimiter": {"/"}}
	d, err := p.r.DecideS3(access.Simulation{Action: "s3:ListBucket", Bucket: p.Bucket, Keys: keys})
	return err != nil || d.Effect == policy.Allow
}

// PermanentLink returns the address of a public object, or "".
func (p objectPage) PermanentLink() string { return permanentLink(p.r, p.object, p.Head) }

// IsS3Local reports whether that address works only on the server itself.
func (p objectPage) IsS3Local() bool { return isS3Local(p.r) }

// NeedsCustomerKey reports whether the object has SSE-C.
func (p objectPage) NeedsCustomerKey() bool { return p.Head == nil && lacksKey(p.ReadErr) }

// IsTextCut reports whether Text is only the beginning.
func (p objectPage) IsTextCut() bool { return p.Head.Size > maxText }

// Rows returns the rows of the form that posts to a page: what was typed if it was refused, or else the stored ones.
func (p objectPage) Rows(page string, stored []pair) []pair {
	if p.r.URL.Path == "/"+page {
		stored = postedPairs(p.r)
	}
	return append(slices.Clip(stored), pair{})
}

// nullVersion is what any write replaces while versioning is suspended, even if it is not the current version.
const nullVersion = "the version that was written without versioning, if there is one"

func restoreVersion(r *web.Request, o object) error {
	back := o.Current().URL("object")
	if !r.Confirmed() && versioning(r, o.Bucket) != minio.Enabled {
		return r.Confirm(web.Confirmation{
			Title: "Restore this version of " + o.Name() + "?", Text: "While versioning is suspended, you will lose:",
			Lost: []string{nullVersion}, Action: "Restore", Back: back,
		})
	}
	if err := o.copyToCurrent(r, http.Header{}); err != nil {
		return err
	}
	return r.Done(back, "A copy of that version is now the current one.")
}

func confirmVersionDeletion(r *web.Request, o object, back string) error {
	ask := web.Confirmation{
		Title: "Delete a version of " + o.Name() + "?", Lost: []string{"version " + o.Version}, Action: "Delete version", Back: back,
		Text: "If it is the current version, the one before it takes its place. This cannot be undone. You will lose:",
	}
	h, err := o.head(r)
	if err == nil {
		ask.TimeIntro, ask.Time = "It was written on", h.Modified
		ask.Lost = []string{"this version (" + web.Size(h.Size) + ")"}
	} else if web.Status(err) == http.StatusMethodNotAllowed {
		ask.Lost = []string{"a delete marker, which has no data"}
	}
	return r.Confirm(ask)
}

func deleteVersion(r *web.Request, o object) error {
	if o.Version == "" {
		return web.Errorf(http.StatusBadRequest, "The address names no version.")
	}
	back := o.Current().URL("object")
	if !r.Confirmed() {
		return confirmVersionDeletion(r, o, back)
	}
	if err := o.delete(r); err != nil {
		return err
	}
	if left, _, err := o.versions(r, ""); err != nil || len(left) == 0 {
		back = o.Folder().URL("objects")
	}
	return r.Done(back, "Deleted the version.")
}
