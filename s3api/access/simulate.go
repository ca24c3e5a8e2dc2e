package access

import (
	"context"
	"strings"

	"catena/s3api/edge"
	"catena/s3api/iam"
	"catena/s3api/policy"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
)

// Simulation describes a request to authorize without executing it.
type Simulation struct {
	Identity            *iam.Identity
	Action, Bucket, Key string
	// Keys holds the condition keys that would come from the request. The defaults are those of a request over plain HTTP that
	// was signed now, from an unknown address.
	Keys policy.Keys
}

// Simulate returns the decision on one action. It uses the same code and the same stored state as Authorize.
func (a *Authorizer) Simulate(ctx context.Context, s Simulation) (policy.Decision, error) {
	needed, ok := actionNamed(s.Action)
	if !ok {
		return policy.Decision{}, s3err.InvalidArg("action", s.Action, "No operation of this store needs the action "+s.Action+".")
	}
	req := &edge.Request{Request: &route.Request{Bucket: s.Bucket, Key: s.Key}, Auth: sigv4.AuthHeader, SignedAt: a.cfg.Now()}
	req.Principal.Anonymous = s.Identity.Principal.ARN == ""
	if s.Bucket == "" || needed == actions[route.CreateBucket] {
		req.Op = route.CreateBucket // decided without a bucket
	}
	p := a.newPermit(req)
	p.identity, p.body = s.Identity, &Body{}
	if _, err := p.loadBuckets(ctx); err != nil {
		return policy.Decision{}, err
	}
	defer p.endTurn()
	return p.evaluate(ctx, check{action: needed, on: &p.target, keys: s.Keys})
}

func actionNamed(name string) (action, bool) {
	for _, a := range actions {
		for _, a := range []action{a, a.forVersion("any")} {
			if strings.EqualFold(a.name, name) {
				return a, true
			}
		}
	}
	return bypassGovernance, strings.EqualFold(bypassGovernance.name, name)
}
