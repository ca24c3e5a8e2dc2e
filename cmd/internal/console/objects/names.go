package objects

import (
	"cmp"
	"net/http"
	"net/url"
	"path"
	"strings"

	"github.com/minio/minio-go/v7/pkg/s3utils"

	"catena/cmd/internal/console/web"
	"catena/s3api/access"
	"catena/s3api/policy"
)

// folder names the keys with a prefix, which is empty or ends with a slash.
type folder struct {
	Bucket, Prefix string
	view
}

// view is what the user sees of a folder. Every action carries it in its address, and so returns to the same place.
type view struct {
	// Deleted is "1" while the user also sees deleted objects, and Below while they see the content of subfolders.
	Deleted, Below string
	Search         string
	Sort           order
	// After is the cursor before the page, or Until that of its last entry.
	After, Until string
}

// object names a version of an object, by default the current one.
type object struct{ Bucket, Key, Version string }

// folderOf returns the folder and the view that the address names.
func folderOf(r *web.Request) folder {
	q := r.URL.Query()
	v := view{
		Deleted: q.Get("deleted"), Below: q.Get("below"), Search: q.Get("search"),
		Sort: order(q.Get("sort")), After: q.Get("after"), Until: q.Get("until"),
	}
	return folder{Bucket: q.Get("bucket"), Prefix: q.Get("prefix"), view: v}
}

func onFolder(handle func(*web.Request, folder) error) func(*web.Request) error {
	return func(r *web.Request) error {
		f := folderOf(r)
		if s3utils.CheckValidBucketName(f.Bucket) != nil {
			return web.Errorf(http.StatusBadRequest, "The address names no valid bucket.")
		}
		return handle(r, f)
	}
}

func onObject(handle func(*web.Request, object) error) func(*web.Request) error {
	return onFolder(func(r *web.Request, f folder) error {
		q := r.URL.Query()
		if q.Get("key") == "" { // the request would go to the bucket
			return web.Errorf(http.StatusBadRequest, "The address names no object.")
		}
		return handle(r, object{f.Bucket, q.Get("key"), q.Get("version")})
	})
}

// baseName returns the last element of a key or prefix. Unlike path.Base, it gives no meaning to dots and repeated slashes.
func baseName(key string) string {
	_, name := path.Split(strings.TrimSuffix(key, "/"))
	return cmp.Or(name, "/")
}

// URL returns the address of a page about the folder.
func (f folder) URL(page string, params ...any) string {
	params = append(params, "deleted", f.Deleted, "below", f.Below, "search", f.Search, "sort", f.Sort, "after", f.After, "until", f.Until)
	return web.URL(page, append(params, "bucket", f.Bucket, "prefix", f.Prefix)...)
}

// Name returns the folder's own name, which is that of the bucket at the top.
func (f folder) Name() string { return web.Visible(baseName(cmp.Or(f.Prefix, f.Bucket))) }

// At returns another folder of the bucket.
func (f folder) At(prefix string) folder {
	return folder{Bucket: f.Bucket, Prefix: prefix, view: view{Deleted: f.Deleted}}
}

// entry returns the folder as a listing has it.
func (f folder) entry() entry {
	return entry{object: object{Bucket: f.Bucket, Key: f.Prefix}, IsFolder: true, IsLatest: true}
}

// PathTo returns the name of an entry at any depth below the folder.
func (f folder) PathTo(e entry) string {
	return cmp.Or(web.Visible(strings.TrimSuffix(strings.TrimPrefix(e.Key, f.Prefix), "/")), e.Name())
}

// sample returns the object on which to predict a decision about the entry. For a folder, that is a new one in it.
func (e entry) sample() object {
	if e.IsFolder {
		return object{Bucket: e.Bucket, Key: e.Key + "new"}
	}
	return e.Current()
}

// allowsListing reports whether to offer an action that lists all keys below the folder.
func (f folder) allowsListing(r *web.Request, action string) bool {
	d, err := r.DecideS3(access.Simulation{Action: action, Bucket: f.Bucket, Keys: policy.Keys{"s3:prefix": {f.Prefix}}})
	return err != nil || d.Effect == policy.Allow
}

// checkPath returns an error unless each element of a path that the user has typed is a usable name.
func checkPath(typed string) error {
	for name := range strings.SplitSeq(typed, "/") {
		if name == "" || name == "." || name == ".." {
			return web.Errorf(http.StatusBadRequest, `A name cannot be empty, "." or "..", which many clients cannot address.`)
		}
	}
	return nil
}

// Parents returns the folders above f, from the top.
func (f folder) Parents() (parents []folder) {
	prefix := ""
	for name := range strings.SplitAfterSeq(f.Prefix, "/") {
		if prefix != f.Prefix {
			parents = append(parents, f.At(prefix))
		}
		prefix += name
	}
	return parents
}

// URL returns the address of a page about the object.
func (o object) URL(page string, params ...any) string {
	return web.URL(page, append(params, "bucket", o.Bucket, "key", o.Key, "version", o.Version)...)
}

// Name returns the name of the object within its folder.
func (o object) Name() string { return web.Visible(baseName(o.Key)) }

// Folder returns the folder that contains the object.
func (o object) Folder() folder {
	prefix, _ := path.Split(o.Key)
	return folder{Bucket: o.Bucket, Prefix: prefix}
}

// Current returns the object without a version.
func (o object) Current() object { return object{Bucket: o.Bucket, Key: o.Key} }

// target returns the path and query of an S3 request.
func (o object) target(subresource string) string {
	q := url.Values{}
	if subresource != "" {
		q.Set(subresource, "")
	}
	if o.Version != "" {
		q.Set("versionId", o.Version)
	}
	return strings.TrimSuffix("/"+o.Bucket+"/"+s3utils.EncodePath(o.Key)+"?"+s3utils.QueryEncode(q), "?")
}

// allows reports whether to offer an action. The gateway decides again when the user asks for it.
func (o object) allows(r *web.Request, action string) bool {
	d, err := r.DecideS3(access.Simulation{Action: action, Bucket: o.Bucket, Key: o.Key})
	return err != nil || d.Effect == policy.Allow
}
