package query

import (
	"cmp"
	"maps"
	"strings"

	"catena/s3api/iam"
	"catena/s3api/policy"
	"catena/s3api/s3err"
)

// Resolvers run before authorization. Their errors must not depend on what exists.

// noTarget is the resolver of actions whose resource is "*".
func noTarget(*request) error { return nil }

// newTarget resolves to the entity that the action creates.
func newTarget(r *request) error {
	kind := r.action.kind
	r.target = iam.NewEntity(kind, r.account(), cmp.Or(r.params.Get("Path"), "/"), r.params.Get(nouns[kind]+"Name"), r.now())
	return nil
}

// resolveName resolves a name in the caller's account. A call without a name is about the caller.
func resolveName(r *request) error {
	kind := r.action.kind
	name := r.params.Get(nouns[kind] + "Name")
	switch {
	case name != "":
		r.setTarget(r.snapshot.ByName(kind, r.account(), name), &iam.Entity{Kind: kind, Account: r.account(), Path: "/", Name: name})
	case r.caller.Entity.Kind == iam.KindRole:
		return invalid("Must specify userName when calling with non-User credentials.")
	default:
		// The configured key's identity is built once at startup, so look up the current record.
		r.setTarget(r.snapshot.ByID(r.caller.Entity.ID), r.caller.Entity)
	}
	return nil
}

// resolveKeyOwner is like resolveName, but a root need not name the key's user. The thief of a key could keep renaming that user.
func resolveKeyOwner(r *request) error {
	owner := r.snapshot.ByKey(r.params.Get("AccessKeyId"))
	if !r.caller.Principal.Root || r.params.Get("UserName") != "" || owner == nil || owner.Account != r.account() {
		return resolveName(r)
	}
	r.setTarget(owner, nil)
	return nil
}

// resolveGroupToLeave is like resolveName, but also accepts the id of a lost group.
func resolveGroupToLeave(r *request) error {
	lost := r.snapshot.Lost(iam.KindGroup, r.account(), r.params.Get("GroupName"))
	if lost == nil {
		return resolveName(r)
	}
	r.setTarget(lost, nil)
	return nil
}

// resolveARN resolves an ARN in any account.
func resolveARN(r *request) error {
	named, err := r.parseTargetARN()
	if err != nil {
		return err
	}
	if named.Account == iam.BuiltinAccount && r.action.mode == writes {
		return r.refuse("built-in policies cannot be changed")
	}
	r.setTarget(r.snapshot.ByARN(named.ARN()), named)
	return nil
}

func (r *request) parseTargetARN() (*iam.Entity, error) {
	param := nouns[r.action.kind] + "Arn"
	named := iam.ParseARN(r.params.Get(param))
	if named == nil || named.Kind != r.action.kind {
		return nil, invalid("%s is not the ARN of a %s.", param, r.action.kind)
	}
	return named, nil
}

func (r *request) setTarget(found, named *iam.Entity) {
	r.target, r.missing = cmp.Or(found, named).Clone(), found == nil
}

// authorize decides whether the caller may perform the action on the target.
func (r *request) authorize() error {
	if r.caller.HasOwnRights() {
		return r.refuse("credentials from AssumeRole without a role can only call S3")
	}
	if r.session.OwnRights {
		return r.authorizeOwnRights()
	}
	if r.action.access == byProvider {
		return r.authorizeSignIn()
	}
	if r.action.access == byKeyAlone {
		r.result.Resource, r.result.Decision = "*", policy.Decision{Effect: policy.Allow, Reason: "the action needs no permission"}
		return nil
	}
	// Amazon allows this only with MFA.
	if r.action.api == iamAPI && r.caller.Session != nil && r.caller.Entity.Kind != iam.KindRole && !r.caller.IsSignIn() {
		return r.refuse("credentials from GetSessionToken cannot call IAM")
	}
	r.setConditionKeys()
	return r.require(r.result.Action)
}

