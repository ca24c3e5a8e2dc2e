package query

import (
	"cmp"
	"strings"

	"catena/s3api/iam"
	"catena/s3api/policy"
)

// As at MinIO, an AssumeRole that names no role of this store returns a session with the caller's own rights, limited by
// its session policies. Amazon's SDKs insist on a RoleArn, so programs send a placeholder.

// maxOwnSession is MinIO's limit. The session can do no more than its key, and ends with it.
const maxOwnSession = 365 * 24 * hour

// namesAccount reports whether an ARN has an account of this store. It is then no placeholder, even if it is mistyped.
func namesAccount(s *iam.Snapshot, arn string) bool {
	for field := range strings.SplitSeq(arn[:min(len(arn), arnRule.max)], ":") {
		if s.ByID(field) != nil {
			return true
		}
	}
	return false
}

// roleOrCaller is the resolver of AssumeRole.
func roleOrCaller(r *request) error {
	if namesAccount(r.snapshot, r.params.Get("RoleArn")) {
		return roleSession(r)
	}
	r.session.OwnRights, r.session.Name = true, r.params.Get("RoleSessionName")
	r.target = r.caller.Entity.Clone()
	return nil
}

func assumeRoleOrCaller(r *request) error {
	if !r.session.OwnRights {
		return assumeRole(r)
	}
	// Policies can grant rights by tags and by the source identity, and no trust policy vouches for them here.
	for _, name := range []string{"Tags.Key", "TransitiveTagKeys", "SourceIdentity"} {
		if r.params.Has(name) {
			return invalid("Tags and SourceIdentity need a role of this store.")
		}
	}
	seconds, err := r.params.number("DurationSeconds", hour, minSession, maxOwnSession)
	if err != nil {
		return err
	}
	if err := r.setSessionPolicies(); err != nil {
		return err
	}
	r.out = element("AssumedRoleUser", text("Arn", r.caller.Principal.ARN), text("AssumedRoleId", r.caller.UserID))
	return r.issue(r.target, seconds)
}

// authorizeOwnRights needs no Allow, because the session gains nothing. A Deny applies.
func (r *request) authorizeOwnRights() error {
	switch {
	case r.caller.Session != nil:
		return r.refuse("without a role of this store, the action needs a long-term key")
	case r.params.Has("RoleArn") && !r.params.Has("Policy") && !r.params.Has("PolicyArns.arn"):
		// The caller expects the rights of a role, and must not get all of its own because of a mistyped account.
		return r.refuse("RoleArn is in no account of this store; correct it, or add a Policy to get your own rights limited by it")
	}
	r.setConditionKeys()
	r.setKey("aws:ResourceAccount", r.account())
	req := policy.Request{Principal: r.caller.Principal, Action: r.result.Action, ResourceAccount: r.account(), Context: r}
	named := cmp.Or(r.params.Get("RoleArn"), "*")
	// The caller chooses the placeholder, so a Deny of all roles must match whatever it is.
	for _, req.Resource = range []string{named, "arn:aws:iam::" + r.account() + ":role/*"} {
		if d := policy.Evaluate(&req, new(r.caller.PolicySet())); d.Effect == policy.ExplicitDeny {
			return r.record(req.Action, req.Resource, d)
		}
	}
	return r.record(req.Action, named, policy.Decision{Effect: policy.Allow, Reason: "the session has only the caller's own rights, and no policy denies it"})
}
