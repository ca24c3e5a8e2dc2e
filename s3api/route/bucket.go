package route

import (
	"strings"

	"catena/s3api/s3err"
)

// ValidBucketName returns an *s3err.Error InvalidBucketName unless the name is valid. It applies
// Amazon's rules for general purpose buckets ("General purpose bucket naming rules" in the S3
// user guide). In addition, every label between dots must be a DNS label.
func ValidBucketName(name string) error {
	if bucketNameOK(name) {
		return nil
	}
	return s3err.New(s3err.InvalidBucketName).With("BucketName", printable(name))
}

func bucketNameOK(name string) bool {
	if len(name) < 3 || len(name) > 63 || reservedName(name) {
		return false
	}
	labels, numeric := 0, 0
	for label := range strings.SplitSeq(name, ".") {
		if !labelOK(label) {
			return false
		}
		labels++
		if strings.Trim(label, "0123456789") == "" {
			numeric++
		}
	}
	return labels != 4 || numeric != 4 // not an IPv4 address
}

func labelOK(label string) bool {
	if label == "" || label[0] == '-' || label[len(label)-1] == '-' {
		return false
	}
	for i := 0; i < len(label); i++ {
		c := label[i]
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' {
			return false
		}
	}
	return true
}

func reservedName(name string) bool {
	for _, p := range [...]string{"xn--", "sthree-", "amzn-s3-demo-"} {
		if strings.HasPrefix(name, p) {
			return true
		}
	}
	for _, s := range [...]string{"-s3alias", "--ol-s3", ".mrap", "--x-s3", "--table-s3"} {
		if strings.HasSuffix(name, s) {
			return true
		}
	}
	return false
}

// ParseCopySource parses an x-amz-copy-source header: "BUCKET/KEY" or "/BUCKET/KEY",
// percent-encoded, with an optional "?versionId=ID". The '?' is searched for before decoding, so
// "%3FversionId%3Dx" is part of the key. The slash is searched for afterwards, because the SDK for .NET
// encodes it. '+' stands for itself. Errors are *s3err.Error InvalidArgument.
func ParseCopySource(value string) (Source, error) {
	bad := func(why string) (Source, error) {
		return Source{}, s3err.InvalidArg("x-amz-copy-source", printable(value), why)
	}
	raw, rawVersion, hasVersion := value, "", false
	if i := strings.LastIndex(value, "?versionId="); i >= 0 {
		raw, rawVersion, hasVersion = value[:i], value[i+len("?versionId="):], true
	}
	path, ok := unescape(raw, false)
	if !ok || !cleanText(path) {
		return bad("Invalid copy source encoding.")
	}
	bucket, key, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	if bucket == "" || key == "" {
		return bad("Copy Source must mention the source bucket and key: sourcebucket/sourcekey")
	}
	if !bucketNameOK(bucket) {
		return bad("Invalid copy source bucket name")
	}
	if len(key) > MaxKeyLength || escapesBucket(key) {
		return bad("Invalid copy source object key")
	}
	src := Source{Bucket: bucket, Key: key}
	if hasVersion {
		text, ok := unescape(rawVersion, false)
		if !ok {
			return bad("Invalid copy source encoding.")
		}
		var err error
		if src.Version, err = ParseVersion(text); err != nil {
			return Source{}, err
		}
	}
	return src, nil
}