// require evaluates an action on the target. Handlers call it for additional permissions.
func (r *request) require(action string) error {
	req := policy.Request{Principal: r.caller.Principal, Action: action, Resource: "*", ResourceAccount: r.account(), Context: r}
	set := r.caller.PolicySet()
	if r.target != nil {
		req.Resource = r.target.ARN()
		if r.target.Account != iam.BuiltinAccount {
			req.ResourceAccount = r.target.Account
		}
		if r.action.api == stsAPI {
			set.Resource = r.target.TrustPolicy()
		}
	}
	r.setKey("aws:ResourceAccount", req.ResourceAccount)
	decision := policy.Evaluate(&req, &set)
	if decision.Effect == policy.Allow && r.claims != nil && !r.target.TrustsClaims {
		// An upgrade must not activate a statement that never matched.
		req.Context = withoutClaims{r}
		if policy.Evaluate(&req, &set).Effect != policy.Allow {
			decision = policy.Decision{Reason: "the trust policy is from a release that ignored this token's claims; set it again"}
		}
	}
	return r.record(action, req.Resource, decision)
}

// record notes a decision for the audit log, and returns its error.
func (r *request) record(action, resource string, decision policy.Decision) error {
	if decision.Effect != policy.Allow || action == r.result.Action {
		r.result.Resource, r.result.Decision = resource, decision
	}
	if decision.Effect != policy.Allow {
		// The message omits the resource and the reason. Both can reveal that the target exists.
		return iam.Errorf(s3err.AccessDenied, "User: %s is not authorized to perform: %s", r.result.Principal, action)
	}
	return nil
}

// refuse denies the call for a reason that no policy can override.
func (r *request) refuse(reason string) error {
	r.result.Decision = policy.Decision{Reason: reason}
	return iam.Errorf(s3err.AccessDenied, "Not authorized to perform %s: %s.", r.result.Action, reason)
}

// requireUnrestricted keeps a session from obtaining credentials that lack its session policies.
func (r *request) requireUnrestricted() error {
	if len(r.caller.SessionPolicies) > 0 {
		return r.refuse("a session with session policies cannot obtain other credentials")
	}
	return nil
}

// requireRootForPlaceholder guards the removal of e or of a reference to it. A Deny that names e does not match the ARN of its placeholder.
func (r *request) requireRootForPlaceholder(e *iam.Entity) error {
	if e.IsPlaceholder() && !r.caller.IsUnrestrictedRoot() {
		return r.refuse("only the root can remove a lost or damaged " + string(e.Kind) + ", or a reference to it")
	}
	return nil
}

// setConditionKeys derives keys from the target and the parameters. A caller cannot forge one with
// a parameter that has no effect, because parseParams refuses those.
func (r *request) setConditionKeys() {
	if r.target != nil {
		for key, value := range r.target.Tags {
			r.keys["aws:ResourceTag/"+key] = []string{value}
			r.keys["iam:ResourceTag/"+key] = []string{value}
		}
	}
	tags, tagKeys := r.params.tags(), r.params.list("TagKeys")
	maps.Copy(tags, r.session.Tags) // a trust policy must also see the tags that a session inherits
	for key, value := range tags {
		r.keys["aws:RequestTag/"+key] = []string{value}
		tagKeys = append(tagKeys, key)
	}
	r.keys["aws:TagKeys"] = tagKeys
	r.keys["sts:TransitiveTagKeys"] = r.session.TransitiveTags
	r.setKey("sts:ExternalId", r.params.Get("ExternalId"))
	r.setKey("sts:RoleSessionName", r.session.Name)
	r.setKey("sts:SourceIdentity", r.session.SourceIdentity)
	if r.action.kind != iam.KindPolicy {
		r.setKey("iam:PolicyARN", r.params.Get("PolicyArn"))
	}
}

func (r *request) setKey(key, value string) {
	if value != "" {
		r.keys[key] = []string{value}
	}
}

// Values implements policy.Context.
func (r *request) Values(key string) []string {
	if values := r.claims[strings.ToLower(key)]; values != nil {
		return values
	}
	return withoutClaims{r}.Values(key)
}

// withoutClaims is the policy.Context of a request without request.claims.
type withoutClaims struct{ *request }

// Values implements policy.Context.
func (r withoutClaims) Values(key string) []string {
	if values := r.keys.Values(key); values != nil {
		return values
	}
	if values := r.caller.Values(key); values != nil || r.call.Context == nil {
		return values
	}
	return r.call.Context.Values(key)
}
