package cluster

import (
	"context"

	"catena/chain/tablet"
	"catena/s3api/objects"
)

// ListDetailed is like ListVersions with a Head of each version. It takes no delimiter, and needs no encryption key, so it omits
// the checksums that are sealed. It returns KindNoSuchBucket unless the bucket has the given id.
func (c *Cluster) ListDetailed(ctx context.Context, id objects.BucketID, l objects.ListVersions) (page ImportedPage, err error) {
	r := c.request("list detailed", l.Bucket, "")
	page.NextKey, page.NextVersion, err = r.eachVersion(ctx, askRows(l), func(it *tablet.VersionItem) error {
		info := c.request(r.op, r.bucket, it.Key).info(it.Row)
		page.Versions = append(page.Versions, ImportedItem{Info: info, IsMarker: it.Row.DeleteMarker})
		return nil
	})
	if err != nil {
		return ImportedPage{}, err
	}
	ref, err := r.lookup(ctx) // the listing has replaced an outdated reference
	if err != nil {
		return ImportedPage{}, err
	}
	if ref.id != id {
		return ImportedPage{}, r.fail(objects.KindNoSuchBucket, "", nil)
	}
	return page, nil
}
