package access

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"catena/s3api/iam"
	"catena/s3api/objects"
	"catena/s3api/policy"
	"catena/s3api/route"
	"catena/s3api/s3xml"
)

// maxSteps limits the work of one authorization of a request, with all its checks, to about 0.1 s. Only a DeleteObjects can reach it.
const maxSteps = 1 << 23

// errNeedsBody means that a condition key is in a body that has not been decoded yet.
var errNeedsBody = errors.New("access: the decision needs the body")

// scope is a bucket that a request uses: the one in its path, or the source of a copy.
type scope struct {
	name   string
	bucket *Bucket
	// expectedOwner is the account id that the client requires, if hasExpectedOwner is set.
	expectedOwner    string
	hasExpectedOwner bool
}

// resource is a bucket, or a version of a key in it.
type resource struct {
	*scope
	key, version string
	// sentKey is set if the bucket has changed the key that the client sent.
	sentKey string
	// isLoaded is set once the object has been looked up. object is then its metadata, or nil if it does not exist.
	isLoaded bool
	object   *objects.Meta
}

func (r *resource) arn() string { return route.ARN(cmp.Or(r.name, "*"), r.key) }

// check is an action on a resource, to be evaluated against the policies.
type check struct {
	action action
	on     *resource
	// keys overrides the request's condition keys.
	keys policy.Keys
	// onlyIfTagged is set if the action need not be allowed for an object without tags.
	onlyIfTagged bool
}

// evaluation is the state of one check. It is the policy.Context, and reads rows only if a decision depends on them.
type evaluation struct {
	check
	p   *Permit
	ctx context.Context
	// err is set if a row could not be read, or to errNeedsBody. The decision is then void.
	err error

	identity *iam.Identity
	bucket   *Bucket
	request  policy.Request
	set      policy.Set
}

var evaluations = sync.Pool{New: func() any { return new(evaluation) }}

func (e *evaluation) release() {
	*e = evaluation{}
	evaluations.Put(e)
}

// evaluate decides one check. It returns errNeedsBody if that has to wait for the body. The caller must hold p.mu, and call endTurn.
func (p *Permit) evaluate(ctx context.Context, c check) (policy.Decision, error) {
	e := evaluations.Get().(*evaluation)
	defer e.release()
	*e = evaluation{check: c, p: p, ctx: ctx}
	if err := e.loadPolicies(); err != nil {
		return policy.Decision{}, err
	}
	b, caller := e.bucket, &p.identity.Principal
	switch isOwner := caller.Canonical == b.Owner; {
	case p.isImport && c.action.name == string(p.importAction):
		return p.a.DecideCluster(e.identity, p.importAction, p.req), nil
	case c.action.onPolicy && !isOwner:
		return policy.Decision{Reason: "only the owner's account can manage a bucket's policy"}, nil
	case c.action.onPolicy && e.identity.IsUnrestrictedRoot():
		return policy.Decision{Effect: policy.Allow, Reason: "the owner's root can always manage a bucket's policy"}, nil
	case b.policyErr != nil:
		return policy.Decision{}, b.policyErr
	case p.steps > maxSteps:
		return policy.Decision{Effect: policy.ExplicitDeny, Reason: "the policies are too costly to evaluate for so many keys"}, nil
	case p.req.Principal.Anonymous && needsSignature(p.req.Op):
		return policy.Decision{Effect: policy.ExplicitDeny, Reason: "the operation needs a signature"}, nil
	case p.req.Principal.Anonymous && c.action == actions[route.PutBucketAcl]: // only the grant WRITE_ACP allows it
		e.set.ResourceOnlyDenies = true
	case c.action.needsIdentity:
		e.set.ResourceOnlyDenies = true
	case !isOwner:
		e.set.ResourceOnlyDenies = b.hasPublicPolicy && b.Blocks().RestrictPublicBuckets
	}
	if c.action == putNewACL && (p.acl.grantsOnlyTo(b.Owner) || c.on.bucket.ignoresACL(p.acl)) {
		e.action.isImplied = true // the ACL shares nothing
	}
	e.request = policy.Request{Principal: *caller, Action: c.action.name, Resource: c.on.arn(), ResourceAccount: b.account, Context: e, Steps: &p.steps}
	e.request.SourceIP, e.set.Resource = p.req.RemoteIP, b.policy
	if b.ACLsEnabled() {
		e.addACL()
	}
	d := e.inStages()
	if d.Effect != policy.Allow && c.onlyIfTagged && len(e.existingTags()) == 0 {
		d = policy.Decision{Effect: policy.Allow, Reason: "the object has no tags"}
	}
	return d, e.err
}

