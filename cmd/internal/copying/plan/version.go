package plan

import (
	"maps"
	"strconv"
	"strings"
	"time"

	"catena/s3api/checksum"
)

// NullID is the id of a version that was written without versioning.
const NullID = "null"

// Version is a version or a delete marker, on either side.
type Version struct {
	Key, ID  string
	Modified time.Time
	Marker   bool
	Size     int64
	// ETag has no quotes.
	ETag string
	// Class is the storage class that the source lists.
	Class string
	// IsHidden is set for a version that the source's directories have, but its listing lacks.
	IsHidden bool
	// IsLost is set for a copy that is still listed, although its data or its key was given up.
	IsLost bool
	// Details is nil if they have not been read.
	*Details
}

// Details is what an ordinary listing does not show.
type Details struct {
	// Headers has the content headers and the user's metadata, by their lower-case names.
	Headers map[string]string
	// Encryption is "", "AES256" or "aws:kms".
	Encryption, KMSKey string
	Checksum           checksum.Value
	Attributes
}

// Attributes is what clients can change without writing a new version.
type Attributes struct {
	Tags        map[string]string
	LockMode    string
	RetainUntil time.Time
	Hold        bool
	// ACL is the name of a canned ACL, or "" for a private object.
	ACL string
}

// Part is a part of a multipart object.
type Part struct {
	Number int
	Size   int64
}

// PartCount returns the number of parts according to the ETag, or 0 for an object from a single request.
func (v Version) PartCount() int {
	_, suffix, _ := strings.Cut(v.ETag, "-")
	if n, err := strconv.Atoi(suffix); err == nil && 0 < n && n <= 10000 {
		return n
	}
	return 0
}

// Equal reports whether two sets of attributes are the same.
func (a Attributes) Equal(b Attributes) bool {
	return maps.Equal(a.Tags, b.Tags) && a.LockMode == b.LockMode && a.RetainUntil.Equal(b.RetainUntil) && a.Hold == b.Hold && a.ACL == b.ACL
}

// Difference names what makes target an unusable copy of source, or returns "". It ignores the attributes, and details that are unknown.
// A copy may add encryption and a checksum.
func Difference(source, target Version) string {
	switch {
	case source.Marker != target.Marker:
		return "kind"
	case !source.Modified.Equal(target.Modified):
		return "date"
	case source.Marker:
		return ""
	case source.Size != target.Size:
		return "size"
	case source.ETag != target.ETag:
		return "ETag"
	case source.Details == nil || target.Details == nil:
		return ""
	case !maps.Equal(source.Headers, target.Headers):
		return "metadata"
	case source.Encryption != "" && source.Encryption != target.Encryption:
		return "encryption"
	case target.Encryption == "aws:kms" && target.Checksum.IsZero(): // it is sealed, and a listing without the key omits it
		return ""
	case !source.Checksum.IsZero() && !source.Checksum.SameSum(target.Checksum):
		return "checksum"
	}
	return ""
}
