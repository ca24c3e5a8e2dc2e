package cluster

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"io"
	"iter"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/checksum"
	"catena/s3api/objects"
)

// This file replaces the blobs that this cluster cannot read with bytes from elsewhere. Whoever supplies them need not be trusted:
// only a blob whose read fails here is replaced, and only with bytes that match the digests in its row.

var (
	// ErrIntact means that no damaged blob begins at the offset of a repair.
	ErrIntact = errors.New("the bytes need no repair")
	// ErrOtherBytes means that the bytes of a repair were discarded.
	ErrOtherBytes = errors.New("the bytes do not match the ETag and the checksum that were recorded here")
)

// damageSearchTime is the time after which NextDamage begins no further blob.
const damageSearchTime = 2 * time.Second

// Damage is a blob of a version that cannot be read: the whole version, or one of its parts.
type Damage struct {
	Offset int64 `json:"offset,omitempty"`
	Size   int64 `json:"size,omitempty"`
	// IsBeyondRepair is set if the version's key is lost, or the cluster awaits `catena upgrade`.
	IsBeyondRepair bool `json:"beyond_repair,omitempty"`
}

// NextDamage returns the first damaged blob from an offset on, or zero if there is none. If it runs out of time, it returns only the
// Offset at which to go on. A disk that is merely absent causes an error, and no Damage.
func (c *Cluster) NextDamage(ctx context.Context, bucket, key, version string, offset int64) (Damage, error) {
	src, err := c.openDamaged(ctx, bucket, key, version)
	if err != nil {
		return Damage{}, err
	}
	defer src.end()
	o := &src.row.Object
	if lacks, err := src.r.lacksKey(ctx, o.Meta.Envelope); err != nil || lacks {
		return Damage{IsBeyondRepair: lacks}, err
	}
	for began := time.Now(); offset < o.Size; {
		if time.Since(began) > damageSearchTime {
			return Damage{Offset: offset}, nil
		}
		b, isDamaged, err := src.probeBlob(ctx, offset)
		if err != nil {
			return Damage{}, err
		}
		if isDamaged {
			return Damage{Offset: b.offset, Size: b.size, IsBeyondRepair: c.cfg.Feature() < chain.FeatureSwitch}, nil
		}
		offset = b.offset + b.size
	}
	return Damage{}, nil
}

// Damages returns the damaged blobs of a version in order. next is like NextDamage. An error is the last item, and so is what is beyond repair.
func Damages(next func(offset int64) (Damage, error)) iter.Seq2[Damage, error] {
	return func(yield func(Damage, error) bool) {
		for offset := int64(0); ; {
			d, err := next(offset)
			if err != nil || d.IsBeyondRepair {
				yield(d, err)
				return
			}
			if d.Offset < offset || d.Offset+d.Size <= offset || d.Size > 0 && !yield(d, nil) {
				return
			}
			offset = d.Offset + d.Size
		}
	}
}

// openDamaged is like source, but also opens a version whose inline bytes are damaged. Its reads do not count as MissingReads.
func (c *Cluster) openDamaged(ctx context.Context, bucket, key, version string) (*source, error) {
	r := c.request("repair", bucket, key)
	r.version = version
	r.foundDamage.Store(true)
	row, ref, err := r.object(ctx, tablet.AskObject{Bytes: true})
	if objects.KindOf(err) == objects.KindDamaged {
		row, ref, err = r.object(ctx, tablet.AskObject{})
	}
	if err != nil {
		r.reading.end()
		return nil, err
	}
	return &source{r: r, ref: ref, row: row}, nil
}

// probeBlob returns the blob that has the byte at an offset, without its ETag and its parts. It reports whether the blob is damaged.
func (s *source) probeBlob(ctx context.Context, offset int64) (_ *oldBlob, isDamaged bool, err error) {
	o := &s.row.Object
	b := &oldBlob{size: o.Size, row: &tablet.PartResult{Part: tablet.Part{Size: o.Size, Layout: o.Layout}, Extents: s.row.Extents}}
	var read tablet.Ask = tablet.AskObject{Version: o.VersionID, Bytes: true}
	if o.Layout.Kind == tablet.LayoutUpload {
		res, _, err := s.r.queryIn(ctx, s.ref, tablet.Query{Key: s.r.key, Ask: tablet.AskParts{Upload: o.Layout.Upload, Offset: offset, OmitsBytes: true}})
		if err != nil {
			return nil, false, err
		}
		if len(res.Parts) == 0 {
			return nil, false, s.r.fail(objects.KindConflict, "", ErrSuperseded)
		}
		b = &oldBlob{offset: res.Start, size: res.Parts[0].Part.Size, row: &res.Parts[0]}
		read = tablet.AskParts{Upload: o.Layout.Upload, Offset: offset}
	}
	if b.row.Part.Layout.Kind == tablet.LayoutInline {
		if _, _, err = s.r.queryIn(ctx, s.ref, tablet.Query{Key: s.r.key, Ask: read}); objects.KindOf(err) == objects.KindDamaged {
			return b, true, nil
		}
		return b, false, err
	}
	for _, e := range b.row.Extents {
		if isDamaged, err = s.probeExtent(ctx, e); isDamaged || err != nil {
			break
		}
	}
	return b, isDamaged, err
}

