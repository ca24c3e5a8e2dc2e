package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/objects"
)

// Revive writes a version again, and shares its chunks. Unlike Copy, it keeps the layout and code of the source. So it needs no limit
// on size or pieces: the result has as many as the source. If it is interrupted in a multipart object, the next call for the
// same version continues after the finished parts. It keeps the encryption too, and needs no key.
func (c *Cluster) Revive(ctx context.Context, q objects.Revive) error {
	r := c.request("revive", cmp.Or(q.Into, q.Bucket), q.Key)
	r.addOnly, r.isCopy = q.Into == "", true
	var err error
	for range maxCopies {
		var src *source
		if src, err = c.source(ctx, q.Bucket, q.Key, q.Version, objects.SourceCondition{}, nil); err != nil {
			return err
		}
		err = r.revive(ctx, src, q)
		// Another call for the same version may have completed the upload. The condition decides then.
		if !mustRestart(err) && objects.KindOf(err) != objects.KindNoSuchUpload {
			return err
		}
	}
	if chain.IsRefusal(err, chain.RefusedGone) {
		return c.request(r.op, q.Bucket, q.Key).dataMissing(errors.Join(errDangling, err)) // the version outlived its chunk
	}
	return r.fail(objects.KindUnavailable, "", err)
}

func (r *request) revive(ctx context.Context, src *source, q objects.Revive) error {
	defer src.end()
	ref, err := r.lookup(ctx)
	if err != nil {
		return err
	}
	from := &src.row.Object
	o := tablet.Object{VersionID: tablet.NullVersion, Size: from.Size, ETag: from.ETag, Checksums: from.Checksums, Meta: from.Meta, Foreign: from.Foreign}
	o.Meta.Lock = tablet.Lock{}
	r.followCode(&o.Meta)
	if q.Into != "" {
		o.Modified = from.Modified
	}
	parts, err := src.parts(ctx)
	if err != nil {
		return err
	}
	if from.Layout.Kind == tablet.LayoutUpload {
		return (&revivedUpload{r: r, ref: ref, src: src, object: o, parts: parts, cond: q.If}).run(ctx)
	}
	if ref, err = r.precheck(ctx, ref, q.If, "", o.Size); err != nil {
		return err
	}
	b, err := r.share(ctx, ref.id, src.r, &partsOf(src.r, src.ref, src.row, 0).batch[0])
	if err != nil {
		return err
	}
	act := &tablet.PutObject{Object: o, If: conditionToRow(q.If)}
	act.Object.Parts = from.Parts
	setContent(act, b, parts)
	_, err = r.put(ctx, ref, b, act, q.If)
	return err
}

// share returns a new blob with the stored bytes of another one, which from has read.
func (r *request) share(ctx context.Context, bucket chain.BucketID, from *request, old *tablet.PartResult) (*blob, error) {
	size, c := old.Part.Size, old.Part.Layout.Ciphertext
	if len(old.Extents) == 0 {
		id, err := r.c.ids.newBlobID()
		if err != nil {
			return nil, r.fail(objects.KindInternal, "", err)
		}
		return &blob{id: id, size: size, bytes: old.Bytes, ciphertext: c}, nil
	}
	x := &copier{dst: r, src: &source{r: r}}
	b, err := x.clone(ctx, bucket, blobFragments(old), size)
	if errors.Is(err, errCodedClone) {
		return r.storeAgain(ctx, bucket, from, old, func(int) error { return nil })
	}
	if err == nil {
		b.describe(size, c)
	}
	return b, err
}

// storeAgain is like share, but writes the bytes. It verifies ciphertext against its CRC. pace is as in Convert.
func (r *request) storeAgain(ctx context.Context, bucket chain.BucketID, from *request, old *tablet.PartResult, pace func(int) error) (*blob, error) {
	stored := old.Part.Layout.StoredSize(old.Part.Size)
	body := &extentReader{ctx: ctx, r: from, content: r.c.storedContent(old, 0), left: stored, mem: buffer{from: &r.c.buffers}}
	defer body.mem.release()
	return r.storeLike(ctx, bucket, from, old, pacedReader{body, pace})
}

// storeLike is storeAgain with the stored bytes of the old blob in body.
func (r *request) storeLike(ctx context.Context, bucket chain.BucketID, from *request, old *tablet.PartResult, body io.Reader) (*blob, error) {
	c, stored := old.Part.Layout.Ciphertext, old.Part.Layout.StoredSize(old.Part.Size)
	crc := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	b, err := r.storeAsIs(ctx, bucket, io.TeeReader(body, crc), stored, formOf(c))
	if err != nil {
		return nil, err
	}
	if c != nil && crc.Sum32() != c.CRC {
		r.discard(ctx, b)
		return nil, from.dataMissing(fmt.Errorf("the ciphertext of part %d has the CRC %08x, want %08x", old.Part.Number, crc.Sum32(), c.CRC))
	}
	b.describe(old.Part.Size, c)
	return b, nil
}

// extentReader reads extents without their row. If one is gone, the caller must read the row again.
type extentReader struct {
	ctx     context.Context
	r       *request
	content content
	left    int64
	mem     buffer
}

// Read implements io.Reader.
func (x *extentReader) Read(p []byte) (int, error) {
	switch {
	case x.left == 0:
		return 0, io.EOF
	case len(p) == 0:
		return 0, nil
	}
	b, err := x.content.read(x.ctx, int64(min(len(p), x.r.c.cfg.ReadPiece)), &x.mem)
	if err != nil {
		return 0, x.r.readError(err)
	}
	x.left -= int64(len(b))
	return copy(p, b), nil
}

// AddMarker is like Delete without a version, but never removes one: it fails with KindBucketState unless versioning is enabled.
func (c *Cluster) AddMarker(ctx context.Context, d objects.Delete) error {
	r := c.request("add marker", d.Bucket, d.Key)
	r.account, r.addOnly = d.Owner, true
	ref, err := r.lookup(ctx)
	if err != nil {
		return err
	}
	a, err := r.command(ctx, ref, 0, &tablet.DeleteObject{If: conditionToRow(d.If)})
	if err != nil {
		return err
	}
	return r.statusError(a.Status, d.If)
}
