package cluster

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/objects"
)

// This file has the steps of a conversion, which s3api/conversion schedules. See "Conversion" in chain/CODING.md.

// These errors mean that a conversion had no effect. They do not count as failures.
var (
	// ErrNoGroup means that no coding group can take the chunks now.
	ErrNoGroup = errors.New("no coding group takes chunks")
	// ErrNoRoom means that the new chunks would leave too little space for clients.
	ErrNoRoom = errors.New("too little free space for a conversion")
	// ErrSuperseded means that the version was removed, or that another request has changed how it is stored.
	ErrSuperseded = errors.New("the version has changed")
	// ErrEncrypted means that the version is encrypted already.
	ErrEncrypted = errors.New("the version is encrypted already")
)

func (r *request) errNoGroup() error { return r.fail(objects.KindUnavailable, "", ErrNoGroup) }

// unconvertedPage is the maximum number of versions that Unconverted returns.
const unconvertedPage = 100

// Unconverted returns a page of a bucket's versions that wait for conversion. It queries the tablet that owns firstKey.
// from is Next of the previous page, or nil. While no group takes chunks, it returns only versions that are to be replicated.
// While a code is being left, it also returns kept versions.
func (c *Cluster) Unconverted(ctx context.Context, bucket, firstKey string, from []byte) (tablet.UnconvertedResult, error) {
	coding := c.cfg.Coding()
	ask := tablet.AskUnconverted{From: from, OnlyToReplicate: true, Max: unconvertedPage, Kept: len(coding.Leaving) > 0}
	for _, code := range coding.Codes {
		ask.OnlyToReplicate = ask.OnlyToReplicate && !c.cfg.Coder.CanCode(code)
	}
	res, err := (&listing{r: c.request("list unconverted", bucket, ""), key: firstKey}).queryCounted(ctx, ask)
	if err != nil {
		return tablet.UnconvertedResult{}, err
	}
	return *res.Unconverted, nil
}

// Convert stores the next blob of a version in the code that the version should have. It reports whether that was the last one.
// It calls pace with the number of bytes that it has just read, and ends if pace fails.
func (c *Cluster) Convert(ctx context.Context, bucket string, v tablet.NamedVersion, pace func(n int) error) (done bool, err error) {
	return c.changeStorage(ctx, bucket, v, func(src *source) (bool, error) {
		if c.cfg.Coding().HasLeft(src.row.Object.Meta.Code) { // a gateway with an old map may write one even after the retirement
			return false, cmp.Or(c.LeaveCode(ctx, bucket, v), ErrSuperseded)
		}
		x := &converter{dst: c.request("convert", bucket, v.Key), src: src, pace: pace}
		return x.convert(ctx)
	})
}

// Encrypt is like Convert, but encrypts the next blob of a version with SSE-S3 or SSE-KMS. The version keeps its ETag and checksums
// as they are stored. If its encryption has begun, it also keeps that key.
func (c *Cluster) Encrypt(ctx context.Context, bucket, key, version string, e objects.Encryption, pace func(n int) error) (done bool, err error) {
	return c.changeStorage(ctx, bucket, tablet.NamedVersion{Key: key, VersionID: version}, func(src *source) (bool, error) {
		x := &converter{dst: c.request("encrypt", bucket, key), src: src, pace: pace}
		return x.encrypt(ctx, e)
	})
}

// CheckEncryption returns the error that Encrypt would return for an unusable key.
func (c *Cluster) CheckEncryption(ctx context.Context, bucket string, e objects.Encryption) error {
	r := c.request("encrypt", bucket, "")
	rec, err := r.activeRecord(ctx)
	if err != nil {
		return err
	}
	return r.newServerKeys(ctx, refOf(rec), e)
}

func (r *request) newServerKeys(ctx context.Context, ref bucketRef, e objects.Encryption) error {
	if e.Mode != objects.SSES3 && e.Mode != objects.SSEKMS {
		return r.fail(objects.KindKeyNotApplicable, "existing objects can get only SSE-S3 or SSE-KMS", nil)
	}
	return r.newKeys(ctx, ref, e)
}

