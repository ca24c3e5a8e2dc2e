package objects

import (
	"cmp"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"catena/cmd/internal/console/web"
	"catena/s3api/bucketsetting"
)

// This file has the calls for which minio-go does not fit: it lists no single pages, and refuses some valid keys and tags.

// maxBatch is the most keys that S3 lists or deletes in one request.
const maxBatch = 1000

// call makes a request, and decodes the response into out unless that is nil.
func call(r *web.Request, method, target string, header http.Header, body []byte, out any) error {
	res, err := r.Send(r.Context(), "s3", method, target, header, body)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if out == nil {
		_, err = io.Copy(io.Discard, res.Body)
		return err
	}
	return xml.NewDecoder(res.Body).Decode(out)
}

func (o object) get(r *web.Request, header http.Header) (*http.Response, error) {
	return r.Send(r.Context(), "s3", http.MethodGet, o.target(""), header, nil)
}

// head describes a version.
type head struct {
	http.Header
	Size     int64
	Modified time.Time
}

// ETag returns the ETag without its quotes.
func (h *head) ETag() string { return strings.Trim(h.Get("ETag"), `"`) }

// Encryption describes how the version is encrypted.
func (h *head) Encryption() string {
	if _, key, ok := strings.Cut(h.Get(encrypt.SseKmsKeyID), ":key/"); ok {
		return "SSE-KMS, key " + key
	} else if h.Get(encrypt.SseGenericHeader) != "" {
		return "SSE-S3"
	}
	return "None"
}

// lacksKey reports whether a GET has failed because the object has SSE-C or a disabled key.
func lacksKey(err error) bool {
	return web.Code(err) == "InvalidRequest" || strings.HasPrefix(web.Code(err), "KMS.")
}

func (o object) head(r *web.Request) (*head, error) {
	res, err := r.Send(r.Context(), "s3", http.MethodHead, o.target(""), nil, nil)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	modified, err := http.ParseTime(res.Header.Get("Last-Modified"))
	return &head{res.Header, res.ContentLength, modified}, err
}

// explain returns the reason for the failure of a HEAD, whose response has only a status.
func (o object) explain(r *web.Request, headErr error) error {
	_, err := readText(r, o)
	if web.Status(err) == web.Status(headErr) {
		return err
	}
	return headErr
}

func (o object) delete(r *web.Request) error {
	return call(r, http.MethodDelete, o.target(""), nil, nil, nil)
}

// copyToCurrent makes a copy of the version the current one, with the same storage class and encryption.
func (o object) copyToCurrent(r *web.Request, header http.Header) error {
	h, err := o.head(r)
	if err != nil {
		return err
	}
	copyHeaders(header, h.Header, storageHeaders...)
	_, err = o.copyTo(r, o.Current().target(""), header)
	return err
}

const classHeader = "X-Amz-Storage-Class"

// storageHeaders say how an object is stored. A copy shares the bytes of its source only if it repeats them.
var storageHeaders = []string{classHeader, encrypt.SseGenericHeader, encrypt.SseKmsKeyID, "X-Amz-Server-Side-Encryption-Bucket-Key-Enabled"}

// copyTo copies the version to an object or a part. Only an ETag in the response proves that the copy exists.
func (o object) copyTo(r *web.Request, target string, header http.Header) (etag string, err error) {
	header.Set("X-Amz-Copy-Source", o.target(""))
	var doc struct{ ETag, Message string } // a slow copy can fail after its status was sent
	if err := call(r, http.MethodPut, target, header, nil, &doc); err != nil {
		return "", err
	}
	if doc.ETag == "" {
		return "", web.Errorf(http.StatusServiceUnavailable, "The copy has failed. %s", doc.Message)
	}
	return strings.Trim(doc.ETag, `"`), nil
}

// entry is an object, a version, a delete marker or a folder in a listing.
type entry struct {
	object
	Size                         int64
	Modified                     time.Time
	IsLatest, IsMarker, IsFolder bool
}

// listing asks for one page of entries.
type listing struct {
	bucket, prefix        string
	byFolder, hasVersions bool
	limit                 int
	// from is a continuation token, or the key before the first one if hasVersions is set.
	from, fromVersion string
	// startAfter is the key before the first one while from is empty.
	startAfter string
}

