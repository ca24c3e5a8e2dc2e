package operator

import (
	"context"

	"catena/cmd/internal/manage/adminapi"
)

// BucketQuota returns the quota of an existing bucket, or 0. The caller authorizes and audits the request.
func (o *Operator) BucketQuota(ctx context.Context, bucket string) (int64, error) {
	a, err := o.accessAdmin()
	if err != nil {
		return 0, err
	}
	owner, err := a.ownerOf(ctx, bucket)
	if err != nil {
		return 0, err
	}
	s, err := a.Directory.Latest(ctx)
	if err != nil || s.ByID(owner) == nil {
		return 0, err
	}
	return s.ByID(owner).BucketQuotas[bucket], nil
}

// SetBucketQuota sets the quota of an existing bucket. A limit of 0 removes it. The caller authorizes and audits the request.
func (o *Operator) SetBucketQuota(ctx context.Context, bucket string, limit int64) error {
	a, err := o.accessAdmin()
	if err == nil {
		_, err = a.setQuota(ctx, adminapi.QuotasRequest{Bucket: bucket, Limit: limit})
	}
	return err
}
