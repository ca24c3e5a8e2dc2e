package cluster

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"

	"catena/chain/tablet"
	"catena/s3api/objects"
)

// This file has the steps of a conversion, which s3api/conversion schedules. See "Conversion" in chain/CODING.md.

// These errors mean that a conversion had no effect. They do not count as failures.
var (
	// ErrNoGroup means that no coding group can take the chunks now.
	ErrNoGroup = errors.New("no coding group takes chunks")
	// ErrSuperseded means that the version was removed, or that another request has changed how it is stored.
	ErrSuperseded = errors.New("the version has changed")
)

func (r *request) errNoGroup() error { return r.fail(objects.KindUnavailable, "", ErrNoGroup) }

// unconvertedPage is the maximum number of versions that Unconverted returns.
const unconvertedPage = 100

// Unconverted returns a page of a bucket's versions that wait for conversion. It queries the tablet that owns firstKey.
// from is Next of the previous page, or nil. While no group takes chunks, it returns only versions that are to be replicated.
func (c *Cluster) Unconverted(ctx context.Context, bucket, firstKey string, from []byte) (tablet.UnconvertedResult, error) {
	ask := tablet.AskUnconverted{From: from, OnlyToReplicate: true, Max: unconvertedPage}
	for _, code := range c.cfg.Coding().Codes {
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
	src, err := c.source(ctx, bucket, v.Key, v.VersionID, objects.SourceCondition{}, nil)
	if err == nil {
		defer src.end()
		done, err = c.request("convert", bucket, v.Key).convert(ctx, src, pace)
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
	// offset is its position in the object. number is its part number, or 0 if it is the whole object.
	offset, size int64
	number       uint32
	extents      []tablet.Extent
	// parts are those of a copied multipart object. etag is computed from them, or else it is the MD5 of the blob.
	parts []tablet.PartSize
	etag  string
}

// nextBlob returns the first blob that may not be stored in the code of the source.
func (s *source) nextBlob(ctx context.Context) (*oldBlob, error) {
	o := &s.row.Object
	if o.Layout.Kind != tablet.LayoutUpload {
		parts, err := s.parts(ctx, true)
		return &oldBlob{size: o.Size, extents: s.row.Extents, parts: parts, etag: o.ETag}, err
	}
	offset := o.Size - o.Unconverted
	p, _, err := partsOf(s.r, s.ref, s.row, offset).part(ctx)
	if err != nil {
		return nil, s.r.readError(err)
	}
	return &oldBlob{offset: offset, size: p.Part.Size, number: p.Part.Number, extents: p.Extents, etag: hex.EncodeToString(p.Part.MD5[:])}, nil
}

func (r *request) convert(ctx context.Context, src *source, pace func(int) error) (done bool, err error) {
	o := &src.row.Object
	if o.Unconverted == 0 {
		return false, r.fail(objects.KindConflict, "", ErrSuperseded)
	}
	old, err := src.nextBlob(ctx)
	if err != nil {
		return false, err
	}
	act := &tablet.Convert{Version: o.VersionID, Rev: o.Rev, LayoutGen: o.LayoutGen, Part: old.number, Size: old.size}
	b := &blob{}
	if !tablet.Conforms(o.Meta.Code, old.extents, old.parts) {
		if b, err = r.rewrite(ctx, src, old, pace); err != nil {
			return false, err
		}
		act.Layout, act.Manifest = b.layout(old.parts)
	}
	switch a, err := r.commit(ctx, src.ref, b, act); {
	case err != nil:
		return false, err
	case a.Status == tablet.NotFound, a.Status == tablet.IsDeleteMarker, a.Status == tablet.CompareFailed:
		return false, r.fail(objects.KindConflict, "", ErrSuperseded)
	default:
		return o.Unconverted == old.size, r.statusError(a.Status, objects.Condition{})
	}
}

// rewrite stores the bytes of a blob in the code of its version, and verifies them against its ETag.
func (r *request) rewrite(ctx context.Context, src *source, old *oldBlob, pace func(int) error) (*blob, error) {
	r.code = src.row.Object.Meta.Code
	if r.mustCode = !r.code.IsZero(); r.mustCode && !r.c.cfg.Coder.CanCode(r.code) {
		return nil, r.errNoGroup()
	}
	body, err := src.bytes(ctx, old.offset, old.size)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	read := &etagReader{from: body, pace: pace, parts: old.parts, part: md5.New(), sums: md5.New()}
	b, err := r.store(ctx, src.ref.id, read, old.size)
	if err != nil {
		return nil, err
	}
	if got := read.etag(); got != old.etag {
		r.discard(ctx, b)
		return nil, r.fail(objects.KindDamaged, "", fmt.Errorf("the %d bytes at %d have the ETag %s, want %s", old.size, old.offset, got, old.etag))
	}
	return b, nil
}

// etagReader computes the ETag of the bytes that it reads.
type etagReader struct {
	from io.Reader
	pace func(int) error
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
	if err == nil {
		err = e.pace(n)
	}
	return n, err
}

func (e *etagReader) etag() string {
	if len(e.parts) == 0 {
		return hex.EncodeToString(e.part.Sum(nil))
	}
	return tablet.MultipartETag(e.sums.Sum(nil), len(e.parts))
}
