package route

import (
	"net/url"
	"strings"
)

// WithFormKey returns the request for the object that the form of a PostObject names. The key is checked like one in a
// path. The result has no query, because the form's signature does not cover it. Errors are *s3err.Error.
func (r *Request) WithFormKey(key string) (*Request, error) {
	object := &Request{Method: r.Method, Op: r.Op, Style: r.Style, Bucket: r.Bucket, Key: key, ForeignHost: r.ForeignHost}
	object.Path = strings.TrimSuffix(r.Path, "/") + "/" + key
	object.RawPath = (&url.URL{Path: object.Path}).EscapedPath()
	if !cleanText(key) {
		return nil, invalidURI(object.RawPath, "The key must be UTF-8 without NUL.")
	}
	if err := object.checkKey(); err != nil {
		return nil, err
	}
	return object, nil
}

// BucketOf returns the bucket that a request names, or "". It ignores the key and the query, so it also works for
// requests that Parse refuses.
func BucketOf(in Input) string {
	bucket, _ := bucketOfHost(in.Host, in.Domains)
	if bucket == "" {
		path, _, _ := strings.Cut(in.Target, "?")
		bucket, _, _ = strings.Cut(strings.TrimPrefix(path, "/"), "/")
	}
	if ValidBucketName(bucket) != nil {
		return ""
	}
	return bucket
}
