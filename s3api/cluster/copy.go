package cluster

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/checksum"
	"catena/s3api/objects"
	"catena/s3api/quota"
)

// maxCopies is how often a copy is restarted because a chunk of its source is gone.
const maxCopies = 4

// source is the source object of a copy.
type source struct {
	r    *request
	ref  bucketRef
	row  *tablet.ObjectResult
	turn turn
}

// end ends the read and the turn of the copy.
func (s *source) end() {
	s.turn.end()
	s.r.reading.end()
}

// versionID returns the id of the source if its bucket has versions.
func (s *source) versionID() string {
	if !s.ref.versioned {
		return ""
	}
	return s.row.Object.VersionID
}

// source reads the source object and checks the conditions on it. The caller must end the read.
func (c *Cluster) source(ctx context.Context, bucket, key, version string, cond objects.SourceCondition, wait objects.Turn) (*source, error) {
	r := c.request("copy source", bucket, key)
	r.version = version
	return r.source(ctx, cond, wait)
}

// source is Cluster.source for the version that the request names.
func (r *request) source(ctx context.Context, cond objects.SourceCondition, wait objects.Turn) (*source, error) {
	row, ref, err := r.object(ctx, tablet.AskObject{Bytes: true})
	if err != nil {
		r.reading.end()
		return nil, err
	}
	s := &source{r: r, ref: ref, row: row, turn: turn{wait: wait}}
	if !cond.Holds(row.Object.ETag, millis(row.Object.Modified)) {
		r.reading.end()
		return nil, r.fail(objects.KindPrecondition, sourceConditionHeader(cond), nil)
	}
	return s, nil
}

func sourceConditionHeader(c objects.SourceCondition) string {
	switch {
	case c.IfMatch != "":
		return "x-amz-copy-source-If-Match"
	case c.IfNoneMatch != "":
		return "x-amz-copy-source-If-None-Match"
	case !c.IfUnmodifiedSince.IsZero():
		return "x-amz-copy-source-If-Unmodified-Since"
	}
	return "x-amz-copy-source-If-Modified-Since"
}

// digest reads a range of the source and computes its digests. It writes nothing.
func (s *source) digest(ctx context.Context, off, n int64, a checksum.Algorithm) (sum [16]byte, v checksum.Value, err error) {
	h := md5.New()
	writers := []io.Writer{h}
	var extra *checksum.Hasher
	if a != checksum.None {
		extra = checksum.NewHasher(a)
		writers = append(writers, extra)
	}
	if n > 0 {
		var body io.ReadCloser
		if body, err = s.bytes(ctx, off, n); err != nil {
			return sum, v, err
		}
		defer body.Close()
		var got int64
		if got, err = io.Copy(io.MultiWriter(writers...), io.LimitReader(body, n)); err == nil && got != n {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return sum, v, s.r.readError(err)
		}
	}
	copy(sum[:], h.Sum(nil))
	if extra != nil {
		v = extra.Value()
	}
	return sum, v, nil
}

// mustRestart reports whether a copy must be restarted with a new read of its source's row. That does not help if the data of
// the newest row is missing.
func mustRestart(err error) bool {
	if errors.Is(err, errDangling) {
		return false
	}
	return chain.IsRefusal(err, chain.RefusedGone) || errors.Is(err, errRowGone) || errors.Is(err, errReplaced)
}

// copier is one attempt to copy a source to an object or a part. If the source changes meanwhile, a new one starts over.
type copier struct {
	// dst writes the copy.
	dst *request
	src *source
}

// Copy implements objects.Backend.
func (c *Cluster) Copy(ctx context.Context, q objects.Copy) (objects.Info, error) {
	r := c.request("copy", q.Bucket, q.Key)
	r.isCopy = true
	var err error
	for range maxCopies {
		var src *source
		if src, err = c.source(ctx, q.SourceBucket, q.SourceKey, q.SourceVersion, q.Source, q.Turn); err != nil {
			return objects.Info{}, err
		}
		var info objects.Info
		x := &copier{dst: r, src: src}
		if info, err = x.copyObject(ctx, q); err == nil || !mustRestart(err) {
			info.SourceVersion = src.versionID()
			return info, err
		}
	}
	return objects.Info{}, r.fail(objects.KindUnavailable, "", err)
}

