package cluster

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"fmt"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/objects"
)

// repeatedCompletion handles a completion whose upload no longer exists. It returns the version
// that the upload created, or noUpload if there is none.
func (r *request) repeatedCompletion(ctx context.Context, id chain.ID128, q objects.Complete, noUpload error) (objects.Info, error) {
	defer r.reading.end()
	row, ref, err := r.object(ctx, tablet.AskObject{Bytes: true, Upload: id})
	switch {
	case err != nil && objects.KindOf(err) != objects.KindNoSuchKey:
		return objects.Info{}, err
	case err != nil || row.Object.Layout.Kind != tablet.LayoutUpload || row.Object.Layout.Upload != id:
		return objects.Info{}, noUpload
	}
	if err := r.openDigests(ctx, row.Object.Meta.Envelope); err != nil {
		return objects.Info{}, err
	}
	parts, err := r.partList(ctx, ref, row)
	if err != nil {
		return objects.Info{}, err
	}
	if err := r.sameCompletion(&row.Object, parts, q); err != nil {
		return objects.Info{}, err
	}
	return r.writtenInfo(row.Object), nil
}

// sameCompletion checks that a repeated completion matches the object. The part rows may be gone.
// The list of parts is compared by the parts' numbers and the object's ETag, which is computed
// from those of the parts. Checksums are compared as far as the object has them.
func (r *request) sameCompletion(o *tablet.Object, parts tablet.PartList, q objects.Complete) error {
	if len(q.Parts) != int(o.Parts) {
		return r.fail(objects.KindInvalidPart, fmt.Sprintf("completed with %d parts", o.Parts), nil)
	}
	md5s := md5.New()
	for _, n := range q.Parts {
		sum, err := hex.DecodeString(n.ETag)
		p, _ := parts.Next()
		have := r.keys.partChecksum(o, &p)
		otherSum := !n.Checksum.IsZero() && !have.IsZero() && !n.Checksum.SameSum(have)
		if err != nil || len(sum) != md5.Size || uint32(n.Number) != p.Number || otherSum {
			return r.fail(objects.KindInvalidPart, fmt.Sprintf("part %d", n.Number), nil)
		}
		md5s.Write(sum)
	}
	switch {
	case tablet.MultipartETag(md5s.Sum(nil), len(q.Parts)) != o.ContentETag():
		return r.fail(objects.KindInvalidPart, "completed with other parts", nil)
	case q.Size >= 0 && q.Size != o.Size:
		return r.fail(objects.KindBadSize, "", nil)
	}
	if have := r.keys.objectChecksum(o); !q.Checksum.IsZero() && !have.IsZero() && !q.Checksum.SameSum(have) {
		return r.fail(objects.KindBadChecksum, "", nil)
	}
	return nil
}
