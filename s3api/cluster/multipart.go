package cluster

import (
	"context"
	"encoding/hex"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/checksum"
	"catena/s3api/objects"
	"catena/s3api/quota"
)

func (r *request) partOfRow(p *tablet.Part) objects.Part {
	return objects.Part{
		Number: int(p.Number), Size: p.Size, ETag: hex.EncodeToString(p.MD5[:]), Modified: millis(p.Modified), Checksum: r.keys.openChecksum(p.Checksum),
	}
}

// lookupUpload looks up the bucket and parses the id of an upload. An invalid id cannot belong to an
// upload. An error for a missing bucket comes first.
func (r *request) lookupUpload(ctx context.Context, text string) (bucketRef, chain.ID128, error) {
	ref, err := r.lookup(ctx)
	if err != nil {
		return ref, chain.ID128{}, err
	}
	id, err := chain.ParseID128(text)
	if err != nil || id.IsZero() {
		return ref, id, r.fail(objects.KindNoSuchUpload, "", nil)
	}
	return ref, id, nil
}

// CreateUpload implements objects.Backend.
func (c *Cluster) CreateUpload(ctx context.Context, u objects.CreateUpload) (objects.Upload, error) {
	r := c.request("create upload", u.Bucket, u.Key)
	ref, err := r.lookup(ctx)
	if err != nil {
		return objects.Upload{}, err
	}
	if ref, err = r.checkLock(ctx, ref, u.Meta.Lock); err != nil {
		return objects.Upload{}, err
	}
	r.chooseCode(ref, u.Meta.StorageClass)
	if u.Algorithm > checksum.SHA256 {
		// A release of an earlier level can read objects with such a checksum, but cannot continue their uploads.
		if err := r.requireUpgrade(); err != nil {
			return objects.Upload{}, err
		}
	}
	if err := r.newKeys(ctx, ref, u.Meta.Encryption); err != nil {
		return objects.Upload{}, err
	}
	if err := quota.FromContext(ctx).Charge(ctx, quota.Write{}); err != nil {
		return objects.Upload{}, err
	}
	id, err := c.ids.newUploadID()
	if err != nil {
		return objects.Upload{}, r.fail(objects.KindInternal, "", err)
	}
	if u.ChecksumType == checksum.Unset {
		u.ChecksumType = u.Algorithm.DefaultType()
	}
	act := &tablet.CreateUpload{ID: id, Upload: tablet.Upload{Meta: metaToRow(u.Meta), Algorithm: uint8(u.Algorithm), ChecksumType: uint8(u.ChecksumType)}}
	r.classify(&act.Upload.Meta)
	a, err := r.command(ctx, ref, 0, act)
	if err != nil {
		return objects.Upload{}, err
	}
	row := act.Upload
	row.Initiated = a.Modified
	return c.presenter.uploadOfRow(u.Bucket, u.Key, id, &row), r.statusError(a.Status, objects.Condition{})
}

// upload reads the row of an upload, and up to max parts with numbers greater than after.
func (r *request) upload(ctx context.Context, id chain.ID128, after uint32, max int) (tablet.Result, bucketRef, error) {
	res, ref, err := r.query(ctx, tablet.Query{Key: r.key, Ask: tablet.AskUpload{Upload: id, After: after, Max: max}})
	if err == nil {
		err = r.statusError(res.Status, objects.Condition{})
	}
	return res, ref, err
}

// Upload implements objects.Backend.
func (c *Cluster) Upload(ctx context.Context, bucket, key, uploadID string) (objects.Upload, error) {
	r := c.request("upload", bucket, key)
	_, id, err := r.lookupUpload(ctx, uploadID)
	if err != nil {
		return objects.Upload{}, err
	}
	res, _, err := r.upload(ctx, id, 0, 0)
	if key := objects.CustomerKeyOf(ctx); err == nil && key != nil {
		err = r.openKeys(ctx, res.Upload.Meta.Envelope, key)
	}
	if err != nil {
		return objects.Upload{}, err
	}
	return c.presenter.uploadOfRow(bucket, key, id, res.Upload), nil
}