func (x *copier) copyObject(ctx context.Context, q objects.Copy) (objects.Info, error) {
	defer x.src.end()
	if err := x.src.r.requireKeys(ctx, x.src.row.Object.Meta.Envelope, q.SourceCustomerKey); err != nil {
		return objects.Info{}, err
	}
	if err := x.src.checkLost(ctx, 0, x.src.row.Object.Size); err != nil {
		return objects.Info{}, err
	}
	if q.MaxSize > 0 && x.src.row.Object.Size > q.MaxSize {
		return objects.Info{}, x.src.r.fail(objects.KindTooLarge, "", nil)
	}
	ref, err := x.dst.lookup(ctx)
	if err != nil {
		return objects.Info{}, err
	}
	if ref, err = x.dst.checkWriter(ctx, ref); err != nil {
		return objects.Info{}, err
	}
	if ref, err = x.dst.checkLock(ctx, ref, q.Meta.Lock); err != nil {
		return objects.Info{}, err
	}
	if ref, err = x.dst.precheck(ctx, ref, q.If, "", x.src.row.Object.Size); err != nil {
		return objects.Info{}, err
	}
	if err := quota.FromContext(ctx).Check(ctx, quota.Write{Size: x.src.row.Object.Size}); err != nil {
		return objects.Info{}, err
	}
	if err := x.dst.newKeys(ctx, ref, q.Meta.Encryption); err != nil {
		return objects.Info{}, err
	}
	x.dst.chooseCode(ref, q.Meta.StorageClass)
	act, parts, err := x.copyRow(ctx, q)
	if err != nil {
		return objects.Info{}, err
	}
	x.dst.classify(&act.Object.Meta)
	b, etag, err := x.copyContent(ctx, ref.id, parts)
	if err != nil {
		return objects.Info{}, err
	}
	if etag != "" {
		act.Object.ETag, act.Object.Foreign.ContentETag = etag, ""
	}
	setContent(act, b, parts)
	x.dst.reclassify(ref) // the cluster's code may have changed during the copy
	return x.dst.put(ctx, ref, b, act, q.If)
}

// copyContent copies all bytes of the source, and returns the ETag of the copy. That is empty if the source's stays, which it does
// unless either hides its digests or the copy loses its parts.
func (x *copier) copyContent(ctx context.Context, bucket chain.BucketID, parts []tablet.PartSize) (*blob, string, error) {
	o := &x.src.row.Object
	var etag string
	switch {
	case x.dst.keys.hidesDigests():
		sum := x.dst.keys.key.HideDigest([]byte(o.ETag))
		if etag = hex.EncodeToString(sum[:]); len(parts) > 0 {
			etag = tablet.MultipartETag(sum[:], len(parts))
		}
	case x.src.r.keys.hidesDigests(), len(parts) != int(o.Parts):
		return x.dst.storeHashed(ctx, bucket, x.src, &oldBlob{size: o.Size, parts: parts}, func(int) error { return nil })
	}
	b, err := x.copyRange(ctx, bucket, 0, o.Size, parts)
	return b, etag, err
}

// setContent makes a blob the content of a copied object. Its parts are in the row unless the manifest has them.
func setContent(act *tablet.PutObject, b *blob, parts []tablet.PartSize) {
	act.Bytes = b.bytes
	act.Object.Layout, act.Manifest = b.layout(parts)
	if act.Manifest == nil || act.Manifest.Parts == nil {
		act.Object.PartSizes = parts
	}
}

// copyRow returns the row of a copy without its layout, and the parts of the copy. The copy has the
// same bytes, and therefore the same parts and checksum.
func (x *copier) copyRow(ctx context.Context, q objects.Copy) (*tablet.PutObject, []tablet.PartSize, error) {
	o := x.src.row.Object
	act := &tablet.PutObject{If: conditionToRow(q.If), Object: tablet.Object{
		VersionID: tablet.NullVersion, Size: o.Size, ETag: o.ETag, Meta: copiedMeta(o.Meta, &q), Parts: o.Parts, Foreign: o.Foreign,
	}}
	sum := x.src.r.keys.objectChecksum(&o)
	otherSum := q.Algorithm != checksum.None && q.Algorithm != sum.Algorithm
	if otherSum {
		var err error
		if _, sum, err = x.src.digest(ctx, 0, o.Size, q.Algorithm); err != nil {
			return nil, nil, err
		}
	}
	act.Object.Checksums = checksumsToRow(x.dst.keys.sealChecksum(sum))
	if err := x.src.awaitClones(ctx, o.Size); err != nil {
		return nil, nil, err
	}
	if o.Parts > tablet.MaxRowParts && o.Size <= int64(x.dst.c.cfg.Inline) {
		act.Object.Parts = 0 // only an import has such tiny parts; an inline copy has no manifest for them
		return act, nil, nil
	}
	parts, err := x.src.parts(ctx)
	for i, p := range parts {
		if parts[i] = (tablet.PartSize{Number: p.Number, Size: p.Size}); !otherSum {
			parts[i].Sum = x.dst.keys.sealChecksum(x.src.r.keys.partChecksum(&o, &p)).Sum
		}
	}
	return act, parts, err
}

