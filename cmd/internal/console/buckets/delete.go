package buckets

import (
	"fmt"
	"net/http"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/access"
)

// amount returns a text such as "3 objects (2 MiB)".
func amount(n int64, noun string, bytes int64) string {
	return fmt.Sprintf("%s (%s)", web.Plural(n, noun), web.Size(bytes))
}

// sizedBucket is a bucket with as much of its usage as the user may know.
type sizedBucket struct {
	bucket
	Size adminapi.BucketUsage
}

func (b bucket) withSize() sizedBucket { return sizedBucket{b, b.cfg.sizes(b.Context(), b)[b.Name]} }

// Contents describes what is known to keep the bucket from being deleted.
func (b sizedBucket) Contents() (all []string) {
	u := orZero(b.Size.Usage)
	if u.Objects > 0 {
		all = append(all, amount(u.Objects, "object", u.Bytes))
	}
	if u.Versions+u.Markers > 0 && !b.May("ListBucketVersions") {
		return append(all, "old versions or delete markers")
	}
	if u.Versions > 0 {
		all = append(all, amount(u.Versions, "old version", u.VersionBytes))
	}
	if u.Markers > 0 {
		all = append(all, web.Plural(u.Markers, "delete marker"))
	}
	return all
}

// MayEmpty reports whether the user may find and delete the objects of the whole bucket.
func (b bucket) MayEmpty() bool {
	return b.May("ListBucket") && b.permits(access.Simulation{Action: "s3:DeleteObject", Key: anyFile})
}

// confirmRemoval does not ask for the name of a bucket that is known to have objects.
func confirmRemoval(b bucket) error {
	if err := b.Require("s3:DeleteBucket", b.Name); err != nil {
		return err
	}
	sized := b.withSize()
	if len(sized.Contents()) > 0 {
		return b.Render("not-empty", sized)
	}
	ask := web.Confirmation{
		Title: "Delete bucket " + b.Name + "?", Text: "It has no objects or old versions. You will lose:",
		Lost:   []string{"Its policy, its rules and all its other settings", "Its name, which any account can then take"},
		Action: "Delete bucket", Phrase: b.Name, Back: b.settingsURL(),
	}
	if sized.Size.Usage == nil {
		ask.Text = "This works only if the bucket has no objects, old versions or delete markers. You will lose:"
	}
	if uploads := sized.Size.Uploads; uploads == nil {
		ask.Lost = append(ask.Lost, "Any unfinished uploads")
	} else if uploads.Count > 0 {
		ask.Lost = append(ask.Lost, amount(uploads.Count, "unfinished upload", uploads.Bytes))
	}
	return b.Confirm(ask)
}

func remove(b bucket) error {
	if !b.Confirmed() {
		return confirmRemoval(b)
	}
	if _, _, err := b.call(http.MethodDelete, "", nil, nil); err != nil {
		return err
	}
	return b.Done(b.Place("buckets"), "Deleted bucket "+b.Name+".")
}