// changeStorage reads a version and calls step.
func (c *Cluster) changeStorage(ctx context.Context, bucket string, v tablet.NamedVersion, step func(*source) (bool, error)) (done bool, err error) {
	r := c.request("copy source", bucket, v.Key)
	r.version, r.kept = v.VersionID, v.Kept
	src, err := r.source(ctx, objects.SourceCondition{}, nil)
	if err == nil {
		defer src.end()
		done, err = step(src)
	}
	switch kind := objects.KindOf(err); {
	case kind == objects.KindNoSuchVersion, kind == objects.KindDeleteMarker, kind == objects.KindNoSuchBucket,
		errors.Is(err, errReplaced), errors.Is(err, errRowGone):
		return false, errors.Join(ErrSuperseded, err)
	}
	return done, err
}

// oldBlob is the blob that a conversion replaces.
type oldBlob struct {
	// offset is its position in the object.
	offset, size int64
	row          *tablet.PartResult
	// parts are those of a copied multipart object. etag is computed from them, or else it is the MD5 of the blob.
	parts []tablet.PartSize
	etag  string
}

// blobAt returns the blob that begins at an offset of the source.
func (s *source) blobAt(ctx context.Context, offset int64) (*oldBlob, error) {
	p, _, err := partsOf(s.r, s.ref, s.row, offset).part(ctx)
	if err != nil {
		return nil, s.r.readError(err)
	}
	old := &oldBlob{offset: offset, size: p.Part.Size, row: p, etag: hex.EncodeToString(p.Part.MD5[:])}
	if o := &s.row.Object; o.Layout.Kind != tablet.LayoutUpload {
		old.etag = o.ContentETag()
		old.parts, err = s.parts(ctx)
	}
	return old, err
}

// converter replaces one blob of a version with one in another code, or with an encrypted one.
type converter struct {
	// dst writes the new blob.
	dst *request
	src *source
	// pace is as in Convert.
	pace func(n int) error
}

func (x *converter) convert(ctx context.Context) (done bool, err error) {
	left := x.src.row.Object.Unconverted
	if left == 0 {
		return false, x.dst.fail(objects.KindConflict, "", ErrSuperseded)
	}
	return x.replaceBlob(ctx, left)
}

func (x *converter) encrypt(ctx context.Context, e objects.Encryption) (done bool, err error) {
	o := &x.src.row.Object
	switch {
	case o.Meta.IsEncrypted():
		err = x.dst.fail(objects.KindConflict, "", ErrEncrypted)
	case o.Meta.Envelope != nil:
		err = x.dst.requireKeys(ctx, o.Meta.Envelope, nil)
	default:
		err = x.dst.newServerKeys(ctx, x.src.ref, e)
	}
	switch {
	case err != nil:
		return false, err
	case o.Size == 0:
		return true, x.dst.commitConversion(ctx, x.src, &tablet.Convert{}, &blob{})
	}
	return x.replaceBlob(ctx, o.Unencrypted())
}

// replaceBlob converts the first blob in the last left bytes of the source. If the request has keys, it also encrypts it.
func (x *converter) replaceBlob(ctx context.Context, left int64) (done bool, err error) {
	old, err := x.src.blobAt(ctx, x.src.row.Object.Size-left)
	if err != nil {
		return false, err
	}
	x.dst.followCode(&x.src.row.Object.Meta)
	x.dst.part = old.row.Part.Number
	act, b := &tablet.Convert{Part: x.dst.part, Size: old.size}, &blob{}
	if x.dst.keys != nil || !x.dst.conforms(old.row.Part.Layout.Ciphertext, old.row.Extents, old.parts) {
		if b, err = x.rewrite(ctx, old); err != nil {
			return false, err
		}
		act.Layout, act.Manifest = b.layout(old.parts)
	}
	if err := x.dst.commitConversion(ctx, x.src, act, b); err != nil {
		return false, err
	}
	return left == old.size, nil
}

