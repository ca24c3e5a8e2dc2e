package cluster

import (
	"context"

	"golang.org/x/sync/errgroup"

	"catena/s3api/objects"
)

// abortBatch is the number of uploads that a deletion of a bucket aborts at once.
const abortBatch = 64

// abortUploads aborts the uploads of a bucket that is to be deleted. Release rows take over their parts, and are handled even after
// the bucket is gone. It returns KindBucketNotEmpty if the bucket has a version.
//
// A refused deletion should keep the uploads, so the check precedes each batch. But it does not block writes. If the first
// version is written after a check, the deletion is refused although it has aborted uploads.
func (r *request) abortUploads(ctx context.Context) error {
	list := objects.ListUploads{Bucket: r.bucket, Max: abortBatch}
	for {
		if err := r.requireNoVersions(ctx); err != nil {
			return err
		}
		page, err := r.c.ListUploads(ctx, list)
		if err != nil {
			return err
		}
		if err := r.c.abortEach(ctx, page.Uploads); err != nil || !page.Truncated {
			return err
		}
		list.AfterKey, list.AfterUpload = page.NextKey, page.NextUpload
	}
}

// requireNoVersions returns KindBucketNotEmpty if the bucket has a version or a delete marker. A tablet checks that too before it
// closes a bucket, but its writes wait meanwhile, and that can take long after many deletes.
func (r *request) requireNoVersions(ctx context.Context) error {
	list := objects.ListVersions{Bucket: r.bucket, Max: 1}
	for {
		if err := r.yield(ctx); err != nil {
			return err
		}
		page, err := r.c.ListVersions(ctx, list)
		switch {
		case err != nil:
			return err
		case len(page.Versions) > 0:
			return r.fail(objects.KindBucketNotEmpty, "", nil)
		case page.NextKey == "":
			return nil
		}
		list.AfterKey, list.AfterVersion = page.NextKey, page.NextVersion
	}
}

// abortEach aborts uploads concurrently, so that they share syncs. It ignores those that have ended meanwhile.
func (c *Cluster) abortEach(ctx context.Context, uploads []objects.Upload) error {
	var g errgroup.Group
	for _, u := range uploads {
		g.Go(func() error {
			if err := c.Abort(ctx, u.Bucket, u.Key, u.ID); objects.KindOf(err) != objects.KindNoSuchUpload {
				return err
			}
			return nil
		})
	}
	return g.Wait()
}
