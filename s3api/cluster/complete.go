package cluster

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"slices"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/checksum"
	"catena/s3api/objects"
)

// S3's limits for multipart objects.
const (
	minPart   = 5 << 20
	maxObject = tablet.MaxParts * (5 << 30) // 48.8 TiB
)

// maxCompletions is how often a completion is retried because a part was written meanwhile.
const maxCompletions = 4

// completion compares what a client has sent with the parts of its upload, or with the object that the upload has become.
type completion struct {
	req    *request
	upload chain.ID128
	sent   objects.Complete
}

// Complete implements objects.Backend. It compares the parts with the client's list. The head
// then checks that the parts have not changed since. Complete copies no data.
func (c *Cluster) Complete(ctx context.Context, q objects.Complete) (objects.Info, error) {
	r := c.request("complete", q.Bucket, q.Key)
	_, id, err := r.lookupUpload(ctx, q.UploadID)
	if err != nil {
		return objects.Info{}, err
	}
	x := &completion{req: r, upload: id, sent: q}
	for range maxCompletions {
		res, ref, err := r.namedParts(ctx, id, q.Parts)
		if objects.KindOf(err) == objects.KindNoSuchUpload && err != nil {
			return x.repeatedCompletion(ctx, err)
		}
		if err != nil {
			return objects.Info{}, err
		}
		act, err := x.command(ctx, &res)
		if err != nil {
			return objects.Info{}, err
		}
		a, err := r.command(ctx, ref, 0, act)
		if err != nil {
			return objects.Info{}, err
		}
		switch a.Status {
		case tablet.PartChanged, tablet.SizeDiffers:
			continue // a part was written meanwhile and may have replaced a listed one
		case tablet.NoSuchUpload:
			return x.repeatedCompletion(ctx, r.statusError(a.Status, q.If))
		}
		if err := r.statusError(a.Status, q.If); err != nil {
			return objects.Info{}, err
		}
		return x.completedInfo(act, a), nil
	}
	return objects.Info{}, r.fail(objects.KindConflict, "parts keep changing", nil)
}

// namedParts returns the upload with the parts that the client listed, and few others. So a short
// request costs little, even if the upload has 10,000 parts.
func (r *request) namedParts(ctx context.Context, id chain.ID128, named []objects.CompletePart) (all tablet.Result, ref bucketRef, err error) {
	for {
		after := uint32(0)
		if len(named) > 0 {
			after = uint32(max(named[0].Number, 1) - 1)
		}
		var res tablet.Result
		if res, ref, err = r.upload(ctx, id, after, len(named)); err != nil {
			return res, ref, err
		}
		res.Parts = append(all.Parts, res.Parts...)
		all = res
		if !res.More {
			return all, ref, nil
		}
		last := 0
		if n := len(res.Parts); n > 0 {
			last = int(res.Parts[n-1].Part.Number)
		}
		for len(named) > 0 && named[0].Number <= last {
			named = named[1:]
		}
		if len(named) == 0 {
			return all, ref, nil
		}
	}
}

// completedInfo returns the Info of the object that a completion has created.
func (x *completion) completedInfo(act *tablet.Complete, a tablet.Answer) objects.Info {
	o := act.Object
	o.Rev, o.Modified, o.VersionID, o.Parts = a.Rev, a.Modified, a.VersionID, uint32(len(act.Parts))
	return x.req.writtenInfo(o)
}

// command checks the parts that the client listed, and returns the command.
func (x *completion) command(ctx context.Context, res *tablet.Result) (*tablet.Complete, error) {
	if err := x.req.openDigests(ctx, res.Upload.Meta.Envelope); err != nil {
		return nil, err
	}
	// Clients need to repeat their key only if they ask for a checksum. Otherwise the object gets none.
	mayLackKey := modeOf(x.req.keys.row()) == objects.SSEC && res.Upload.Algorithm == 0 && x.sent.Checksum.IsZero()
	if err := x.req.keys.usable(); err != nil && !mayLackKey {
		return nil, err
	}
	parts, err := x.listedParts(ctx, res)
	if err != nil {
		return nil, err
	}
	act := &tablet.Complete{Upload: x.upload, If: conditionToRow(x.sent.If), Object: tablet.Object{VersionID: tablet.NullVersion, Meta: res.Upload.Meta}}
	md5s := md5.New()
	for _, p := range parts {
		act.Parts = append(act.Parts, tablet.NamedPart{Number: p.Number, Blob: p.Blob})
		act.Object.Size += p.Size
		md5s.Write(p.MD5[:])
	}
	act.Object.ETag = tablet.MultipartETag(md5s.Sum(nil), len(parts))
	switch {
	case x.sent.Size >= 0 && x.sent.Size != act.Object.Size:
		return nil, x.req.fail(objects.KindBadSize, "", nil)
	case act.Object.Size > maxObject:
		return nil, x.req.fail(objects.KindTooLarge, "", nil)
	}
	sum, err := x.checksumOf(res.Upload, parts)
	if err != nil {
		return nil, err
	}
	act.Object.Checksums = checksumsToRow(x.req.keys.sealChecksum(checksumToStore(ctx, sum)))
	if !x.sent.Checksum.IsZero() && !x.sent.Checksum.SameSum(sum) {
		return nil, x.req.fail(objects.KindBadChecksum, "", nil)
	}
	return act, nil
}

