package access

import (
	"cmp"
	"context"
	"errors"

	"catena/s3api/objects"
	"catena/s3api/policy"
	"catena/s3api/route"
	"catena/s3api/s3err"
)

var (
	errReplaced    = errors.New("access: the bucket was deleted or replaced during the request")
	errOtherOwner  = errors.New("access: the bucket's owner or ownership changed during the request")
	errOtherBucket = errors.New("access: the request uses a bucket on which it was not decided")
)

// CheckRead implements objects.Guard. A permission change does not interrupt a download in progress.
func (p *Permit) CheckRead(ctx context.Context, bucket string, id objects.BucketID) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pin(ctx, bucket, id)
}

// CheckWrite implements objects.Guard.
func (p *Permit) CheckWrite(ctx context.Context, bucket string, id objects.BucketID) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.refresh(ctx); err != nil {
		return err
	}
	if err := p.pin(ctx, bucket, id); err != nil {
		return err
	}
	if p.owner != "" && p.owner != p.target.bucket.newOwner(p.writer(), p.acl) {
		return s3err.New(s3err.ServiceUnavailable).WithCause(errOtherOwner)
	}
	return p.checkEncryption()
}

// refresh reauthorizes the request if the caller's permissions or a bucket's settings have changed.
func (p *Permit) refresh(ctx context.Context) error {
	if !p.isAllowed {
		return p.denied()
	}
	before := p.identity
	if err := p.reidentify(ctx); err != nil {
		return err
	}
	changed, err := p.loadBuckets(ctx)
	if err != nil {
		p.isAllowed = false
		return err
	}
	if !changed && p.identity == before {
		return nil
	}
	// An unrelated change must not turn into a denial, so the budget starts over. A client can cause changes, so the total has a limit.
	p.earlierSteps, p.steps = p.earlierSteps+p.steps, 0
	if p.earlierSteps > 2*maxSteps {
		p.isAllowed = false
		return s3err.New(s3err.SlowDown)
	}
	return p.decide(ctx)
}

// reidentify is like identify, for a request that has had a valid caller.
func (p *Permit) reidentify(ctx context.Context) error {
	err := p.identify(ctx)
	if err != nil {
		p.outcome.Decision = policy.Decision{Reason: "the credentials stopped working during the request"}
	}
	return err
}

// pin ensures that the request was authorized against the bucket with this id, not another bucket of the same name.
func (p *Permit) pin(ctx context.Context, bucket string, id objects.BucketID) error {
	err := errOtherBucket
	for r := range p.resources {
		if r.name != bucket {
			continue
		}
		if err = p.pinScope(ctx, r.scope, id); err != nil {
			return err
		}
	}
	if !p.isAllowed {
		return p.denied()
	}
	return err
}

func (p *Permit) pinScope(ctx context.Context, s *scope, id objects.BucketID) error {
	if s.bucket.id == id {
		return nil
	}
	p.a.Forget(s.name)
	switch err := p.refresh(ctx); {
	case err != nil, s.bucket.id == id:
		return err
	case s.bucket.id.IsZero():
		return &objects.Error{Kind: objects.KindNoSuchBucket, Op: "authorize", Bucket: s.name}
	}
	return s3err.New(s3err.ServiceUnavailable).WithCause(errReplaced)
}

// CheckObject implements objects.Guard. The object may have been replaced since authorization read it.
func (p *Permit) CheckObject(ctx context.Context, bucket, key string, m objects.Meta) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	// The source of a copy is always kept. A later reauthorization must see the version that is copied.
	r := cmp.Or(p.source, &p.target)
	if r.name != bucket || r.key != key {
		return nil
	}
	if err := p.checkDecryption(ctx, r, m.Encryption); err != nil || !r.isLoaded && r != p.source {
		return err
	}
	if len(m.Tags) > 0 && p.copiesTags() {
		p.require(&p.target, putNewTags)
	}
	r.isLoaded, r.object = true, new(m)
	return p.decide(ctx)
}

// copiesTags reports whether the request is a copy that gets the tags of its source.
func (p *Permit) copiesTags() bool {
	return p.req.Op == route.CopyObject && p.req.Header.Get("x-amz-tagging-directive") != "REPLACE"
}
