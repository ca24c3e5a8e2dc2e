package s3xml

import (
	"errors"
	"io"
	"slices"

	"catena/s3api/s3err"
)

// BucketEncryption is the only rule of a ServerSideEncryptionConfiguration. It is stored as JSON.
type BucketEncryption struct {
	// Algorithm is the default for new objects: "AES256", "aws:kms", or empty if there is none.
	Algorithm string `json:"algorithm,omitempty"`
	// KeyID names the key of "aws:kms" as the client has spelled it. It is empty for the default key.
	KeyID     string `json:"key_id,omitempty"`
	BucketKey bool   `json:"bucket_key,omitempty"`
	// Blocked is "SSE-C", "NONE" or empty. Terraform distinguishes the last two.
	Blocked string `json:"blocked,omitempty"`
}

// BlocksCustomerKeys reports whether the bucket refuses writes with SSE-C.
func (x BucketEncryption) BlocksCustomerKeys() bool { return x.Blocked == "SSE-C" }

// DecodeBucketEncryption decodes the body of PutBucketEncryption. Errors are those of DecodeDelete, InvalidArgument and NotImplemented.
func DecodeBucketEncryption(r io.Reader) (x BucketEncryption, err error) {
	var blocked []string
	rule := group(
		optional("ApplyServerSideEncryptionByDefault", group(
			required("SSEAlgorithm", oneOf(&x.Algorithm, "AES256", "aws:kms", "aws:kms:dsse")), optional("KMSMasterKeyID", trimmed(&x.KeyID)),
		)),
		optional("BucketKeyEnabled", boolean(&x.BucketKey)),
		optional("BlockedEncryptionTypes", group(list("EncryptionType", 0, 2, &blocked, func(s *string) reader { return oneOf(s, "NONE", "SSE-C") }))),
	).then(func() error {
		if len(blocked) > 0 {
			x.Blocked = slices.Max(blocked) // SSE-C overrides NONE
		}
		if x == (BucketEncryption{}) {
			return errors.New("the element ApplyServerSideEncryptionByDefault is missing")
		}
		return nil
	})
	switch err := document(r, "ServerSideEncryptionConfiguration", group(required("Rule", rule))); {
	case err != nil:
		return x, err
	case x.Algorithm == "aws:kms:dsse":
		return x, s3err.NewMessage(s3err.NotImplemented, "Dual-layer encryption is not implemented. Use aws:kms or AES256.")
	case x.KeyID != "" && x.Algorithm != "aws:kms":
		return x, s3err.NewMessage(s3err.InvalidArgument, "a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms").
			With("ArgumentName", "ApplyServerSideEncryptionByDefault")
	}
	return x, nil
}

// AppendXML appends the ServerSideEncryptionConfiguration document.
func (x BucketEncryption) AppendXML(dst []byte) []byte {
	d := begin(dst, "ServerSideEncryptionConfiguration")
	d.open("Rule")
	if x.Algorithm != "" {
		d.open("ApplyServerSideEncryptionByDefault")
		d.text("SSEAlgorithm", x.Algorithm)
		d.opt("KMSMasterKeyID", x.KeyID)
		d.close("ApplyServerSideEncryptionByDefault")
	}
	d.flag("BucketKeyEnabled", x.BucketKey)
	if x.Blocked != "" {
		d.open("BlockedEncryptionTypes")
		d.text("EncryptionType", x.Blocked)
		d.close("BlockedEncryptionTypes")
	}
	d.close("Rule")
	return d.end("ServerSideEncryptionConfiguration")
}
