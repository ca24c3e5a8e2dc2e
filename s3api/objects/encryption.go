package objects

import (
	"context"
	"fmt"
	"io"
)

// EncryptionMode is a kind of server-side encryption. Package cluster stores its number.
type EncryptionMode uint8

// The modes.
const (
	Unencrypted EncryptionMode = iota
	SSES3                      // with a key that the server chooses
	SSEKMS                     // with a named key
	SSEC                       // with a key that the client sends in each request
)

// HidesDigests reports whether the mode keeps digests of the plaintext secret. The ETag is then not an MD5, and checksums are
// available only with the key.
func (m EncryptionMode) HidesDigests() bool { return m == SSEKMS || m == SSEC }

// Encryption describes how an object is encrypted. A Backend applies no default of the bucket.
type Encryption struct {
	Mode EncryptionMode
	// KeyName and Account, an id of 12 digits, identify the named key of SSEKMS. In a write, they default to the default key and to the
	// bucket's owner. The caller decides who may use the key.
	KeyName, Account string
	// Context is the encryption context of SSEKMS, as the client sent it.
	Context string
	// BucketKey is only stored and reported.
	BucketKey bool
	// CustomerKey is the key of SSEC in a write. It is nil in results.
	CustomerKey *CustomerKey
}

// CustomerKey is the key of SSEC. It is never stored.
type CustomerKey [32]byte

// Format implements fmt.Formatter. It keeps the key out of logs.
func (CustomerKey) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, "[customer key]") }

type customerKeyKey struct{}

// WithCustomerKey returns a context with the key of the existing object or upload that a call names. key may be nil.
//
// Head, Get, Upload, PutPart, CopyPart, ListParts and Complete use it. They fail with KindWrongKey if it differs, and with
// KindKeyNotApplicable unless the mode is SSEC. Without a key, they omit checksums. Object.Range, PutPart and CopyPart then fail with
// KindKeyRequired, and so does Complete if the upload names a checksum algorithm.
func WithCustomerKey(ctx context.Context, key *CustomerKey) context.Context {
	if key == CustomerKeyOf(ctx) {
		return ctx
	}
	return context.WithValue(ctx, customerKeyKey{}, key)
}

// CustomerKeyOf returns the key of WithCustomerKey, or nil.
func CustomerKeyOf(ctx context.Context) *CustomerKey {
	key, _ := ctx.Value(customerKeyKey{}).(*CustomerKey)
	return key
}
