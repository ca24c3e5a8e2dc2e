package s3api

import (
	"context"
	"runtime"
	"sync"

	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/route"
	"catena/s3api/s3err"
)

// API implements the S3 operations. Its Handle is an edge.Handler.
type API struct {
	cfg     Config
	backend objects.Backend
	ops     map[route.Operation]edge.Handler
	frames  sync.Pool // of *[]byte, each of cfg.FrameSize
	metrics *metrics
	// copies bounds how many copies do each kind of work at once (copyTurn).
	copies map[objects.CopyWork]*edge.Semaphore
	// deletes and parts bound how many small requests do much work at once. DeleteObjects and DeleteBucket occupy
	// the only goroutine of a tablet, while all other requests to it wait. A partNumber occupies a processor,
	// because all earlier parts are decoded. One client network gets half of each.
	deletes, parts *edge.Semaphore
	// documents has *[]byte buffers for building large documents.
	documents sync.Pool
	// turns limits how many documents are decoded or built at once.
	turns     *edge.Semaphore
	endpoints endpointList
	rules     ruleCache
	cors      corsCache
}

// New returns an API.
func New(cfg Config) (*API, error) {
	cfg = cfg.WithDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	a := &API{cfg: cfg, backend: cfg.Backend, copies: copyLimits(runtime.GOMAXPROCS(0)),
		deletes: edge.NewSemaphore(4, 2), parts: edge.NewSemaphore(2, 1),
		turns: newDocumentTurns(runtime.GOMAXPROCS(0))}
	a.rules.backend, a.rules.now = cfg.Backend, cfg.Clock
	a.cors = newCORSCache(cfg)
	a.frames.New = func() any { b := make([]byte, cfg.FrameSize); return &b }
	a.documents.New = func() any { return new([]byte) }
	a.ops = a.operations()
	for op, h := range a.notSet() {
		a.ops[op] = h
	}
	var err error
	a.metrics, err = newMetrics(cfg.Registerer)
	return a, err
}

func (a *API) operations() map[route.Operation]edge.Handler {
	return map[route.Operation]edge.Handler{
		route.ListBuckets:             a.listBuckets,
		route.CreateBucket:            a.createBucket,
		route.HeadBucket:              a.headBucket,
		route.DeleteBucket:            a.deleteBucket,
		route.GetBucketLocation:       a.getBucketLocation,
		route.PutObject:               a.putObject,
		route.GetObject:               a.getObject,
		route.HeadObject:              a.headObject,
		route.DeleteObject:            a.deleteObject,
		route.DeleteObjects:           a.deleteObjects,
		route.CopyObject:              a.copyObject,
		route.ListObjects:             a.listObjects,
		route.ListObjectsV2:           a.listObjectsV2,
		route.ListObjectVersions:      a.listVersions,
		route.CreateMultipartUpload:   a.createUpload,
		route.UploadPart:              a.uploadPart,
		route.UploadPartCopy:          a.uploadPartCopy,
		route.CompleteMultipartUpload: a.completeUpload,
		route.AbortMultipartUpload:    a.abortUpload,
		route.ListParts:               a.listParts,
		route.ListMultipartUploads:    a.listUploads,
		route.GetObjectAttributes:     a.getAttributes,

		route.GetBucketVersioning:        a.getVersioning,
		route.PutBucketVersioning:        a.putVersioning,
		route.GetBucketTagging:           a.getBucketTagging,
		route.PutBucketTagging:           a.putBucketTagging,
		route.DeleteBucketTagging:        a.deleteBucketTagging,
		route.GetObjectTagging:           a.getObjectTagging,
		route.PutObjectTagging:           a.putObjectTagging,
		route.DeleteObjectTagging:        a.deleteObjectTagging,
		route.GetObjectLockConfiguration: a.getBucketLock,
		route.PutObjectLockConfiguration: a.putBucketLock,
		route.GetObjectRetention:         a.getRetention,
		route.PutObjectRetention:         a.putRetention,
		route.GetObjectLegalHold:         a.getLegalHold,
		route.PutObjectLegalHold:         a.putLegalHold,
		route.ListTagsForResource:        a.listTagsForResource,
		route.TagResource:                a.tagResource,
		route.UntagResource:              a.untagResource,

		route.GetBucketCors:    a.getCORS,
		route.PutBucketCors:    a.putCORS,
		route.DeleteBucketCors: a.deleteCORS,
		route.PostObject:       a.postObject,

		route.GetBucketLifecycleConfiguration: a.getLifecycle,
		route.PutBucketLifecycleConfiguration: a.putLifecycle,
		route.DeleteBucketLifecycle:           a.deleteLifecycle,
	}
}

// Handle processes a request. It is an edge.Handler.
func (a *API) Handle(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	if req.Principal.Anonymous {
		// edge.Config.Authorize could allow anonymous requests. But there are no policies that
		// could grant access, and the response must not reveal what exists.
		return nil, s3err.New(s3err.AccessDenied)
	}
	if err := checkHeaders(req); err != nil {
		return nil, err
	}
	if err := a.checkHost(ctx, req); err != nil {
		return nil, err
	}
	if req.Bucket != "" && req.Op != route.CreateBucket {
		if err := a.checkOwner(ctx, req, req.Bucket, "x-amz-expected-bucket-owner"); err != nil {
			return nil, err
		}
	}
	res, err := a.ops[req.Op](ctx, req)
	if err == nil {
		a.noteEndpoint(ctx, req)
	}
	return res, err
}

// checkOwner compares a header, if the request has it, with the canonical id of the bucket's owner.
func (a *API) checkOwner(ctx context.Context, req *edge.Request, bucket, header string) error {
	want, ok := req.Header.Lookup(header)
	if !ok {
		return nil
	}
	b, err := a.backend.Bucket(ctx, bucket)
	if err != nil {
		return backendError(req, err)
	}
	if b.Owner != want {
		return s3err.New(s3err.AccessDenied)
	}
	return nil
}

// ownerName returns the id and display name of an account for XML documents.
func (a *API) ownerName(req *edge.Request, id string) (string, string) {
	if id == "" || id == req.Principal.ID {
		return req.Principal.ID, req.Principal.DisplayName
	}
	return id, a.cfg.OwnerName(id)
}
