package cluster

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"fmt"

	"catena/chain/tablet"
	"catena/s3api/objects"
)

// repeatedCompletion handles a completion whose upload no longer exists. It returns the version
// that the upload created, or noUpload if there is none.
func (x *completion) repeatedCompletion(ctx context.Context, noUpload error) (objects.Info, error) {
	defer x.req.reading.end()
	row, ref, err := x.req.object(ctx, tablet.AskObject{Bytes: true, Upload: x.upload})
	switch {
	case err != nil && objects.KindOf(err) != objects.KindNoSuchKey:
		return objects.Info{}, err
	case err != nil || row.Object.Layout.Kind != tablet.LayoutUpload || row.Object.Layout.Upload != x.upload:
		return objects.Info{}, noUpload
	}
	if err := x.req.openDigests(ctx, row.Object.Meta.Envelope); err != nil {
		return objects.Info{}, err
	}
	parts, err := x.req.partList(ctx, ref, row)
	if err != nil {
		return objects.Info{}, err
	}
	if err := x.sameCompletion(&row.Object, parts); err != nil {
		return objects.Info{}, err
	}
	return x.req.writtenInfo(row.Object), nil
}

// sameCompletion checks that a repeated completion matches the object. The part rows may be gone.
// The list of parts is compared by the parts' numbers and the object's ETag, which is computed
// from those of the parts. Checksums are compared as far as the object has them.
func (x *completion) sameCompletion(o *tablet.Object, parts tablet.PartList) error {
	if len(x.sent.Parts) != int(o.Parts) {
		return x.req.fail(objects.KindInvalidPart, fmt.Sprintf("completed with %d parts", o.Parts), nil)
	}
	md5s := md5.New()
	for _, n := range x.sent.Parts {
		sum, err := hex.DecodeString(n.ETag)
		p, _ := parts.Next()
		have := x.req.keys.partChecksum(o, &p)
		otherSum := !n.Checksum.IsZero() && !have.IsZero() && !n.Checksum.SameSum(have)
		if err != nil || len(sum) != md5.Size || uint32(n.Number) != p.Number || otherSum {
			return x.req.fail(objects.KindInvalidPart, fmt.Sprintf("part %d", n.Number), nil)
		}
		md5s.Write(sum)
	}
	switch {
	case tablet.MultipartETag(md5s.Sum(nil), len(x.sent.Parts)) != o.ContentETag():
		return x.req.fail(objects.KindInvalidPart, "completed with other parts", nil)
	case x.sent.Size >= 0 && x.sent.Size != o.Size:
		return x.req.fail(objects.KindBadSize, "", nil)
	}
	if have := x.req.keys.objectChecksum(o); !x.sent.Checksum.IsZero() && !have.IsZero() && !x.sent.Checksum.SameSum(have) {
		return x.req.fail(objects.KindBadChecksum, "", nil)
	}
	return nil
}