func (l listing) target() string {
	q := url.Values{"prefix": {l.prefix}, "encoding-type": {"url"}, "max-keys": {strconv.Itoa(l.limit)}}
	setIfGiven := func(name, value string) {
		if value != "" {
			q.Set(name, value)
		}
	}
	if l.byFolder {
		q.Set("delimiter", "/")
	}
	if l.hasVersions {
		q.Set("versions", "")
		setIfGiven("key-marker", cmp.Or(l.from, l.startAfter))
		setIfGiven("version-id-marker", l.fromVersion)
	} else {
		q.Set("list-type", "2")
		setIfGiven("continuation-token", l.from)
		setIfGiven("start-after", l.startAfter)
	}
	return "/" + l.bucket + "?" + s3utils.QueryEncode(q)
}

// encodedKey is a key in a listing with encoding-type=url.
type encodedKey string

func (k *encodedKey) UnmarshalText(text []byte) error {
	s, err := url.QueryUnescape(string(text))
	*k = encodedKey(s)
	return err
}

// page returns the folders and then the other entries of a page. next is nil after the last one.
func (l listing) page(r *web.Request) (entries []entry, next *listing, err error) {
	var doc struct {
		IsTruncated           bool
		NextContinuationToken string
		NextKeyMarker         encodedKey
		NextVersion           string       `xml:"NextVersionIdMarker"`
		Folders               []encodedKey `xml:"CommonPrefixes>Prefix"`
		// Versions and delete markers alternate, and their order matters.
		Others []struct {
			XMLName      xml.Name
			Key          encodedKey
			Version      string `xml:"VersionId"`
			IsLatest     bool
			Size         int64
			LastModified time.Time
		} `xml:",any"`
	}
	if err := call(r, http.MethodGet, l.target(), nil, nil, &doc); err != nil {
		return nil, nil, err
	}
	for _, prefix := range doc.Folders {
		entries = append(entries, entry{object: object{Bucket: l.bucket, Key: string(prefix)}, IsFolder: true, IsLatest: true})
	}
	for _, e := range doc.Others {
		if e.Key != "" {
			entries = append(entries, entry{
				object: object{l.bucket, string(e.Key), e.Version}, Size: e.Size, Modified: e.LastModified,
				IsLatest: e.IsLatest || !l.hasVersions, IsMarker: e.XMLName.Local == "DeleteMarker",
			})
		}
	}
	if !doc.IsTruncated {
		return entries, nil, nil
	}
	l.from, l.fromVersion = cmp.Or(doc.NextContinuationToken, string(doc.NextKeyMarker)), doc.NextVersion
	return entries, &l, nil
}

// hasKeys reports whether the folder has any object, or any version.
func (f folder) hasKeys(r *web.Request, hasVersions bool) (bool, error) {
	for l := (&listing{bucket: f.Bucket, prefix: f.Prefix, hasVersions: hasVersions, limit: 1}); l != nil; {
		entries, next, err := l.page(r)
		if err != nil || len(entries) > 0 {
			return len(entries) > 0, err
		}
		l = next
	}
	return false, nil
}

// versions returns a page of the versions of one key, newest first. next is the value of after for the next page, or empty.
func (o object) versions(r *web.Request, after string) (versions []entry, next string, err error) {
	l := listing{bucket: o.Bucket, prefix: o.Key, hasVersions: true, limit: pageSize}
	if after != "" {
		l.from, l.fromVersion = o.Key, after
	}
	versions, more, err := l.page(r)
	if more != nil && more.from == o.Key {
		next = more.fromVersion
	}
	return slices.DeleteFunc(versions, func(e entry) bool { return e.Key != o.Key }), next, err
}

// versionsUntil returns the value of after for the page that ends with a version. If that is gone, the result names the first page.
// S3 lists only forward, so this reads all newer versions, and keeps a page of them.
func (o object) versionsUntil(r *web.Request, until string) (after string, err error) {
	var newer []string
	err = entry{object: o}.walk(r, true, "", func(batch []entry) error {
		for _, e := range batch {
			if e.Version == until {
				return errEnough
			}
			newer = append(newer, e.Version)
			newer = newer[max(len(newer)-pageSize, 0):]
		}
		return nil
	})
	switch {
	case !errors.Is(err, errEnough):
		return "", err
	case len(newer) < pageSize:
		return "", nil
	}
	return newer[0], nil
}

// versioning returns "Enabled", "Suspended", "" if the bucket has never had versions, or versioningUnknown.
func versioning(r *web.Request, bucket string) string {
	if r.Allows(bucketsetting.Versioning.GetAction, bucket) {
		if c, err := r.S3().GetBucketVersioning(r.Context(), bucket); err == nil {
			return c.Status
		}
	}
	return versioningUnknown
}

const versioningUnknown = "unknown"
