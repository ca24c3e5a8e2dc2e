package access

import (
	"cmp"
	"context"
	"errors"

	"catena/s3api/iam"
	"catena/s3api/s3err"
)

// A client can stall a request for minutes, and replace its policies meanwhile. If each Permit retained its version, they could
// take gigabytes that no quota counts. So a Permit retains a summary in place of a large identity or bucket, and each evaluation
// looks up the policies.

var errSettingsChanged = errors.New("access: the bucket's settings changed during the request")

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

// loadPolicies sets the caller's identity and the bucket's policy. The identity may be newer than the Permit's. The policy may
// not, because it only has meaning together with the bucket's other settings.
func (e *evaluation) loadPolicies() (err error) {
	p, b := e.p, e.on.bucket
	e.identity, e.set.Resource = p.identity, b.policy
	if p.identity.IsSummary {
		if e.identity, err = p.a.cfg.Directory.Identify(e.ctx, p.req.Principal); err != nil {
			return err
		}
	}
	if !b.isSummary {
		return nil
	}
	full, err := p.a.buckets.Get(e.ctx, e.on.name)
	if err != nil || full.id != b.id || full.rev != b.rev {
		return s3err.New(s3err.ServiceUnavailable).WithCause(cmp.Or(err, errSettingsChanged))
	}
	e.set.Resource = full.policy
	return nil
}

// identify loads the caller's current permissions.
func (p *Permit) identify(ctx context.Context) error {
	identity, err := p.a.cfg.Directory.Identify(ctx, p.req.Principal)
	if err == nil {
		p.identity = identity.Retainable()
	}
	return err
}
