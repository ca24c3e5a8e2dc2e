package audit

import (
	"net/textproto"
	"strings"
	"time"
)

// HTTP describes a request as the client has sent it, and its response. Its methods keep only the headers and parameters that are
// known not to be secret, because a list of secret ones would miss the next kind of token.
type HTTP struct {
	Host string
	// Path is decoded. Like Bucket and Key, it is empty if the request has no route.
	Path, Bucket, Key                    string
	Query, RequestHeader, ResponseHeader map[string]string
	// FirstByte and Total are the times until the start and the end of the response.
	FirstByte, Total time.Duration
}

// publicHeaders has the usual spelling for each name in lower case. It omits Referer, which can be a presigned URL, and the
// user's metadata, in which clients keep sealed keys.
var publicHeaders = func() map[string]string {
	names := map[string]string{"etag": "ETag"}
	for name := range strings.FieldsSeq(`accept accept-encoding cache-control content-encoding content-length content-range content-type
		if-match if-modified-since if-none-match if-unmodified-since last-modified origin range user-agent x-forwarded-for x-real-ip
		x-amz-acl x-amz-bypass-governance-retention x-amz-copy-source x-amz-copy-source-range x-amz-date x-amz-decoded-content-length
		x-amz-delete-marker x-amz-metadata-directive x-amz-object-lock-legal-hold x-amz-object-lock-mode x-amz-object-lock-retain-until-date
		x-amz-request-id x-amz-server-side-encryption x-amz-server-side-encryption-aws-kms-key-id
		x-amz-server-side-encryption-customer-algorithm x-amz-storage-class x-amz-version-id x-minio-force-delete`) {
		names[name] = textproto.CanonicalMIMEHeaderKey(name)
	}
	return names
}()

// AddParam keeps a parameter of the query, unless it may be secret.
func (h *HTTP) AddParam(name, value string) {
	switch name {
	case "delimiter", "encoding-type", "key-marker", "list-type", "marker", "max-keys", "partNumber", "prefix", "start-after", "uploadId",
		"versionId", "X-Amz-Algorithm", "X-Amz-Date", "X-Amz-Expires":
		add(&h.Query, name, value)
	}
}

// AddRequestHeader keeps a header of the request, unless it may be secret.
func (h *HTTP) AddRequestHeader(name, value string) {
	name = publicHeaders[strings.ToLower(name)]
	if name == "X-Amz-Copy-Source" { // a client may give a presigned URL by mistake
		value, _, _ = strings.Cut(value, "?")
	}
	add(&h.RequestHeader, name, value)
}

// AddResponseHeader keeps a header of the response, unless it may be secret.
func (h *HTTP) AddResponseHeader(name, value string) {
	add(&h.ResponseHeader, publicHeaders[strings.ToLower(name)], value)
}

// add joins repeated values with commas, and ignores an empty name.
func add(fields *map[string]string, name, value string) {
	if name == "" {
		return
	}
	if *fields == nil {
		*fields = map[string]string{}
	}
	if earlier, ok := (*fields)[name]; ok {
		value = earlier + "," + value
	}
	(*fields)[name] = value
}
