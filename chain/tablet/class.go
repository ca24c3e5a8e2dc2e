package tablet

import (
	"cmp"

	"catena/chain"
)

// A version records the code that it should have in Meta.Code, and Object.Unconverted counts the bytes that may differ. Only the
// head sets that count, from the extents that it writes. So a row never overstates what is converted.

// ClassCopies asks for copies in any cluster. It is no class of S3, so only an operator can name it.
const ClassCopies = "replicated"

// The storage classes of S3. With chain.Coding.IsStandard, ClassReplicated stands for the default of the bucket.
const (
	ClassReplicated = "STANDARD"
	ClassCoded      = "STANDARD_IA"
)

// Conforms is ConformsFrom for an unencrypted blob and chain.MinCoded.
func Conforms(code chain.Code, extents []Extent, parts []PartSize) bool {
	return (*Ciphertext)(nil).Conforms(code, extents, parts)
}

// Conforms is ConformsFrom for chain.MinCoded.
func (c *Ciphertext) Conforms(code chain.Code, extents []Extent, parts []PartSize) bool {
	return c.ConformsFrom(chain.MinCoded, code, extents, parts)
}

// ConformsFrom reports whether the extents of a blob are stored in a code, which is zero for replication. c is nil for an unencrypted blob.
// A blob whose plaintext is below the bound may be replicated anyway. In a copy of a multipart object with these parts, the same applies
// to a small last part.
func (c *Ciphertext) ConformsFrom(bound chain.Bound, code chain.Code, extents []Extent, parts []PartSize) bool {
	stored := func(n int64) int64 { return n }
	if c != nil {
		stored = EncryptedSize
	}
	left, small := totalLength(extents), int64(0)
	if n := len(parts); left < stored(bound.Bytes()) {
		small = left
	} else if n > 0 && parts[n-1].Size < bound.Bytes() {
		small = stored(parts[n-1].Size)
	}
	for _, e := range extents {
		if e.Code != code && (!e.Code.IsZero() || left > small) {
			return false
		}
		left -= int64(e.Length)
	}
	return true
}

// blobConforms is ConformsFrom for a layout with its manifest, which may be nil. parts are those in the row.
func blobConforms(meta *Meta, l *Layout, m *Manifest, parts []PartSize) bool {
	if m == nil {
		return l.Ciphertext.ConformsFrom(meta.MinCoded, meta.Code, l.Extents, parts)
	}
	if len(m.Parts) > 0 {
		parts = m.Parts
	}
	return l.Ciphertext.ConformsFrom(meta.MinCoded, meta.Code, m.Extents, parts)
}

// StorageClass returns ClassCoded if the version is stored in its code, and otherwise Meta.StorageClass.
func (o *Object) StorageClass() string {
	if codingUsageOf(o, 1).Coded.Objects > 0 {
		return ClassCoded
	}
	return o.Meta.StorageClass
}

// Tally is a number of versions with their total size.
type Tally struct{ Objects, Bytes int64 }

// CodingUsage counts the current and noncurrent versions that are coded, should be, or wait for conversion. Each is in at
// most one tally, with its whole size.
type CodingUsage struct {
	// Coded has those that are stored in their code.
	Coded Tally
	// ToCode and ToReplicate have those that wait for conversion.
	ToCode, ToReplicate Tally
	// Small has those that should be coded, but stay replicated because they are below their Meta.MinCoded.
	Small Tally
}

// tallies returns the fields in the order of their encoding.
func (u *CodingUsage) tallies() [4]*Tally {
	return [...]*Tally{&u.Coded, &u.ToCode, &u.ToReplicate, &u.Small}
}

// Add adds v to u.
func (u *CodingUsage) Add(v CodingUsage) {
	to := u.tallies()
	for i, t := range v.tallies() {
		to[i].Objects += t.Objects
		to[i].Bytes += t.Bytes
	}
}

// codingUsageOf returns the usage of o, multiplied by n.
func codingUsageOf(o *Object, n int64) (u CodingUsage) {
	switch t := (Tally{n, n * o.Size}); {
	case o.Unconverted > 0 && o.Meta.Code.IsZero():
		u.ToReplicate = t
	case o.Unconverted > 0:
		u.ToCode = t
	case o.Meta.Code.IsZero():
	case o.Size < o.Meta.MinCoded.Bytes():
		u.Small = t
	default:
		u.Coded = t
	}
	return u
}

// DefaultClass selects the storage class of objects whose request names none.
type DefaultClass uint8

// The defaults of a bucket. The numbers are stored.
const (
	DefaultOfCluster  DefaultClass = 0
	DefaultCoded      DefaultClass = 1
	DefaultReplicated DefaultClass = 2
)

// BucketCoding holds a bucket's settings for erasure coding. The zero value follows the cluster.
type BucketCoding struct {
	// Code replaces the cluster's code, unless it is zero.
	Code    chain.Code
	Default DefaultClass
}

// CodeFor returns the code for a storage class, which is empty for the default. The result is zero if objects of the class are
// replicated, or if no code is enabled.
func (b BucketCoding) CodeFor(class string, cluster chain.Coding) chain.Code {
	codesByDefault := b.Default == DefaultCoded || b.Default == DefaultOfCluster && cluster.IsDefault
	asksForDefault := class == "" || class == ClassReplicated && cluster.IsStandard
	switch {
	case class != ClassCoded && (!asksForDefault || !codesByDefault):
		return chain.Code{}
	case cluster.HasLeft(b.Code):
		return cluster.Code
	}
	return cmp.Or(b.Code, cluster.Code)
}

func (b BucketCoding) check() string {
	if b.Default > DefaultReplicated {
		return "unknown default class"
	}
	return checkCode(b.Code)
}

func checkBound(b chain.Bound) string {
	if b.Validate() != nil {
		return "invalid bound for coding"
	}
	return ""
}

// checkCode accepts the zero code.
func checkCode(c chain.Code) string {
	if !c.IsZero() && c.Validate() != nil {
		return "invalid code"
	}
	return ""
}
