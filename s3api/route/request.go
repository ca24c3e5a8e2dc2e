package route

import "strings"

// Style is how a request specifies its bucket.
type Style uint8

// The styles.
const (
	PathStyle Style = iota
	VirtualHostStyle
)

// Input is the input of Parse. All strings are as sent.
type Input struct {
	Method string
	Target string // origin form: path and query
	Host   string // Host header with an optional port
	// Domains are the base domains of virtual-host style, lower case, without port.
	Domains []string
	// CopySource reports whether there is an x-amz-copy-source header. It distinguishes
	// CopyObject from PutObject.
	CopySource bool
	// Form reports whether the Content-Type is multipart/form-data, as for PostObject.
	Form bool
	// URLEncoded reports whether it is application/x-www-form-urlencoded, as for QueryAPI.
	URLEncoded bool
	// Account reports whether there is an x-amz-account-id header, as in requests of the S3 Control API.
	Account bool
	// Extension reports whether another API claims the request. That has no effect if the host names a bucket.
	Extension bool
	// Queue reports whether the request is a call of SQS. Its host and its path then name no bucket.
	Queue bool
}

// Request is a parsed target. It is immutable.
type Request struct {
	Method string
	Op     Operation
	Style  Style
	Bucket string // valid by ValidBucketName, or "" for operations on the service
	Key    string // decoded, 1 to 1024 bytes of UTF-8 without NUL, or "" for operations on a bucket

	// ForeignHost is the host name of a path-style request, in lower case and without port. It is
	// set only if the name has several labels and belongs to none of the domains. It may then
	// contain the bucket that the client meant.
	ForeignHost string

	RawPath  string // as sent; covered by the signature
	RawQuery string // as sent, without '?'
	// Path is the decoded RawPath. In path style it starts with the bucket.
	Path  string
	Query Query

	// Version is the versionId parameter.
	Version Version
	// UploadID is the uploadId parameter if the operation has one. It is not empty, and otherwise
	// unchecked.
	UploadID string
	// PartNumber is the partNumber parameter, 1 to 10,000; 0 if there is none. UploadPart and
	// UploadPartCopy always have one.
	PartNumber int
	// MaxKeys is the page size of a list operation: max-keys, max-uploads, max-parts or
	// max-buckets. It is at most the operation's limit (1000; 10,000 for max-buckets), which is
	// also the default. It can be 0.
	MaxKeys int
	// EncodingURL reports whether a list operation has the parameter encoding-type=url.
	EncodingURL bool
}

// VersionKind is the kind of a versionId parameter.
type VersionKind uint8

// The kinds of version.
const (
	NoVersion   VersionKind = iota // no versionId parameter
	NullVersion                    // versionId=null
	ByID                           // any other id
)

// Version is a parsed versionId.
type Version struct {
	Kind VersionKind
	ID   string // set if Kind is ByID
}

// String returns the text of the parameter, or "" if there is none.
func (v Version) String() string {
	switch v.Kind {
	case NullVersion:
		return "null"
	case ByID:
		return v.ID
	}
	return ""
}

// Param is a query parameter, as sent and decoded.
type Param struct {
	RawName, RawValue string
	Name, Value       string
	// HasValue distinguishes "acl=" from "acl".
	HasValue bool
}

// Query has the query parameters in the order sent, including repeated ones.
type Query []Param

// Get returns the first value of name, or "".
func (q Query) Get(name string) string {
	v, _ := q.Lookup(name)
	return v
}

// Lookup returns the first value of name, and whether there is one.
func (q Query) Lookup(name string) (string, bool) {
	for i := range q {
		if q[i].Name == name {
			return q[i].Value, true
		}
	}
	return "", false
}

// LookupHeader is like Lookup for a header that a presigned URL has as a parameter, in any case. name is in lower case.
func (q Query) LookupHeader(name string) (string, bool) {
	for i := range q {
		if strings.ToLower(q[i].Name) == name {
			return q[i].Value, true
		}
	}
	return "", false
}

// Has reports whether there is a parameter name, with or without a value.
func (q Query) Has(name string) bool {
	_, ok := q.Lookup(name)
	return ok
}

// Count returns the number of parameters name.
func (q Query) Count(name string) int {
	n := 0
	for i := range q {
		if q[i].Name == name {
			n++
		}
	}
	return n
}

// Source is a parsed x-amz-copy-source.
type Source struct {
	Bucket  string
	Key     string
	Version Version
}
