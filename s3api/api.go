package s3api

import (
	"context"
	"sync"

	"catena/s3api/access"
	"catena/s3api/bucketsetting"
	"catena/s3api/edge"
	"catena/s3api/iam/query"
	"catena/s3api/objects"
	"catena/s3api/quota"
	"catena/s3api/route"
	"catena/s3api/s3xml"
)

// API implements the S3 operations. Attach connects it to a server.
type API struct {
	cfg        Config
	backend    objects.Backend
	authorizer *access.Authorizer
	query      *query.Service
	quotas     *quota.Enforcer
	ops        map[route.Operation]edge.Handler
	frames     sync.Pool // of *[]byte, each of cfg.FrameSize
	metrics    *metrics
	unknown    unknownNames
	// copies bounds how many copies do each kind of work at once (copyTurn).
	copies map[objects.CopyWork]*edge.Semaphore
	// deletes and parts bound how many small requests do much work at once. DeleteObjects and DeleteBucket occupy
	// the only goroutine of a tablet, while all other requests to it wait. A partNumber occupies a processor,
	// because all earlier parts are decoded. One client network gets half of each.
	deletes, parts *edge.Semaphore

	docs        *documents
	tokens      tokenSealer
	hosts       hostGuard
	lifecycle   *lifecycleRules
	replication *replicationRules
	bucketTags  *bucketTags
	cors        corsCache
	websites    *websiteCache
	// caches has the function that drops a bucket from the cache of a setting.
	caches map[*bucketsetting.Setting]func(bucket string)
}

// New returns an API.
func New(cfg Config) (*API, error) {
	cfg = cfg.WithDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	a := &API{cfg: cfg, backend: cfg.Backend, copies: copyLimits(edge.Processors()),
		deletes: edge.NewSemaphore(4, 2), parts: edge.NewSemaphore(2, 1),
		docs: newDocuments(edge.Processors()), tokens: tokenSealer{key: cfg.TokenKey}, hosts: hostGuard{logger: cfg.Logger}}
	a.lifecycle = newLifecycleRules(cfg, a.docs)
	a.replication = &replicationRules{backend: cfg.Backend, docs: a.docs, store: cfg.Replications}
	a.bucketTags = &bucketTags{backend: cfg.Backend, docs: a.docs}
	a.cors = newCORSCache(cfg, a.docs.turns.Turn)
	a.websites = newWebsiteCache(cfg, a.docs.turns.Turn)
	a.caches = map[*bucketsetting.Setting]func(string){
		bucketsetting.Lifecycle: a.lifecycle.cache.forget, bucketsetting.CORS: a.cors.Forget, bucketsetting.Website: a.websites.Forget,
	}
	a.frames.New = func() any { b := make([]byte, cfg.FrameSize); return &b }
	a.ops = a.operations()
	for _, op := range route.Operations() {
		if a.ops[op] == nil {
			a.ops[op] = a.tableHandler(op)
		}
	}
	var err error
	a.authorizer, err = access.New(access.Config{
		Backend: cfg.Backend, Directory: cfg.Directory, Region: cfg.Region, Grace: cfg.Grace, Now: cfg.Clock, Turns: a.docs.turns,
		IsLenientByDefault: cfg.IsLenientByDefault,
	})
	if err != nil {
		return nil, err
	}
	a.query, err = query.New(query.Config{
		Directory: cfg.Directory, Now: cfg.Clock, Logger: cfg.Logger, IssuerAccess: cfg.IssuerAccess, Providers: cfg.Providers,
	})
	if err != nil {
		return nil, err
	}
	if a.quotas, err = newEnforcer(cfg); err != nil {
		return nil, err
	}
	if a.metrics, err = newMetrics(cfg.Registerer); err != nil {
		return nil, err
	}
	a.unknown = unknownNames{logger: cfg.Logger, total: a.metrics.unknown, seen: map[unknownName]bool{}}
	return a, nil
}

