package bucketspec

import (
	"errors"
	"strings"

	"catena/s3api/kms"
	"catena/s3api/s3xml"
)

// Encryption is the default encryption of a bucket: none, sse-s3, sse-kms, or sse-kms:KEY.
type Encryption string

// The values without a key.
const (
	Unencrypted Encryption = "none"
	SSES3       Encryption = "sse-s3"
	SSEKMS      Encryption = "sse-kms"
)

// ParseEncryption parses a default encryption. It also accepts Amazon's names and booleans, in any case.
func ParseEncryption(text string) (Encryption, error) {
	switch strings.ToLower(text) {
	case "none", "false":
		return Unencrypted, nil
	case "sse-s3", "aes256", "true":
		return SSES3, nil
	case "sse-kms", "aws:kms":
		return SSEKMS, nil
	}
	if mode, key, _ := strings.Cut(text, ":"); strings.EqualFold(mode, "sse-kms") {
		return Encryption("sse-kms:" + key), kms.CheckName(key)
	}
	return "", errEncryption
}

var errEncryption = errors.New("want none, sse-s3, sse-kms or sse-kms:KEY")

// Rule returns the default encryption as S3 describes it.
func (e Encryption) Rule() s3xml.BucketEncryption {
	mode, key, _ := strings.Cut(string(e), ":")
	return s3xml.BucketEncryption{Algorithm: map[string]string{"sse-s3": "AES256", "sse-kms": "aws:kms"}[mode], KeyID: key}
}
