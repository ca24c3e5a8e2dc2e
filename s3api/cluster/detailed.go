package cluster

import (
	"context"

	"catena/chain/tablet"
	"catena/s3api/objects"
)

// ListDetailed is like ListVersions with a Head of each version. It takes no delimiter, and needs no encryption key, so it omits
// the checksums that are sealed. It returns KindNoSuchBucket unless the bucket has the given id.
func (c *Cluster) ListDetailed(ctx context.Context, id objects.BucketID, l objects.ListVersions) (ImportedPage, error) {
	return c.listDetailed(ctx, id, l, false)
}

// checkedPage bounds the time for a page whose versions are probed.
const checkedPage = 64

// ListChecked is like ListDetailed, and also sets ImportedItem.IsLost. After a loss it reads from the disks, and has shorter pages.
func (c *Cluster) ListChecked(ctx context.Context, id objects.BucketID, l objects.ListVersions) (ImportedPage, error) {
	hasLoss := c.LastLoss() != 0
	if hasLoss {
		l.Max = min(l.Max, checkedPage)
	}
	return c.listDetailed(ctx, id, l, hasLoss)
}

func (c *Cluster) listDetailed(ctx context.Context, id objects.BucketID, l objects.ListVersions, findsLost bool) (page ImportedPage, err error) {
	r := c.request("list detailed", l.Bucket, "")
	page.NextKey, page.NextVersion, err = r.eachVersion(ctx, askRows(l), func(it *tablet.VersionItem) error {
		item := ImportedItem{Info: c.request(r.op, r.bucket, it.Key).info(it.Row), IsMarker: it.Row.DeleteMarker}
		if findsLost {
			lost, err := r.lostVersion(ctx, it, firstOfEachChain)
			if err != nil {
				return err
			}
			item.IsLost = lost != nil
		}
		page.Versions = append(page.Versions, item)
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
