package s3api

import (
	"context"
	"slices"
	"strings"

	"catena/s3api/access"
	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

func (a *API) listBuckets(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	prefix := req.Query.Get("prefix")
	after, err := a.tokens.open(req, tokenBuckets, "continuation-token", "")
	if err != nil {
		return nil, err
	}
	doc := &s3xml.ListBuckets{Owner: a.accountElement(req.Principal.ID), Prefix: prefix}
	region, byRegion := req.Query.Lookup("bucket-region")
	for rounds := 0; len(doc.Buckets) < req.MaxKeys && rounds < a.cfg.MaxListRounds; rounds++ {
		page, err := a.backend.ListBuckets(ctx, objects.ListBuckets{
			Owner: req.Principal.ID, Prefix: prefix, After: after, Max: req.MaxKeys - len(doc.Buckets)})
		if err != nil {
			return nil, backendError(req, err)
		}
		for _, b := range page.Buckets {
			if r := a.regionOf(b); !byRegion || r == region {
				doc.Buckets = append(doc.Buckets, s3xml.Bucket{Name: b.Name, Created: b.Created, Region: r})
			}
		}
		if after = page.Next; after == "" {
			break
		}
	}
	if after != "" && req.MaxKeys > 0 {
		doc.ContinuationToken = a.tokens.seal(tokenBuckets, "", after)
	}
	return a.docs.listingXML(ctx, req, doc, len(doc.Buckets)*entrySize)
}

func (a *API) regionOf(b objects.Bucket) string {
	if b.Region == "" {
		return a.cfg.Region
	}
	return b.Region
}

func (a *API) createBucket(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	if err := a.hosts.checkNewBucket(req); err != nil {
		return nil, err
	}
	b, tags, err := a.newBucket(ctx, req)
	if err != nil {
		return nil, err
	}
	settings, err := a.newBucketAccess(req)
	if err != nil {
		return nil, err
	}
	made, err := a.backend.CreateBucket(ctx, b)
	switch {
	case err == nil:
		err = incompleteBucket(req, "ACL and ownership", a.authorizer.InitBucket(ctx, b.Name, settings))
	case objects.KindOf(err) == objects.KindBucketExists:
		if err = a.existingBucket(made, b, err); err == nil {
			err = a.compareAccess(ctx, req, settings)
		}
	}
	if err == nil && len(tags) > 0 {
		err = incompleteBucket(req, "tags", a.bucketTags.edit(ctx, b.Name, nil, tags))
	}
	if err != nil {
		return nil, backendError(req, err)
	}
	return (&edge.Response{}).Set("Location", "/"+req.Bucket), nil
}

// incompleteBucket returns the error for a new bucket that lacks one of its settings, or nil if err is nil.
func incompleteBucket(req *edge.Request, setting string, err error) error {
	if e := s3err.From(backendError(req, err)); e != nil {
		return e.WithMessage("The bucket exists, but setting its " + setting + " failed: " + e.Message)
	}
	return nil
}

// compareAccess returns an error if a CreateBucket asks for an ACL or an ownership that the existing bucket does not have.
func (a *API) compareAccess(ctx context.Context, req *edge.Request, wanted access.Settings) error {
	needsOwnership := wanted.ACL != "" || req.Header.Has("x-amz-object-ownership")
	if !needsOwnership && permitOf(req).ACL() == "" {
		return nil
	}
	b, err := a.authorizer.LoadBucket(ctx, req.Bucket)
	if err != nil {
		return err
	}
	if !slices.Equal(b.Grants(), wanted.ACL.Grants(b.Owner, b.Owner)) || needsOwnership && b.Ownership != wanted.Ownership {
		return s3err.New(s3err.BucketAlreadyOwnedByYou).With("BucketName", req.Bucket)
	}
	return nil
}

// existingBucket returns the response for a bucket that exists already. As at Amazon, its owner may
// create it again in us-east-1 only. Clients handle both cases. A client that asks for object lock
// must not get 200 for a bucket without it.
func (a *API) existingBucket(b, wanted objects.Bucket, err error) error {
	switch {
	case b.Owner != wanted.Owner:
		return err
	case a.cfg.Region == defaultRegion && wanted.Region == "" && b.Region == "" && (b.Lock.Enabled || !wanted.Lock.Enabled):
		return nil
	}
	return s3err.New(s3err.BucketAlreadyOwnedByYou).With("BucketName", wanted.Name)
}

// newBucket parses a CreateBucket request.
func (a *API) newBucket(ctx context.Context, req *edge.Request) (b objects.Bucket, tags []s3xml.Tag, err error) {
	b = objects.Bucket{Name: req.Bucket, Owner: req.Principal.ID, Created: a.cfg.Clock(), IsLenient: permitOf(req).CreatesLenientBucket()}
	if b.Lock.Enabled, err = boolHeader(req, "x-amz-bucket-object-lock-enabled"); err != nil {
		return b, nil, err
	}
	if b.Lock.Enabled {
		b.Versioning = objects.VersioningEnabled
	}
	cfg, err := decodeBody(ctx, a.docs, req, s3xml.DecodeCreateBucketConfiguration)
	switch {
	case isEmptyDocument(err):
		cfg = &s3xml.CreateBucketConfiguration{}
	case err != nil:
		return b, nil, err
	case cfg.HasDirectory:
		return b, nil, s3err.NewMessage(s3err.NotImplemented, "Directory buckets are not implemented.")
	}
	checked, err := checkTags(cfg.Tags, maxBucketTags)
	if err == nil {
		err = permitOf(req).AuthorizeBody(ctx, access.Body{Tags: checked, LocationConstraint: cfg.LocationConstraint})
	}
	if err != nil {
		return b, nil, backendError(req, err)
	}
	b.Region, err = a.locationConstraint(cfg.LocationConstraint)
	return b, cfg.Tags, err
}

// locationConstraint returns the region to store for a new bucket. It accepts any region, because clients send
// the one that they sign for. The store's own region and us-east-1, which old clients call US, are the same as none.
func (a *API) locationConstraint(region string) (string, error) {
	switch {
	case region == "" || region == a.cfg.Region || region == defaultRegion || region == "US":
		return "", nil
	case !validRegion(region):
		return "", s3err.NewMessage(s3err.InvalidLocationConstraint,
			"A LocationConstraint has up to 63 letters, digits and characters of - _ . : and neither starts nor ends with a hyphen.").With("LocationConstraint", region)
	}
	return region, nil
}

// validRegion reports whether s can be the name of a region, at Amazon (eu-central-1, or the old
// EU) or in another store (garage, RegionOne, default:cold).
func validRegion(s string) bool {
	isInvalid := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("-_.:", r)
	}
	return s != "" && len(s) <= 63 && s == strings.Trim(s, "-") && !strings.ContainsFunc(s, isInvalid)
}

