package quota

import (
	"context"

	"catena/s3api/objects"
)

// Rows and settings take space too, so empty objects and buckets are not free.
const (
	// RowBytes is added for each object, version, delete marker, unfinished upload and part. Tablets do not sum the sizes of rows,
	// so it covers the largest one: 1 KiB of key, 8 KiB of headers and 15 KiB of tags.
	RowBytes = 24 << 10
	// BucketBytes is added to an account for each of its buckets.
	BucketBytes = 1 << 20
)

// MaxBuckets limits the buckets of an account with a quota. A listing reads the records of all accounts, so many buckets would
// slow down everybody.
const MaxBuckets = 1000

const pageSize = 1000

// Backend is the part of objects.Backend that measurements read.
type Backend interface {
	ListBuckets(ctx context.Context, r objects.ListBuckets) (objects.BucketPage, error)
	Usage(ctx context.Context, bucket string) (objects.Usage, error)
	ListUploads(ctx context.Context, r objects.ListUploads) (objects.UploadPage, error)
	ListParts(ctx context.Context, r objects.ListParts) (objects.PartPage, error)
}

// Scope is what a quota applies to: a bucket, or all buckets of an account if Bucket is empty.
type Scope struct {
	// Owner is the canonical id of the account.
	Owner  string
	Bucket string
}

// Size is the result of a measurement, in bytes.
type Size struct {
	// Stored counts nothing twice. Markers and Uploads are the parts of it that delete markers and unfinished uploads take.
	Stored, Markers, Uploads int64
	// Missed is at least the size of the uploads that Stored lacks because they were completed during the measurement.
	Missed int64
	// Buckets is the number of buckets of an account.
	Buckets int
}

// Measure returns the size of a scope. It reads one row of each tablet, and all rows of unfinished uploads.
func Measure(ctx context.Context, b Backend, scope Scope) (sum Size, err error) {
	if scope.Bucket != "" {
		return measureBucket(ctx, b, scope.Bucket)
	}
	for list := (objects.ListBuckets{Owner: scope.Owner, Max: pageSize}); ; {
		page, err := b.ListBuckets(ctx, list)
		if err != nil {
			return Size{}, err
		}
		for _, bucket := range page.Buckets {
			size, err := measureBucket(ctx, b, bucket.Name)
			if err != nil {
				return Size{}, err
			}
			sum.Stored += BucketBytes + size.Stored
			sum.Markers += size.Markers
			sum.Uploads += size.Uploads
			sum.Missed += size.Missed
			sum.Buckets++
		}
		if page.Next == "" {
			return sum, nil
		}
		list.After = page.Next
	}
}

// measureBucket reads the versions before and after the uploads, because a completion moves bytes from the uploads to the versions.
// A missing bucket is empty.
func measureBucket(ctx context.Context, b Backend, bucket string) (Size, error) {
	var uploads int64
	var after objects.Usage
	before, err := b.Usage(ctx, bucket)
	if err == nil {
		uploads, err = uploadBytes(ctx, b, bucket)
	}
	if err == nil {
		after, err = b.Usage(ctx, bucket)
	}
	if objects.KindOf(err) == objects.KindNoSuchBucket {
		return Size{}, nil
	}
	return Size{
		Stored: versionBytes(before) + uploads, Markers: RowBytes * before.Markers, Uploads: uploads,
		Missed: max(versionBytes(after)-versionBytes(before), 0),
	}, err
}

func versionBytes(u objects.Usage) int64 {
	return u.Bytes + u.VersionBytes + RowBytes*(u.Objects+u.Versions+u.Markers)
}

func uploadBytes(ctx context.Context, b Backend, bucket string) (sum int64, err error) {
	for u, err := range objects.AllUploads(ctx, b, objects.ListUploads{Bucket: bucket, Max: pageSize}) {
		if err != nil {
			return 0, err
		}
		n, err := partBytes(ctx, b, objects.ListParts{Bucket: bucket, Key: u.Key, UploadID: u.ID, Max: pageSize})
		if err != nil {
			return 0, err
		}
		sum += RowBytes + n
	}
	return sum, nil
}

// partBytes returns the size of an upload's parts, or 0 if the upload has ended.
func partBytes(ctx context.Context, b Backend, list objects.ListParts) (sum int64, err error) {
	for {
		page, err := b.ListParts(ctx, list)
		if objects.KindOf(err) == objects.KindNoSuchUpload {
			return 0, nil
		}
		if err != nil {
			return 0, err
		}
		for _, p := range page.Parts {
			sum += RowBytes + p.Size
		}
		if page.Next == 0 {
			return sum, nil
		}
		list.After = page.Next
	}
}
