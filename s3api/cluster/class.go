package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/objects"
)

// A bucket's settings for erasure coding are part of its record. So they are cached with it, and a write needs no query for them.

// chooseCode sets the code for the chunks of a new object. class is empty for the bucket's default. Without erasure coding, all
// classes are replicated.
func (r *request) chooseCode(ref bucketRef, class string) {
	coding := r.c.cfg.Coding()
	r.class, r.code, r.minCoded = class, ref.coding.CodeFor(class, coding), coding.MinCoded
}

// followCode makes the request store its bytes as an existing version or upload requires.
func (r *request) followCode(m *tablet.Meta) { r.code, r.minCoded = m.Code, m.MinCoded }

// conforms reports whether the extents of a blob suit the request's code. c is nil for an unencrypted blob.
func (r *request) conforms(c *tablet.Ciphertext, extents []tablet.Extent, parts []tablet.PartSize) bool {
	return c.ConformsFrom(r.minCoded, r.code, extents, parts)
}

// classify records the chosen code and the keys in the metadata of the request's command.
func (r *request) classify(m *tablet.Meta) {
	m.Envelope, r.classified = r.keys.row(), m
	r.recordCode()
}

// recordCode never removes a bound, because chunks may have been coded under it.
func (r *request) recordCode() {
	r.classified.Code = r.code
	if !r.code.IsZero() {
		r.classified.MinCoded = r.minCoded
	}
}

// reclassify updates that code after the cached record has proved stale. If the chunks have a different code, they are converted later.
func (r *request) reclassify(ref bucketRef) {
	if r.classified != nil {
		r.code = ref.coding.CodeFor(r.class, r.c.cfg.Coding())
		r.recordCode()
	}
}

// CodeFor returns the code that a class selects in a bucket. It is zero for copies.
func (c *Cluster) CodeFor(ctx context.Context, bucket, class string) (chain.Code, error) {
	b, err := c.BucketCoding(ctx, bucket)
	return b.CodeFor(class, c.cfg.Coding()), err
}

func (r *request) errNoCode() error {
	return r.fail(objects.KindNoCode, "erasure coding is not enabled; run `catena coding enable`", nil)
}

// BucketCoding returns a bucket's settings for erasure coding.
func (c *Cluster) BucketCoding(ctx context.Context, bucket string) (tablet.BucketCoding, error) {
	rec, err := c.request("bucket coding", bucket, "").activeRecord(ctx)
	if err != nil {
		return tablet.BucketCoding{}, err
	}
	return rec.Coding, nil
}

// SetBucketCoding replaces a bucket's settings for erasure coding. They apply to all writes that begin afterwards, on any
// gateway. Existing objects and uploads keep their code.
func (c *Cluster) SetBucketCoding(ctx context.Context, bucket string, b tablet.BucketCoding) error {
	r := c.request("set bucket coding", bucket, "")
	switch coding := c.cfg.Coding(); {
	case !coding.IsEnabled() && b != tablet.BucketCoding{}:
		return r.errNoCode()
	case !b.Code.IsZero() && !slices.Contains(coding.InUse(), b.Code):
		return r.fail(objects.KindNoCode, fmt.Sprintf("the cluster has %v; run `catena coding enable` for %s first", coding.InUse(), b.Code), nil)
	}
	return r.changeRecord(ctx, func(rec *tablet.Record) error {
		rec.Coding = b
		return nil
	})
}

// UsageWithCoding is like Usage, but also counts the versions that are coded, should be, or wait for conversion.
func (c *Cluster) UsageWithCoding(ctx context.Context, bucket string) (tablet.Usage, error) {
	return c.request("coding usage", bucket, "").usage(ctx)
}

// TotalCodingUsage returns the counts for erasure coding over all buckets. It sends no query unless erasure coding is enabled.
func (c *Cluster) TotalCodingUsage(ctx context.Context) (sum tablet.CodingUsage, err error) {
	if !c.cfg.Coding().IsEnabled() {
		return sum, nil
	}
	ids, err := c.AllBucketIDs(ctx)
	if err != nil {
		return sum, err
	}
	for _, name := range slices.Sorted(maps.Keys(ids)) {
		u, err := c.UsageWithCoding(ctx, name)
		if err != nil && objects.KindOf(err) != objects.KindNoSuchBucket {
			return tablet.CodingUsage{}, err
		}
		sum.Add(u.Coding)
	}
	return sum, nil
}
