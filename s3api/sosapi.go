package s3api

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/hex"
	"io"
	"iter"
	"slices"

	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/route"
	"catena/s3api/s3xml"
)

// Veeam's Smart Object Storage API (SOSAPI) reads the properties of a store from two objects with fixed keys.
const (
	sosapiSystemKey   = ".system-d26a9498-cb7c-4a87-a44a-8ae204f5ba6c/system.xml"
	sosapiCapacityKey = ".system-d26a9498-cb7c-4a87-a44a-8ae204f5ba6c/capacity.xml"
)

// sosapiTag is the bucket tag that enables the SOSAPI objects when it is "true".
const sosapiTag = "catena:sosapi"

// Capacity is the space of a store in object bytes, not counting replication.
type Capacity struct{ Total, Available int64 }

// sosapiObject returns the SOSAPI object that a request reads, or nil if it reads a stored object.
func (a *API) sosapiObject(ctx context.Context, req *edge.Request) (objects.Object, error) {
	hasCapacity := a.cfg.Capacity != nil
	if req.Key != sosapiSystemKey && (req.Key != sosapiCapacityKey || !hasCapacity) || req.Version.Kind != route.NoVersion {
		return nil, nil
	}
	tags, _, err := a.bucketTags.load(ctx, req.Bucket)
	if err != nil || !slices.Contains(tags, s3xml.Tag{Key: sosapiTag, Value: "true"}) {
		return nil, err
	}
	var doc encodable = s3xml.SystemInfo{Model: "Catena", HasCapacity: hasCapacity}
	if req.Key == sosapiCapacityKey {
		if doc, err = a.capacityInfo(ctx, req.Bucket); err != nil {
			return nil, err
		}
	}
	body := doc.AppendXML(nil)
	sum := md5.Sum(body)
	return &syntheticObject{body: body, info: objects.Info{
		Bucket: req.Bucket, Key: req.Key, Size: int64(len(body)), ETag: hex.EncodeToString(sum[:]), Modified: a.cfg.Clock(),
		Meta: objects.Meta{Headers: objects.Headers{ContentType: "application/xml"}},
	}}, nil
}

// capacityInfo returns the space of the store, and how much all versions in the bucket use.
func (a *API) capacityInfo(ctx context.Context, bucket string) (s3xml.CapacityInfo, error) {
	c, err := a.cfg.Capacity(ctx)
	if err != nil {
		return s3xml.CapacityInfo{}, &objects.Error{Kind: objects.KindUnavailable, Op: "capacity", Bucket: bucket, Cause: err}
	}
	u, err := a.backend.Usage(ctx, bucket)
	used := u.Bytes + u.VersionBytes
	// Copies share their bytes, so the sizes of objects can add up to more than the disks hold.
	return s3xml.CapacityInfo{Capacity: max(c.Total, used+c.Available), Available: c.Available, Used: used}, err
}

// syntheticObject is an object that is generated for each request.
type syntheticObject struct {
	info objects.Info
	body []byte
}

// Info implements objects.Object.
func (o *syntheticObject) Info() objects.Info { return o.info }

// Parts implements objects.Object.
func (o *syntheticObject) Parts(context.Context) (iter.Seq[objects.PartInfo], error) {
	return slices.Values([]objects.PartInfo(nil)), nil
}

// Range implements objects.Object.
func (o *syntheticObject) Range(_ context.Context, off, n int64) (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(o.body[off : off+n])), nil
}

// Close implements objects.Object.
func (o *syntheticObject) Close() error { return nil }