func (a *API) headBucket(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	b, err := a.backend.Bucket(ctx, req.Bucket)
	if err != nil {
		return nil, backendError(req, err)
	}
	r := &edge.Response{}
	r.Set("Content-Type", "application/xml")
	if b.IsMigrating {
		r.Set(objects.MigratingHeader, "true")
	}
	if b.IsLenient {
		r.Set(objects.CompatibilityHeader, "minio")
	}
	return r.Set("x-amz-bucket-region", a.regionOf(b)), nil
}

func (a *API) deleteBucket(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	isPurge, err := boolHeader(req, forceDeleteHeader)
	if err != nil {
		return nil, err
	}
	res, err := a.deleteEmptyBucket(ctx, req)
	if !isPurge || !s3err.Is(err, s3err.BucketNotEmpty) {
		return res, err
	}
	if err := a.purge(ctx, req); err != nil {
		return nil, err
	}
	return a.deleteEmptyBucket(ctx, req)
}

func (a *API) deleteEmptyBucket(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	job, err := a.deletes.Begin(ctx, req)
	if err != nil {
		return nil, backendError(req, err)
	}
	defer job.End()
	ctx = objects.WithYield(ctx, job.Yield)
	if err := a.backend.DeleteBucket(ctx, req.Bucket); err != nil {
		return nil, backendError(req, err)
	}
	a.authorizer.Forget(req.Bucket)
	for _, forget := range a.caches {
		forget(req.Bucket)
	}
	return edge.NoContent(204), nil
}

func (a *API) getBucketLocation(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	b, err := a.backend.Bucket(ctx, req.Bucket)
	if err != nil {
		return nil, backendError(req, err)
	}
	region := a.regionOf(b)
	if region == defaultRegion {
		region = ""
	}
	return edge.XML(200, (&s3xml.LocationConstraint{Region: region}).AppendXML(nil)), nil
}
