package s3api

import (
	"sort"
	"strings"

	"catena/s3api/body"
	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/s3err"
)

// maxUserMeta is the maximum total size of the names and values of x-amz-meta-*, as at Amazon.
const maxUserMeta = 2048

// maxStoredHeaders is the maximum total size of all headers that are stored with an object. The limit of a request's
// header lines does not ensure it, because a presigned URL can have headers in its query.
const maxStoredHeaders = 8 << 10

const metaPrefix = "x-amz-meta-"

// metaOf returns the metadata of the object that a request creates.
func (a *API) metaOf(req *edge.Request) (objects.Meta, error) {
	m, err := headerMeta(req)
	if err != nil {
		return m, err
	}
	m.Owner, m.ACL = permitOf(req).NewOwner(), string(permitOf(req).ACL())
	if m.Encryption, err = a.encryptionOf(req); err != nil {
		return m, err
	}
	if m.Tags, err = parseTagHeader(req); err != nil {
		return m, err
	}
	m.Lock, err = parseLockHeaders(req, a.cfg.Clock)
	return m, err
}

// headerMeta is like metaOf, but leaves out owner, ACL, encryption, tags and lock.
func headerMeta(req *edge.Request) (objects.Meta, error) {
	m := objects.Meta{
		StorageClass: storageClassOf(req),
		Headers: objects.Headers{
			ContentType:        req.Header.Joined("content-type"),
			ContentEncoding:    body.StripAWSChunked(req.Header.Joined("content-encoding")),
			ContentDisposition: req.Header.Joined("content-disposition"),
			ContentLanguage:    req.Header.Joined("content-language"),
			CacheControl:       req.Header.Joined("cache-control"),
			Expires:            req.Header.Get("expires"),
		},
	}
	var err error
	if m.Headers.WebsiteRedirect, err = redirectOf(req); err != nil {
		return m, err
	}
	if err := userMeta(req, &m); err != nil {
		return m, err
	}
	if size := storedHeaderSize(m); size > maxStoredHeaders {
		return m, metadataTooLarge(size, maxStoredHeaders)
	}
	return m, nil
}

func storedHeaderSize(m objects.Meta) int {
	h := m.Headers
	size := len(h.ContentType) + len(h.ContentEncoding) + len(h.ContentDisposition) + len(h.ContentLanguage) +
		len(h.CacheControl) + len(h.Expires) + len(h.WebsiteRedirect)
	for name, value := range m.User {
		size += len(name) + len(value)
	}
	return size
}

func metadataTooLarge(size, limit int) error {
	return s3err.New(s3err.MetadataTooLarge).With("MaxSizeAllowed", itoa(int64(limit))).With("Size", itoa(int64(size)))
}

// redirectOf returns the website redirect of a request, or "" if it has none.
func redirectOf(req *edge.Request) (string, error) {
	const name = "x-amz-website-redirect-location"
	r := req.Header.Get(name)
	if r != "" && !validRedirect(r) {
		return "", s3err.InvalidArg(name, r, "The website redirect location must have a prefix of 'http://' or 'https://' or '/'.")
	}
	return r, nil
}

func validRedirect(s string) bool {
	return len(s) <= 2048 && (strings.HasPrefix(s, "/") || strings.HasPrefix(s, "http://") || strings.HasPrefix(s, "https://"))
}

func userMeta(req *edge.Request, m *objects.Meta) error {
	size := 0
	req.Header.WithPrefix(metaPrefix, func(name, value string) {
		name = name[len(metaPrefix):]
		if m.User == nil {
			m.User = map[string]string{}
		}
		if old, ok := m.User[name]; ok { // a repeated header is one list (RFC 9110 5.3)
			value = old + "," + value
			size -= len(name) + len(old)
		}
		m.User[name] = value
		size += len(name) + len(value)
	})
	if _, empty := m.User[""]; empty {
		return s3err.InvalidArg(metaPrefix, "", "A metadata header has no name.")
	}
	if size > maxUserMeta {
		return metadataTooLarge(size, maxUserMeta)
	}
	return nil
}

// setMeta sets the stored headers of an object on a GET or HEAD response.
func setMeta(r *edge.Response, m objects.Meta) {
	h := m.Headers
	if h.ContentType == "" {
		h.ContentType = "binary/octet-stream"
	}
	for _, f := range []edge.Header{
		{Name: "Content-Type", Value: h.ContentType},
		{Name: "Content-Encoding", Value: h.ContentEncoding},
		{Name: "Content-Disposition", Value: h.ContentDisposition},
		{Name: "Content-Language", Value: h.ContentLanguage},
		{Name: "Cache-Control", Value: h.CacheControl},
		{Name: "Expires", Value: h.Expires},
		{Name: "x-amz-website-redirect-location", Value: h.WebsiteRedirect},
	} {
		if f.Value != "" {
			r.Set(f.Name, f.Value)
		}
	}
	names := make([]string, 0, len(m.User))
	for name := range m.User {
		names = append(names, name)
	}
	sort.Strings(names)
	for _, name := range names {
		r.Set(metaPrefix+name, m.User[name])
	}
	if m.StorageClass != "" && m.StorageClass != "STANDARD" {
		r.Set(classHeader, m.StorageClass)
	}
	if len(m.Tags) > 0 {
		r.SetInt("x-amz-tagging-count", int64(len(m.Tags)))
	}
	setLock(r, m.Lock)
}

// overrideHeaders applies the response-* parameters. An empty one keeps the stored header.
func overrideHeaders(req *edge.Request, r *edge.Response) {
	for _, o := range []struct{ param, header string }{
		{"response-content-type", "Content-Type"},
		{"response-content-language", "Content-Language"},
		{"response-expires", "Expires"},
		{"response-cache-control", "Cache-Control"},
		{"response-content-disposition", "Content-Disposition"},
		{"response-content-encoding", "Content-Encoding"},
	} {
		if v := req.Query.Get(o.param); v != "" {
			r.Set(o.header, v)
		}
	}
}