// operations returns the handlers that do not follow from the table of settings.
func (a *API) operations() map[route.Operation]edge.Handler {
	return map[route.Operation]edge.Handler{
		route.ListBuckets:             a.listBuckets,
		route.CreateBucket:            a.createBucket,
		route.HeadBucket:              a.headBucket,
		route.DeleteBucket:            a.deleteBucket,
		route.GetBucketLocation:       a.getBucketLocation,
		route.PutObject:               a.putObject,
		route.PostObject:              a.postObject,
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
		route.GetBucketTagging:           a.bucketTags.getBucketTagging,
		route.PutBucketTagging:           a.bucketTags.putBucketTagging,
		route.GetObjectTagging:           a.getObjectTagging,
		route.PutObjectTagging:           a.putObjectTagging,
		route.DeleteObjectTagging:        a.deleteObjectTagging,
		route.GetObjectLockConfiguration: a.getBucketLock,
		route.PutObjectLockConfiguration: a.putBucketLock,
		route.GetObjectRetention:         a.getRetention,
		route.PutObjectRetention:         a.putRetention,
		route.GetObjectLegalHold:         a.getLegalHold,
		route.PutObjectLegalHold:         a.putLegalHold,
		route.ListTagsForResource:        a.bucketTags.listTagsForResource,
		route.TagResource:                a.bucketTags.tagResource,
		route.UntagResource:              a.bucketTags.untagResource,

		route.ListenBucketNotification: a.listen,
		route.ListenNotification:       a.listen,

		route.QueryAPI:                      a.callQuery,
		route.GetBucketAcl:                  a.getAccess(a.showACL),
		route.PutBucketAcl:                  a.putBucketACL,
		route.GetObjectAcl:                  a.getObjectACL,
		route.PutObjectAcl:                  a.putObjectACL,
		route.GetBucketPolicy:               a.getAccess(showPolicy),
		route.PutBucketPolicy:               a.putBucketPolicy,
		route.DeleteBucketPolicy:            a.deleteAccess(func(s *access.Settings) { s.Policy = "" }),
		route.GetBucketPolicyStatus:         a.getAccess(a.showPolicyStatus),
		route.GetBucketOwnershipControls:    a.getAccess(a.showOwnership),
		route.PutBucketOwnershipControls:    a.putOwnership,
		route.DeleteBucketOwnershipControls: a.deleteAccess(func(s *access.Settings) { s.Ownership = access.NoOwnershipControls }),
		route.GetPublicAccessBlock:          a.getAccess(a.showPublicAccessBlock),
		route.PutPublicAccessBlock:          a.putPublicAccessBlock,
		route.DeletePublicAccessBlock:       a.deleteAccess(func(s *access.Settings) { s.Block = nil }),

		route.GetBucketEncryption:    a.getAccess(a.showEncryption),
		route.PutBucketEncryption:    a.putBucketEncryption,
		route.DeleteBucketEncryption: a.deleteAccess(func(s *access.Settings) { s.Encryption = s3xml.BucketEncryption{} }),

		route.GetBucketNotificationConfiguration: a.getNotification,
		route.PutBucketNotificationConfiguration: a.putNotification,

		route.GetBucketReplication:    a.replication.getReplication,
		route.PutBucketReplication:    a.replication.putReplication,
		route.DeleteBucketReplication: a.replication.deleteReplication,

		route.GetBucketLifecycleConfiguration: a.lifecycle.getLifecycle,
		route.PutBucketLifecycleConfiguration: a.lifecycle.putLifecycle,
		route.DeleteBucketLifecycle:           a.lifecycle.deleteLifecycle,
	}
}

// Attach returns the configuration of a server with the fields that connect it to the API.
func (a *API) Attach(c edge.Config) edge.Config {
	c.IsQueryRead = query.IsRead
	c.Credentials, c.ReloadKeys, c.TraceKey = a.cfg.Directory, a.cfg.Directory.Reload, a.cfg.Directory.Trace
	c.Authorize, c.Handler, c.Observer = a.authorize, a.handle, a.Observer()
	c.CORS, c.CORSTurn = a.cors, a.docs.turns.Turn
	return c
}

// handle processes a request that authorize has accepted.
func (a *API) handle(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	if req.Op == route.QueryAPI {
		return a.ops[req.Op](ctx, req)
	}
	permit := permitOf(req)
	if err := a.checkRequest(ctx, req); err != nil {
		return nil, permit.Conceal(ctx, err)
	}
	if err := a.hosts.checkHost(ctx, req); err != nil {
		return nil, err
	}
	ctx, err := withCustomerKey(ctx, req)
	if err != nil {
		return nil, err
	}
	if claim := a.beginClaim(req); claim != nil {
		defer claim.End()
		ctx = quota.NewContext(ctx, claim)
	}
	res, err := a.ops[req.Op](objects.WithGuard(ctx, permit), req)
	if err != nil {
		return nil, visibleToMC(req, permit, permit.Conceal(ctx, err))
	}
	a.hosts.noteEndpoint(ctx, req)
	a.warnOfLapse(permit, res)
	return res, nil
}