// probeExtent reads a byte of each shard, which finds a chunk that is gone. It reads all of a chunk that a store has marked as damaged.
func (s *source) probeExtent(ctx context.Context, e tablet.Extent) (isDamaged bool, err error) {
	isDamaged, err = s.r.c.prober.isLost(ctx, e, 0, int64(e.Length))
	if err == nil && !isDamaged && slices.Contains(s.row.Damaged, e.Chunk) {
		isDamaged, err = s.r.c.prober.isUnreadable(ctx, int64(e.Length), e)
	}
	if err != nil {
		return false, s.r.readError(err)
	}
	return isDamaged, nil
}

// Repair replaces a damaged blob with the bytes of body. The version keeps all that a client sees, whatever its lock. The error is
// ErrIntact, ErrOtherBytes or ErrSuperseded if that had no effect. If ctx has an Import, its run must be that of the bucket.
func (c *Cluster) Repair(ctx context.Context, bucket, key, version string, d Damage, body io.Reader) error {
	return c.repair(ctx, bucket, key, version, d, func(src *source, old *oldBlob) (*blob, error) {
		return src.r.storeVerified(ctx, src, old, body)
	})
}

// repair replaces a damaged blob with the one that store returns.
func (c *Cluster) repair(ctx context.Context, bucket, key, version string, d Damage, store func(*source, *oldBlob) (*blob, error)) error {
	src, err := c.openDamaged(ctx, bucket, key, version)
	if err != nil {
		return err
	}
	defer src.end()
	r, o := src.r, &src.row.Object
	if c.cfg.Feature() < chain.FeatureSwitch {
		return r.fail(objects.KindNeedsUpgrade, "", nil)
	}
	if objects.ImportOf(ctx).Run != 0 {
		if _, err := r.checkWriter(ctx, src.ref); err != nil {
			return err
		}
	}
	old, isDamaged, err := src.probeBlob(ctx, min(max(d.Offset, 0), o.Size-1))
	if err != nil {
		return err
	}
	if !isDamaged || old.offset != d.Offset || old.size != d.Size {
		return r.fail(objects.KindConflict, "", ErrIntact)
	}
	b, err := store(src, old)
	if err != nil {
		return err
	}
	act := &tablet.Convert{IsRepair: true, Offset: old.offset, Part: r.part, Size: old.size}
	act.Layout, act.Manifest = b.layout(old.parts)
	r.keys = nil // an envelope in the command would begin an encryption
	if err := r.commitConversion(ctx, src, act, b); err != nil {
		return err
	}
	c.ForgetFailedReads(ObjectName{bucket, key})
	c.cfg.Repaired()
	return nil
}

// storeVerified stores the plaintext of a blob in the form of the old one, and holds it against the recorded digests. It sets old.parts.
//
// Nobody can find other bytes for a given MD5, but the author of an object can prepare two with the same one. So its checksum must match too.
func (r *request) storeVerified(ctx context.Context, src *source, old *oldBlob, body io.Reader) (b *blob, err error) {
	o, part := &src.row.Object, &old.row.Part
	if part.Layout.Ciphertext != nil {
		if err := r.requireKeys(ctx, o.Meta.Envelope, nil); err != nil {
			return nil, err
		}
	}
	etag, sum := hex.EncodeToString(part.MD5[:]), r.keys.openChecksum(part.Checksum)
	if o.Layout.Kind != tablet.LayoutUpload {
		etag, sum, old.parts = o.ContentETag(), r.keys.objectChecksum(o), o.PartSizes
	}
	if o.Layout.Kind == tablet.LayoutManifest {
		if old.parts, err = src.parts(ctx); err != nil {
			return nil, err
		}
	}
	digest := &etagReader{from: body, parts: old.parts, part: md5.New(), sums: md5.New()}
	summed := digest
	if !sum.IsZero() && (sum.Type != checksum.Composite || sum.Parts == len(old.parts) && sum.Parts > 0) { // an import may have lost the parts
		summed = &etagReader{from: digest, part: sum.Algorithm.New(), sums: sum.Algorithm.New()}
		if sum.Type == checksum.Composite {
			summed.parts = old.parts
		}
	}
	r.followCode(&o.Meta)
	r.part = part.Number
	if b, err = r.store(ctx, src.ref.id, summed, old.size); err != nil {
		return nil, err
	}
	hasSum := summed != digest
	isSecure := hasSum && r.keys.hidesDigests() && (sum.Algorithm == checksum.SHA256 || sum.Algorithm == checksum.SHA512)
	if hasSum && !bytes.Equal(summed.sum(), sum.Sum) || !isSecure && !slices.Contains(r.keys.etagsOf(digest), etag) {
		r.discard(ctx, b)
		return nil, r.fail(objects.KindConflict, "", ErrOtherBytes)
	}
	return b, nil
}

// sum returns the digest of a single body, or that of the parts' digests.
func (e *etagReader) sum() []byte {
	if len(e.parts) == 0 {
		return e.part.Sum(nil)
	}
	return e.sums.Sum(nil)
}

// etagsOf returns the ETags that a row may have for the bytes of a reader. A version that was encrypted later has kept the plain one.
// A copy of a version that hides its digests has none of them, because its ETag depends on the key of the original.
// Only a checksum of the SHA-2 family can then vouch for its bytes.
func (k *objectKeys) etagsOf(e *etagReader) []string {
	if !k.hidesDigests() {
		return []string{e.etag()}
	}
	uploaded, copied := k.key.HideDigest(e.sum()), k.key.HideDigest([]byte(e.etag()))
	return []string{e.etag(), hex.EncodeToString(uploaded[:]), hex.EncodeToString(copied[:]), tablet.MultipartETag(copied[:], len(e.parts))}
}