// PutPart implements objects.Backend.
func (c *Cluster) PutPart(ctx context.Context, p objects.PutPart, body objects.Body) (objects.Part, error) {
	r := c.request("put part", p.Bucket, p.Key)
	ref, id, err := r.lookupUpload(ctx, p.UploadID)
	if err != nil {
		return objects.Part{}, err
	}
	// This check avoids reading the body in vain. The command checks again.
	var res tablet.Result
	if res, ref, err = r.upload(ctx, id, 0, 0); err != nil {
		return objects.Part{}, err
	}
	if err := r.beginPart(ctx, res.Upload, p.Number); err != nil {
		return objects.Part{}, err
	}
	stopHold := r.c.holder.holdUpload(ref.id, r.key, id)
	defer stopHold()
	b, digests, err := r.receive(ctx, ref.id, body)
	if err != nil {
		return objects.Part{}, err
	}
	return r.putPart(ctx, ref, id, p.Number, b, digests)
}

// beginPart makes the request store its bytes as an upload requires.
func (r *request) beginPart(ctx context.Context, up *tablet.Upload, number int) error {
	r.followCode(&up.Meta)
	r.part = uint32(number)
	return r.requireKeys(ctx, up.Meta.Envelope, objects.CustomerKeyOf(ctx))
}

// putPart sends the command for a part whose bytes are stored.
func (r *request) putPart(ctx context.Context, ref bucketRef, id chain.ID128, number int, b *blob, d objects.Digests) (objects.Part, error) {
	row := tablet.Part{Number: uint32(number), MD5: r.keys.storedMD5(d.MD5), Checksum: checksumToRow(r.keys.sealChecksum(d.Checksum))}
	return r.putPartRow(ctx, ref, id, row, b)
}

// putPartRow is like putPart, for a row that has the number and the stored digests.
func (r *request) putPartRow(ctx context.Context, ref bucketRef, id chain.ID128, row tablet.Part, b *blob) (objects.Part, error) {
	row.Blob, row.Size = b.id, b.size
	act := &tablet.PutPart{Upload: id, Part: row, Bytes: b.bytes}
	act.Part.Layout, act.Manifest = b.layout(nil)
	a, err := r.commit(ctx, ref, b, act)
	if err != nil {
		return objects.Part{}, err
	}
	act.Part.Modified = a.Modified
	return r.partOfRow(&act.Part), r.statusError(a.Status, objects.Condition{})
}

// Abort implements objects.Backend.
func (c *Cluster) Abort(ctx context.Context, bucket, key, uploadID string) error {
	r := c.request("abort", bucket, key)
	ref, id, err := r.lookupUpload(ctx, uploadID)
	if err != nil {
		return err
	}
	a, err := r.command(ctx, ref, 0, &tablet.Abort{Upload: id})
	if err != nil {
		return err
	}
	return r.statusError(a.Status, objects.Condition{})
}

// ListParts implements objects.Backend.
func (c *Cluster) ListParts(ctx context.Context, l objects.ListParts) (objects.PartPage, error) {
	r := c.request("list parts", l.Bucket, l.Key)
	_, id, err := r.lookupUpload(ctx, l.UploadID)
	if err != nil {
		return objects.PartPage{}, err
	}
	res, _, err := r.upload(ctx, id, uint32(min(max(l.After, 0), tablet.MaxParts)), l.Max)
	if err == nil {
		err = r.openDigests(ctx, res.Upload.Meta.Envelope)
	}
	if err != nil {
		return objects.PartPage{}, err
	}
	page := objects.PartPage{Upload: c.presenter.uploadOfRow(l.Bucket, l.Key, id, res.Upload)}
	for i := range res.Parts {
		page.Parts = append(page.Parts, r.partOfRow(&res.Parts[i].Part))
	}
	if n := len(page.Parts); res.More && n > 0 {
		page.Next = page.Parts[n-1].Number
	}
	return page, nil
}
