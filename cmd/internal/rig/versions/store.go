package versions

import (
	"context"

	"catena/s3api/objects"
)

// Store is a gateway. Its methods send one request, and return an *objects.Error for a failure. After KindUnavailable,
// KindSlowDown, KindFull and KindConflict, a write must have had no effect. KindInternal is a finding.
type Store interface {
	// CreateBucket creates a bucket with versioning enabled, unless it exists.
	CreateBucket(ctx context.Context, bucket string, withLock bool) error
	DeleteBucket(ctx context.Context, bucket string) error
	SetVersioning(ctx context.Context, bucket string, v objects.Versioning) error
	// ExpireNoncurrent sets a lifecycle rule that removes versions one day after they have become noncurrent.
	ExpireNoncurrent(ctx context.Context, bucket string) error
	Usage(ctx context.Context, bucket string) (objects.Usage, error)

	// Put returns the id of the new version.
	Put(ctx context.Context, bucket, key string, body []byte, l objects.Lock) (id string, err error)
	// Delete returns the id of the delete marker, if it has added one.
	Delete(ctx context.Context, d objects.Delete) (id string, err error)
	// Update changes either the retention or the legal hold.
	Update(ctx context.Context, u objects.Update) error
	// Get reads a version, or the current one if id is empty.
	Get(ctx context.Context, bucket, key, id string) (Object, error)
	ListVersions(ctx context.Context, l objects.ListVersions) (objects.VersionPage, error)
}

// Object is a version with its bytes.
type Object struct {
	ID   string
	Body []byte
	Lock objects.Lock
}