// copiedMeta returns the metadata of a copy whose source has the given metadata.
func copiedMeta(source tablet.Meta, q *objects.Copy) tablet.Meta {
	given, m := metaToRow(q.Meta), source
	if q.ReplaceMeta {
		m = given
	} else if q.ReplaceRedirect {
		m.Headers = withRedirect(source.Headers, q.Meta.Headers.WebsiteRedirect)
	}
	m.Owner, m.ACL, m.Lock, m.Tags = q.Owner, given.ACL, given.Lock, source.Tags
	if q.ReplaceTags {
		m.Tags = given.Tags
	}
	return m
}

// parts returns all parts of the source as they are stored.
func (s *source) parts(ctx context.Context) ([]tablet.PartSize, error) {
	list, err := s.r.partList(ctx, s.ref, s.row)
	return slices.Collect(list.All()), err
}

// CopyPart implements objects.Backend.
func (c *Cluster) CopyPart(ctx context.Context, q objects.CopyPart) (objects.Part, error) {
	r := c.request("copy part", q.Bucket, q.Key)
	_, id, err := r.lookupUpload(ctx, q.UploadID)
	if err != nil {
		return objects.Part{}, err
	}
	for range maxCopies {
		res, ref, uerr := r.upload(ctx, id, 0, 0)
		if uerr != nil {
			return objects.Part{}, uerr
		}
		var src *source
		if src, err = c.source(ctx, q.SourceBucket, q.SourceKey, q.SourceVersion, q.Source, q.Turn); err != nil {
			return objects.Part{}, err
		}
		var part objects.Part
		x := &copier{dst: r, src: src}
		if part, err = x.copyPart(ctx, ref, id, res.Upload, q); err == nil || !mustRestart(err) {
			part.SourceVersion = src.versionID()
			return part, err
		}
	}
	return objects.Part{}, r.fail(objects.KindUnavailable, "", err)
}

func (x *copier) copyPart(ctx context.Context, ref bucketRef, id chain.ID128, up *tablet.Upload, q objects.CopyPart) (objects.Part, error) {
	defer x.src.end()
	stopHold := x.dst.c.holder.holdUpload(ref.id, x.dst.key, id)
	defer stopHold()
	if err := x.dst.beginPart(ctx, up, q.Number); err != nil {
		return objects.Part{}, err
	}
	if err := x.src.r.requireKeys(ctx, x.src.row.Object.Meta.Envelope, q.SourceCustomerKey); err != nil {
		return objects.Part{}, err
	}
	size := x.src.row.Object.Size
	n := q.Length
	if n < 0 {
		n = size
	}
	switch {
	case q.Offset < 0 || q.Offset > size-n:
		return objects.Part{}, x.src.r.fail(objects.KindInvalidRange, "", nil)
	case q.MaxSize > 0 && n > q.MaxSize:
		return objects.Part{}, x.src.r.fail(objects.KindTooLarge, "", nil)
	}
	if err := quota.FromContext(ctx).Check(ctx, quota.Write{Size: n}); err != nil {
		return objects.Part{}, err
	}
	if err := x.src.checkLost(ctx, q.Offset, n); err != nil {
		return objects.Part{}, err
	}
	want := checksum.Algorithm(up.Algorithm)
	if want == checksum.None {
		want = checksum.CRC64NVME
	}
	if !want.Valid() {
		return objects.Part{}, x.dst.fail(objects.KindInternal, "", fmt.Errorf("upload %s has the unknown checksum algorithm %d", id, want))
	}
	d, ok := x.src.knownDigests(q.Offset, n, want)
	if !ok {
		sum, v, err := x.src.digest(ctx, q.Offset, n, want)
		if err != nil {
			return objects.Part{}, err
		}
		d = objects.Digests{Size: n, MD5: sum, Checksum: v}
	}
	if err := x.src.awaitClones(ctx, n); err != nil {
		return objects.Part{}, err
	}
	b, err := x.copyRange(ctx, ref.id, q.Offset, n, nil)
	if err != nil {
		return objects.Part{}, err
	}
	return x.dst.putPart(ctx, ref, id, q.Number, b, d)
}

// knownDigests returns the digests of a range if they are known without reading it. That is so
// only for a whole object that was not uploaded in parts and has the wanted checksum.
func (s *source) knownDigests(off, n int64, want checksum.Algorithm) (d objects.Digests, ok bool) {
	o := &s.row.Object
	d.Size, d.Checksum = n, s.r.keys.objectChecksum(o)
	if off != 0 || n != o.Size || o.Parts != 0 || d.Checksum.Algorithm != want || d.Checksum.Type == checksum.Composite {
		return d, false
	}
	sum, err := hex.DecodeString(o.ContentETag())
	if err != nil || len(sum) != md5.Size || s.r.keys.hidesDigests() {
		return d, false
	}
	copy(d.MD5[:], sum)
	return d, true
}
