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
	// Deleted is "1" while the user also sees deleted objects.
	Deleted string
}

// object names a version of an object, by default the current one.
type object struct{ Bucket, Key, Version string }

func onFolder(handle func(*web.Request, folder) error) func(*web.Request) error {
	return func(r *web.Request) error {
		q := r.URL.Query()
		if s3utils.CheckValidBucketName(q.Get("bucket")) != nil {
			return web.Errorf(http.StatusBadRequest, "The address names no valid bucket.")
		}
		return handle(r, folder{q.Get("bucket"), q.Get("prefix"), q.Get("deleted")})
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
	return web.URL(page, append(params, "bucket", f.Bucket, "prefix", f.Prefix, "deleted", f.Deleted)...)
}

// Name returns the folder's own name, which is that of the bucket at the top.
func (f folder) Name() string { return web.Visible(baseName(cmp.Or(f.Prefix, f.Bucket))) }

// At returns another folder of the bucket.
func (f folder) At(prefix string) folder { return folder{f.Bucket, prefix, f.Deleted} }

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