// listedParts returns the parts that the client listed, with their checksums unsealed. It checks for errors in the same
// order as S3.
func (x *completion) listedParts(ctx context.Context, res *tablet.Result) ([]*tablet.Part, error) {
	have := partsByNumber(res.Parts)
	var parts []*tablet.Part
	last := 0
	for _, n := range x.sent.Parts {
		detail := fmt.Sprintf("part %d", n.Number)
		if n.Number <= last {
			return nil, x.req.fail(objects.KindInvalidPartOrder, detail, nil)
		}
		last = n.Number
		found, ok := have[uint32(n.Number)]
		p := found.Part
		sum := x.req.keys.openChecksum(p.Checksum)
		p.Checksum = checksumToRow(sum)
		if !ok || hex.EncodeToString(p.MD5[:]) != n.ETag || !n.Checksum.IsZero() && x.req.keys.usable() == nil && !n.Checksum.SameSum(sum) {
			return nil, x.req.fail(objects.KindInvalidPart, detail, nil)
		}
		if err := x.checkLostPart(ctx, &p); err != nil {
			return nil, err
		}
		if found.Damaged {
			if err := x.probePart(ctx, &p); err != nil {
				return nil, err
			}
		}
		parts = append(parts, &p)
	}
	if len(parts) == 0 {
		return nil, x.req.fail(objects.KindInvalidPart, "no parts", nil)
	}
	for _, p := range parts[:len(parts)-1] {
		if p.Size < minPart && objects.ImportOf(ctx).Run == 0 { // other stores accept smaller parts
			return nil, x.req.fail(objects.KindEntityTooSmall, fmt.Sprintf("part %d", p.Number), nil)
		}
	}
	return parts, nil
}

func partsByNumber(ps []tablet.PartResult) map[uint32]tablet.PartResult {
	m := make(map[uint32]tablet.PartResult, len(ps))
	for _, p := range ps {
		m[p.Part.Number] = p
	}
	return m
}

// checksumOf computes the object's checksum from those of its parts. It uses the algorithm and
// type of the upload. If the upload named none, it uses FULL_OBJECT CRC64NVME, and returns no
// checksum if a part lacks it.
func (x *completion) checksumOf(u *tablet.Upload, parts []*tablet.Part) (checksum.Value, error) {
	a, t := checksum.Algorithm(u.Algorithm), checksum.Type(u.ChecksumType)
	if a == checksum.None {
		a, t = checksum.CRC64NVME, checksum.FullObject
	}
	sums := make([]checksum.Part, len(parts))
	for i, p := range parts {
		if p.Checksum.Algorithm != uint8(a) {
			if u.Algorithm == 0 {
				return checksum.Value{}, nil
			}
			return checksum.Value{}, x.req.fail(objects.KindInvalidPart, fmt.Sprintf("part %d has no %s", p.Number, a), nil)
		}
		sums[i] = checksum.Part{Sum: p.Checksum.Sum, Length: p.Size}
	}
	v, err := checksum.OfParts(a, t, sums)
	if err != nil {
		return checksum.Value{}, x.req.fail(objects.KindInternal, "", err)
	}
	return v, nil
}

// checkLostPart makes a part invalid if its bytes were given up. The client may still have them. A part with a manifest has
// chunks on many chains, so its date alone decides.
func (x *completion) checkLostPart(ctx context.Context, p *tablet.Part) error {
	losses := x.req.c.cfg.Losses()
	isLater := func(l chain.Loss) bool { return l.Kind.HasChunks() && p.Modified <= l.AtMs }
	lost := p.Layout.Kind == tablet.LayoutManifest && slices.ContainsFunc(losses, isLater)
	for _, e := range p.Layout.Extents {
		if lost || !mayBeLost(losses, &e, p.Modified) {
			continue
		}
		var err error
		if lost, err = x.req.c.prober.isLost(ctx, e, 0, int64(e.Length)); err != nil {
			return x.req.readError(err)
		}
	}
	if lost {
		return x.req.fail(objects.KindInvalidPart, fmt.Sprintf("part %d was lost with its disks; upload it again", p.Number), nil)
	}
	return nil
}

// probePart reads a part that the tail has marked as damaged. Damage makes the part invalid, because the client may still have
// the data. If the part is so large that it has a manifest, the mark alone decides.
func (x *completion) probePart(ctx context.Context, p *tablet.Part) error {
	invalid := x.req.fail(objects.KindInvalidPart, fmt.Sprintf("part %d is damaged; upload it again", p.Number), nil)
	if p.Layout.Kind != tablet.LayoutExtents {
		return invalid
	}
	isDamaged, err := x.req.c.prober.isUnreadable(ctx, p.Layout.StoredSize(p.Size), p.Layout.Extents...)
	if err != nil {
		return x.req.readError(err)
	}
	if isDamaged {
		return invalid
	}
	return nil
}
