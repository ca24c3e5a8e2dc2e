package sse

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"strings"

	"catena/s3api/edge/head"
	"catena/s3api/kms"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

// The headers of SSE-S3 and SSE-KMS.
const (
	Header          = "x-amz-server-side-encryption"
	KeyIDHeader     = Header + "-aws-kms-key-id"
	ContextHeader   = Header + "-context"
	BucketKeyHeader = Header + "-bucket-key-enabled"
)

// The values of Header.
const (
	AES256 = "AES256"
	KMS    = "aws:kms"
)

// maxContext limits an encryption context in base64, which is stored in the object's row.
const maxContext = 2048

// Algorithm returns the value of Header for a mode, or "".
func Algorithm(m objects.EncryptionMode) string {
	switch m {
	case objects.SSES3:
		return AES256
	case objects.SSEKMS:
		return KMS
	}
	return ""
}

// KeyOf returns the named key of SSE-KMS.
func KeyOf(e objects.Encryption) kms.Key { return kms.Key{Account: e.Account, Name: e.KeyName} }

// Choose returns the encryption of a new object. A key in the headers belongs to the account writer, which is empty for an anonymous
// request. The bucket's default names a key of the account owner.
func Choose(h head.Fields, writer string, bucket s3xml.BucketEncryption, owner string) (e objects.Encryption, err error) {
	if e.CustomerKey, err = CustomerKey(h); err != nil {
		return e, err
	}
	algorithm, isNamed := h.Lookup(Header)
	keyID, account := h.Get(KeyIDHeader), writer
	switch {
	case algorithm == "aws:kms:dsse":
		return e, s3err.NewMessage(s3err.NotImplemented, "Dual-layer encryption is not implemented. Use aws:kms or AES256.").With("Header", Header)
	case isNamed && algorithm != AES256 && algorithm != KMS:
		return e, invalid(Header, "The encryption method specified is not supported. Use AES256 or aws:kms.")
	case algorithm != KMS && (keyID != "" || h.Get(ContextHeader) != ""):
		return e, invalid(Header, "Server Side Encryption with AWS KMS managed key requires HTTP header x-amz-server-side-encryption : aws:kms")
	case e.CustomerKey != nil && isNamed:
		return e, invalid(Header, "Server Side Encryption with Customer provided key is incompatible with the encryption method specified")
	case e.CustomerKey != nil && bucket.BlocksCustomerKeys():
		return e, s3err.NewMessage(s3err.AccessDenied, "This bucket has blocked uploads with customer-provided keys (SSE-C). Specify another encryption.")
	case e.CustomerKey != nil:
		e.Mode = objects.SSEC
		return e, nil
	case !isNamed:
		algorithm, keyID, account = bucket.Algorithm, bucket.KeyID, owner
	}
	switch algorithm {
	case "":
		return e, nil
	case KMS:
		return withNamedKey(h, account, keyID, bucket.BucketKey)
	}
	return objects.Encryption{Mode: objects.SSES3}, nil
}

func withNamedKey(h head.Fields, account, keyID string, bucketKey bool) (e objects.Encryption, err error) {
	key, err := ParseKey(account, keyID)
	if err != nil {
		return e, err
	}
	context := h.Get(ContextHeader)
	if context != "" && !isContext(context) {
		return e, invalid(ContextHeader, "The encryption context must be a JSON object of strings, in at most 2,048 characters of base64.")
	}
	if v := h.Get(BucketKeyHeader); v != "" {
		bucketKey = strings.EqualFold(v, "true")
	}
	return objects.Encryption{Mode: objects.SSEKMS, KeyName: key.Name, Account: key.Account, Context: context, BucketKey: bucketKey}, nil
}

// ParseKey returns the key that an account means by an id. It need not exist.
func ParseKey(account, id string) (kms.Key, error) {
	key, err := kms.Parse(account, id)
	switch {
	case account == "":
		return key, s3err.NewMessage(s3err.AccessDenied, "Requests specifying Server Side Encryption with KMS keys must be signed.")
	case errors.Is(err, kms.ErrForeign):
		return key, s3err.NewMessage(s3err.AccessDenied, "The KMS key belongs to another account. Yours is "+account+".")
	case err != nil:
		return key, s3err.NewMessage(s3err.KMSNotFound, "Invalid keyId. Use the name of a key, alias/NAME or its ARN. `catena kms list` shows the keys.")
	}
	return key, nil
}

func isContext(encoded string) bool {
	text, err := base64.StdEncoding.DecodeString(encoded)
	return len(encoded) <= maxContext && err == nil && json.Unmarshal(text, new(map[string]string)) == nil
}

func invalid(header, message string) error {
	return s3err.NewMessage(s3err.InvalidArgument, message).With("ArgumentName", header)
}