// inStages evaluates the policies that a caller can write only after the others have allowed the action. Otherwise a costly
// pattern behind a condition would reveal the tags of a forbidden object through the response time.
func (e *evaluation) inStages() policy.Decision {
	id := e.identity
	if id.Principal.Account != e.request.ResourceAccount && id.Entity != nil && !id.Principal.Root {
		e.request.Principal.Root = true // needs no identity policy
		if d := e.run(); d.Effect != policy.Allow {
			return d
		}
		e.request.Principal.Root = false
	}
	e.set.Identity = id.Policies
	if d := e.run(); d.Effect != policy.Allow || !id.IsRestricted() {
		return d
	}
	e.set.Session, e.set.SessionLimitsAll, e.set.Key = id.SessionPolicies, id.PolicySet().SessionLimitsAll, id.KeyPolicies
	return e.run()
}

func (e *evaluation) run() policy.Decision {
	d := e.evaluateInTurn()
	if e.action.isImplied && d.Effect == policy.ImplicitDeny {
		return policy.Decision{Effect: policy.Allow, Reason: "no policy denies it"}
	}
	return d
}

// addACL adds what the ACL of the bucket or the object grants. A bucket's policy cannot share another account's object.
func (e *evaluation) addACL() {
	var grants []s3xml.Grant
	if b := e.bucket; !e.action.onObject {
		grants = b.Grants()
	} else if m := e.object(e.on); m != nil {
		grants = b.ObjectGrants(m)
		if owner := b.ObjectOwner(m.Owner); owner != b.Owner && e.action.permission != "" {
			e.request.ResourceAccount, e.set.ResourceOnlyDenies = iam.AccountID(owner), true
		}
	}
	if e.action.permission != "" {
		e.set.ACL = grantFor(grants, e.request.Principal.Canonical, e.action.permission)
	}
	if e.action.onUpload && e.set.ACL != policy.NoGrant && !e.ownsUpload() {
		e.set.ACL = policy.NoGrant
	}
}

// ownsUpload reports whether the request's upload is missing, or belongs to the caller's account. An anonymous caller cannot begin one.
func (e *evaluation) ownsUpload() bool {
	caller := e.request.Principal.Canonical
	if caller == "" {
		return false
	}
	up := e.upload()
	return up == noUpload || e.bucket.ObjectOwner(up.Owner) == caller
}

// object returns the metadata of an object, or nil if there is none.
func (e *evaluation) object(r *resource) *objects.Meta {
	if r.isLoaded || e.err != nil || r.bucket.id.IsZero() {
		return r.object
	}
	defer e.pauseTurn()()
	info, err := e.p.a.cfg.Backend.Head(e.lookupContext(), r.name, r.key, r.version)
	switch {
	case err == nil:
		r.isLoaded, r.object = true, &info.Meta
	case isMissingObject(err), objects.KindOf(err) == objects.KindNoSuchBucket:
		r.isLoaded = true
	default:
		e.err = err
	}
	return r.object
}

// lookupContext returns the context for reading a row. It has no customer key, which may be that of another object.
func (e *evaluation) lookupContext() context.Context {
	return objects.WithCustomerKey(objects.WithGuard(e.ctx, nil), nil)
}

func isMissingObject(err error) bool {
	kind := objects.KindOf(err)
	return kind == objects.KindNoSuchKey || kind == objects.KindNoSuchVersion || kind == objects.KindDeleteMarker
}

// noUpload is read-only.
var noUpload = new(objects.Meta)

// upload returns the metadata with which the request's upload was created, or noUpload.
func (e *evaluation) upload() *objects.Meta {
	p := e.p
	if p.upload == nil {
		if e.err != nil {
			return noUpload
		}
		defer e.pauseTurn()()
		up, err := p.a.cfg.Backend.Upload(e.lookupContext(), p.req.Bucket, p.req.Key, p.req.UploadID)
		switch kind := objects.KindOf(err); {
		case err == nil:
			p.upload = &up.Meta
		case kind == objects.KindNoSuchUpload, kind == objects.KindNoSuchBucket:
			p.upload = noUpload
		default:
			e.err = err
			return noUpload
		}
	}
	return p.upload
}
