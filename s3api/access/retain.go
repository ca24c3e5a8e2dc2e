package access

import (
	"context"

	"catena/s3api/iam"
	"catena/s3api/s3err"
)

// A client can stall a request for minutes, and replace its policies meanwhile. If each Permit retained its version, they could
// take gigabytes that no quota counts. So a Permit retains a summary in place of a large identity or bucket, and each evaluation
// looks up the policies.

// summarize sets b.summary if the policy is large. It must be the last change of b.
func (b *Bucket) summarize() {
	if b.policySize() > iam.MaxRetained {
		s := *b
		s.policy.Policy, s.isSummary = nil, true
		b.summary = &s
	}
}

// retainable returns b or its summary.
func (b *Bucket) retainable() *Bucket {
	if b.summary != nil {
		return b.summary
	}
	return b
}

// loadPolicies sets e.identity and e.bucket. They may be newer than the Permit's summaries.
func (e *evaluation) loadPolicies() (err error) {
	p := e.p
	e.identity, e.bucket = p.identity, e.on.bucket
	if e.identity.IsSummary || e.bucket.isSummary {
		p.endTurn() // loading them may wait
	}
	if e.identity.IsSummary {
		if e.identity, err = p.a.cfg.Directory.Identify(e.ctx, p.req.Principal); err != nil {
			return err
		}
	}
	if !e.bucket.isSummary {
		return nil
	}
	e.bucket, err = p.a.bucketFor(e.ctx, e.on.name, &p.identity.Principal)
	if err == nil && e.bucket.id != e.on.bucket.id {
		return s3err.New(s3err.ServiceUnavailable).WithCause(errReplaced)
	}
	return err
}

// identify loads the caller's current permissions.
func (p *Permit) identify(ctx context.Context) error {
	identity, err := p.a.cfg.Directory.Identify(ctx, p.req.Principal)
	if err == nil {
		p.identity = identity.Retainable()
	}
	return err
}
