package objects

import (
	"context"
	"io"
	"iter"

	"catena/s3api/checksum"
)

// Backend stores objects. All methods are safe for concurrent use, and return an *Error for every
// expected failure. They are linearizable per key: a call sees everything that was acknowledged
// before it.
type Backend interface {
	Records

	// CreateBucket creates a bucket. If the name is taken, it returns KindBucketExists and the
	// existing bucket.
	CreateBucket(ctx context.Context, b Bucket) (Bucket, error)
	Bucket(ctx context.Context, name string) (Bucket, error)
	// DeleteBucket deletes an empty bucket and aborts its uploads. It returns KindBucketNotEmpty if the bucket has an
	// object, a version or a delete marker. If the first of those is written during the call, uploads may have been aborted.
	DeleteBucket(ctx context.Context, name string) error
	ListBuckets(ctx context.Context, r ListBuckets) (BucketPage, error)
	// SetVersioning enables or suspends versioning. It returns KindBucketState if object lock forbids that.
	SetVersioning(ctx context.Context, bucket string, v Versioning) error
	// SetBucketLock enables object lock and sets the default retention. It returns KindBucketState unless versioning is enabled.
	SetBucketLock(ctx context.Context, bucket string, l BucketLock) error
	// Setting returns a setting of a bucket, without a Value if it is not set. Settings are deleted with their bucket.
	Setting(ctx context.Context, bucket, name string) (Setting, error)
	PutSetting(ctx context.Context, r PutSetting) error
	// Usage returns what a bucket contains. The first call for a bucket can take as long as a listing.
	Usage(ctx context.Context, bucket string) (Usage, error)

	// Put stores the body as an object. The object becomes visible only after body.Finish has
	// returned nil and the data is durable.
	Put(ctx context.Context, r Put, body Body) (Info, error)
	// Head returns the metadata of a version, or of the current one if version is empty.
	Head(ctx context.Context, bucket, key, version string) (Info, error)
	// Get opens a version for reading, like Head. The caller must close it.
	Get(ctx context.Context, bucket, key, version string) (Object, error)
	// Update changes the tags, the lock or the ACL of a version. It returns the version's id if the bucket has ever
	// had versioning.
	Update(ctx context.Context, r Update) (version string, err error)
	// Delete deletes an object or a version. It succeeds if there is none.
	Delete(ctx context.Context, r Delete) (Deleted, error)
	// DeleteMany deletes several keys, and returns a result for each, in order. A temporary failure
	// fails the whole call, never a part of it.
	DeleteMany(ctx context.Context, bucket string, keys []Delete) ([]Deleted, error)
	// Copy creates an object from another one, without copying data where possible. The copy has
	// the same bytes, and therefore the ETag, parts and checksum of its source. If another
	// algorithm is requested, Copy reads the bytes to compute a FULL_OBJECT checksum, and the
	// parts have none. Errors of KindNoSuchBucket and KindNoSuchKey about the source contain the
	// source's name. The ETag differs if the encryption of either object hides digests.
	Copy(ctx context.Context, r Copy) (Info, error)
	List(ctx context.Context, r List) (Page, error)
	ListVersions(ctx context.Context, r ListVersions) (VersionPage, error)

	CreateUpload(ctx context.Context, r CreateUpload) (Upload, error)
	// Upload returns an upload that is in progress. It returns KindNoSuchUpload if the upload was
	// completed or aborted, belongs to another bucket or key, or never existed.
	Upload(ctx context.Context, bucket, key, uploadID string) (Upload, error)
	PutPart(ctx context.Context, r PutPart, body Body) (Part, error)
	CopyPart(ctx context.Context, r CopyPart) (Part, error)
	// Complete creates the object. A client that did not get the response may repeat the call. The
	// repeated call returns the same version if that still exists, or else KindNoSuchUpload.
	Complete(ctx context.Context, r Complete) (Info, error)
	Abort(ctx context.Context, bucket, key, uploadID string) error
	ListParts(ctx context.Context, r ListParts) (PartPage, error)
	ListUploads(ctx context.Context, r ListUploads) (UploadPage, error)
}

// Body is a verifying reader. Its bytes may be stored, but must not become visible until Finish has
// returned nil.
type Body interface {
	io.Reader
	// Size returns the total number of bytes, or -1 if it is not known yet.
	Size() int64
	// Finish is called once, after Read has returned io.EOF. It checks length, digests, signature
	// and trailer.
	Finish() (Digests, error)
}

// Retainer is a Body that needs less processor time if it may hash its bytes later.
type Retainer interface {
	// Retain permits the body to keep the bytes that Read returns. Call it before the first Read. The caller may
	// change the first end bytes of the body after release(end) has returned. release is safe for concurrent use.
	Retain() (release func(end int64))
}

// InMemory is a reader of Object.Range that has all its bytes already.
type InMemory interface {
	// ImmutableBytes returns the unread bytes without copying them. They never change, and stay valid after Close.
	ImmutableBytes() []byte
}

// Digests are the digests of a complete body.
type Digests struct {
	Size int64
	MD5  [16]byte
	// Checksum is the checksum to store. Its algorithm is the one that the client sent or
	// requested, or else CRC64NVME. For a part it is always the algorithm of the upload (see
	// Upload.Algorithm), so that the object's checksum can be computed from those of the parts.
	Checksum checksum.Value
}

// Object is an object that is open for reading.
type Object interface {
	Info() Info
	// Parts returns an iterator over the parts of a multipart object. There can be 10,000, so callers should
	// stop as soon as they can. The iterator may be used after Close.
	Parts(ctx context.Context) (iter.Seq[PartInfo], error)
	// Range returns the bytes [off, off+n). Read returns only verified bytes. The caller must
	// close the reader.
	Range(ctx context.Context, off, n int64) (io.ReadCloser, error)
	Close() error
}
