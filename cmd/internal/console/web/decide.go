package web

import (
	"maps"
	"net/http"

	"catena/s3api/access"
	"catena/s3api/policy"
)

// The functions in this file predict the gateway's decisions, so that a page offers what will work. They write no audit entry.

// DecideS3 returns the decision on an S3 request that the user would send through the console. It ignores s.Identity.
func (r *Request) DecideS3(s access.Simulation) (policy.Decision, error) {
	keys := policy.Keys{"aws:useragent": {userAgent}}
	for _, key := range []string{"aws:sourceip", "aws:securetransport"} {
		keys[key] = r.Conditions().Values(key)
	}
	maps.Copy(keys, s.Keys)
	s.Identity, s.Keys = r.User.Identity, keys
	return r.console.cfg.Authorizer.Simulate(r.Context(), s)
}

// Require returns an error unless the user may perform an action of S3 on a bucket.
func (r *Request) Require(action, bucket string) error {
	d, err := r.DecideS3(access.Simulation{Action: action, Bucket: bucket})
	switch {
	case err != nil:
		return Errorf(http.StatusServiceUnavailable, "The settings of the bucket cannot be read right now.")
	case d.Effect != policy.Allow:
		return Errorf(http.StatusForbidden, "This needs the permission %s.", action)
	}
	return nil
}

// Allows reports whether Require succeeds.
func (r *Request) Allows(action, bucket string) bool { return r.Require(action, bucket) == nil }

// AllowsIAM reports whether the user may perform an action of IAM that has no resource, such as iam:ListUsers.
func (r *Request) AllowsIAM(action string) bool {
	id := r.User.Identity
	set := id.PolicySet()
	req := policy.Request{Principal: id.Principal, Action: action, Resource: "*", ResourceAccount: id.Principal.Account}
	req.Context = contexts{policy.Keys{"aws:useragent": {userAgent}, "aws:resourceaccount": {req.ResourceAccount}}, r.Conditions(), id}
	return policy.Evaluate(&req, &set).Effect == policy.Allow
}

type contexts []policy.Context

// Values implements policy.Context.
func (all contexts) Values(key string) []string {
	for _, c := range all {
		if values := c.Values(key); values != nil {
			return values
		}
	}
	return nil
}
