package tablet

import "catena/chain/codec"

// Gateways encrypt, and tablets only store the sealed keys. Every size in a row counts plaintext, except for Ciphertext.Size and
// the lengths of extents. See "Encryption" in FORMAT.md.

// A stream of ciphertext consists of packages. All but the last hold PackageSize bytes of plaintext.
const (
	PackageSize     = 64 << 10
	PackageOverhead = 32
)

// maxStoredInline is the maximum size of a body row.
const maxStoredInline = MaxInline + PackageOverhead

// maxSealedKey is the maximum size of a sealed data key.
const maxSealedKey = 72

// EncryptedSize returns the size of a stream with n bytes of plaintext.
func EncryptedSize(n int64) int64 { return n + (n+PackageSize-1)/PackageSize*PackageOverhead }

// Envelope holds the sealed key of an encrypted version or upload. It is immutable.
type Envelope struct {
	// Mode, Account, KeyName, Context and BucketKey are as in s3api/objects.
	Mode                      uint8
	Account, KeyName, Context string
	BucketKey                 bool
	// Key is the object key, sealed by a named key or by the customer's.
	Key []byte `json:"-"`
	// Unencrypted is the number of bytes at the end of the version that are still plaintext. They begin with a blob. The head sets it.
	Unencrypted int64
}

// Ciphertext describes the stored bytes of an encrypted blob. It is immutable.
type Ciphertext struct {
	Size int64
	// CRC is their CRC32C. It lets a conversion verify them without a key.
	CRC uint32
	// Key is the data key, sealed by the object key. It is empty if the blob has a stream for each part, with PartSize.Key.
	Key []byte `json:"-"`
}

// StoredSize returns the number of bytes that the layout locates for a blob of the given size.
func (l *Layout) StoredSize(size int64) int64 {
	if l.Ciphertext != nil {
		return l.Ciphertext.Size
	}
	return size
}

// Unencrypted returns the number of bytes at the end of the version that are stored as plaintext.
func (o *Object) Unencrypted() int64 {
	if o.Meta.Envelope != nil {
		return o.Meta.Envelope.Unencrypted
	}
	return o.Size
}

// AgreesWith reports whether the nonempty blob at an offset is encrypted as the version says. Otherwise one of their rows is outdated.
func (o *Object) AgreesWith(blob *Layout, offset int64) bool {
	return (blob.Ciphertext != nil) == (offset < o.Size-o.Unencrypted())
}

// IsEncrypted reports whether all of the version or upload is encrypted.
func (m *Meta) IsEncrypted() bool { return m.Envelope != nil && m.Envelope.Unencrypted == 0 }

func (v *Envelope) check() string {
	switch {
	case v == nil:
		return ""
	case v.Mode == 0 || len(v.Key) == 0 || len(v.Key) > maxName || v.Unencrypted < 0:
		return "invalid envelope"
	}
	return first(checkLen(v.Account, maxName), checkLen(v.KeyName, maxName), checkLen(v.Context, maxText))
}

// fits reports whether c can belong to a blob of the given size.
func (c *Ciphertext) fits(size int64) bool {
	if len(c.Key) == 0 {
		return c.Size >= EncryptedSize(size)
	}
	return c.Size == EncryptedSize(size) && len(c.Key) <= maxSealedKey
}

func (e *enc) envelope(n codec.Number, v *Envelope) {
	if v == nil {
		return
	}
	e.require(flagEncrypted)
	e.msg(n, func(e *enc) {
		e.Uint(1, uint64(v.Mode))
		e.String(2, v.Account)
		e.String(3, v.KeyName)
		e.String(4, v.Context)
		e.Bool(5, v.BucketKey)
		e.Bytes(6, v.Key)
		e.Sint(7, v.Unencrypted)
	})
}

func (v *Envelope) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Uint8(&v.Mode)
	case 2:
		return f.String(&v.Account, maxName)
	case 3:
		return f.String(&v.KeyName, maxName)
	case 4:
		return f.String(&v.Context, maxText)
	case 5:
		return f.Bool(&v.BucketKey)
	case 6:
		return f.Bytes(&v.Key, maxName)
	case 7:
		return f.Size(&v.Unencrypted)
	}
	return nil
}

func (e *enc) ciphertext(n codec.Number, c *Ciphertext) {
	if c != nil {
		e.require(flagEncrypted)
		e.msg(n, func(e *enc) { e.Sint(1, c.Size); e.Uint(2, uint64(c.CRC)); e.Bytes(3, c.Key) })
	}
}

func (c *Ciphertext) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Size(&c.Size)
	case 2:
		return f.Uint32(&c.CRC)
	case 3:
		return f.Bytes(&c.Key, maxSealedKey)
	}
	return nil
}

// sum appends a checksum. Releases without encryption refuse one above maxPlainSum.
func (e *enc) sum(n codec.Number, sum []byte) {
	if len(sum) > maxPlainSum {
		e.require(flagEncrypted)
	}
	e.Bytes(n, sum)
}