func (r *request) commitConversion(ctx context.Context, src *source, act *tablet.Convert, b *blob) error {
	o := &src.row.Object
	act.Version, act.Rev, act.LayoutGen, act.Envelope, act.Bytes = o.VersionID, o.Rev, o.LayoutGen, r.keys.row(), b.bytes
	act.Kept = src.r.kept
	switch a, err := r.commit(ctx, src.ref, b, act); {
	case err != nil:
		return err
	case hasChanged(a.Status):
		return r.fail(objects.KindConflict, "", ErrSuperseded)
	default:
		return r.statusError(a.Status, objects.Condition{})
	}
}

// hasChanged reports whether a command has failed because its version is gone or different.
func hasChanged(s tablet.Status) bool {
	return s == tablet.NotFound || s == tablet.IsDeleteMarker || s == tablet.CompareFailed
}

// rewrite stores the bytes of a blob in the code of its version, and verifies them. It moves ciphertext without a key.
func (x *converter) rewrite(ctx context.Context, old *oldBlob) (*blob, error) {
	x.dst.mustCode = !x.dst.code.IsZero() && old.size >= x.dst.minCoded.Bytes()
	if x.dst.mustCode && !x.dst.c.cfg.Coder.CanCode(x.dst.code) {
		return nil, x.dst.errNoGroup()
	}
	if err := x.dst.c.cfg.AdmitRewrite(x.dst.code, old.size, true); err != nil {
		return nil, err
	}
	if old.row.Part.Layout.Ciphertext != nil {
		return x.dst.storeAgain(ctx, x.src.ref.id, x.src.r, old.row, x.paceWhileAdmitted)
	}
	b, got, err := x.dst.storeHashed(ctx, x.src.ref.id, x.src, old, x.paceWhileAdmitted)
	if err != nil {
		return nil, err
	}
	if got != old.etag {
		x.dst.discard(ctx, b)
		return nil, x.dst.fail(objects.KindDamaged, "", fmt.Errorf("the %d bytes at %d have the ETag %s, want %s", old.size, old.offset, got, old.etag))
	}
	return b, nil
}

// paceWhileAdmitted calls pace, and then checks the free space, which others may take during a large blob.
func (x *converter) paceWhileAdmitted(n int) error {
	if err := x.pace(n); err != nil {
		return err
	}
	return x.dst.c.cfg.AdmitRewrite(x.dst.code, int64(n), false)
}

// storeHashed stores a range of the source, and returns the ETag of its plaintext.
func (r *request) storeHashed(ctx context.Context, bucket chain.BucketID, src *source, old *oldBlob, pace func(int) error) (*blob, string, error) {
	body, err := src.bytes(ctx, old.offset, old.size)
	if err != nil {
		return nil, "", err
	}
	defer body.Close()
	read := &etagReader{from: pacedReader{body, pace}, parts: old.parts, part: md5.New(), sums: md5.New()}
	b, err := r.store(ctx, bucket, read, old.size)
	return b, read.etag(), err
}

// pacedReader calls pace after each read.
type pacedReader struct {
	from io.Reader
	pace func(int) error
}

// Read implements io.Reader.
func (r pacedReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	if err == nil {
		err = r.pace(n)
	}
	return n, err
}

// etagReader computes the ETag of the bytes that it reads.
type etagReader struct {
	from io.Reader
	// parts is empty for a single body. sums covers parts[:next], and part has hashed inPart bytes of parts[next].
	parts      []tablet.PartSize
	next       int
	inPart     int64
	part, sums hash.Hash
}

// Read implements io.Reader.
func (e *etagReader) Read(p []byte) (int, error) {
	n, err := e.from.Read(p)
	p = p[:n]
	for ; e.next < len(e.parts) && e.parts[e.next].Size-e.inPart <= int64(len(p)); e.next++ {
		rest := e.parts[e.next].Size - e.inPart
		e.part.Write(p[:rest])
		e.sums.Write(e.part.Sum(nil))
		e.part.Reset()
		p, e.inPart = p[rest:], 0
	}
	e.part.Write(p)
	e.inPart += int64(len(p))
	return n, err
}

func (e *etagReader) etag() string {
	if len(e.parts) == 0 {
		return hex.EncodeToString(e.part.Sum(nil))
	}
	return tablet.MultipartETag(e.sums.Sum(nil), len(e.parts))
}
