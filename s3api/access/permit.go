package access

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"catena/s3api/audit"
	"catena/s3api/edge"
	"catena/s3api/iam"
	"catena/s3api/objects"
	"catena/s3api/policy"
	"catena/s3api/route"
	"catena/s3api/s3err"
)

// Permit holds the authorization state of one request. It is safe for concurrent use.
//
// Authorize creates the Permit and evaluates its checks. If they depend on the body, the Permit stays pending until the handler
// calls AuthorizeBody or AuthorizeDelete. The backend then calls the objects.Guard methods, which reauthorize the request if necessary.
// Finally, Describe records the outcome for the audit log.
type Permit struct {
	a   *Authorizer
	req *edge.Request
	// acl is the ACL in the request's headers.
	acl ACL
	// start is the time that conditions see. So reauthorization does not fail an upload merely because it is slow.
	start    time.Time
	isImport bool
	// importAction is what an import needs.
	importAction ClusterAction

	mu       sync.Mutex
	identity *iam.Identity
	// target is what the path names, and source what a copy reads. source is nil for other requests.
	target resource
	source *resource
	// checks lists everything that must be allowed. Reauthorization evaluates all of them again.
	checks []check
	// isAllowed is set while all checks have passed. It is clear after a denial or an error, and while a check waits for the body.
	isAllowed bool
	// ignoresACL is set if a lenient bucket gives acl no effect. aclErr is set if the headers of acl are malformed.
	ignoresACL bool
	aclErr     error
	// dropsACL is set once acl has been accepted as redundant. It is then not stored, or it would take effect when ACLs are enabled.
	dropsACL bool
	// isPurge is set if the request deletes more than its path names. See BeginPurge.
	isPurge bool
	// owner is the result of NewOwner, once the handler has asked for it.
	owner string
	// encryptedFor is the bucket that NewEncryption has used, or nil.
	encryptedFor *Bucket
	// steps is the work of the evaluations since the last reauthorization, and earlierSteps that of the others.
	steps, earlierSteps int
	turn                turn
	// body is nil until the handler has decoded the body. upload is nil until a decision has needed it.
	body   *Body
	upload *objects.Meta
	// sentTags and aclHeaders are computed on first use, because a policy can ask for them thousands of times.
	sentTags   []objects.Tag
	aclHeaders map[string]string
	// keyID is computed likewise, for the bucket keyIDFor.
	keyID    []string
	keyIDFor *Bucket
	// outcome is the check that refused the request, or else the first one.
	outcome outcome
	// perKey holds the outcomes for the keys of a DeleteObjects, but only maxDeniedKeys of the deniedKeys.
	perKey     []outcome
	deniedKeys int

	// These fields save allocations.
	targetScope scope
	firstCheck  [1]check
}

// outcome is a check with its decision.
type outcome struct {
	check
	policy.Decision
}

// Authorize checks whether a request is allowed. A nil error is provisional if the decision depends on the body; see Permit.
// The Permit is never nil, because the audit log needs it even after an error. Errors are *s3err.Error, or come from the
// Backend.
func (a *Authorizer) Authorize(ctx context.Context, req *edge.Request) (p *Permit, err error) {
	p = a.newPermit(req)
	i := objects.ImportOf(ctx)
	p.isImport, p.importAction = i.Run != 0, ImportAction(i.IsReplication)
	if err := p.identify(ctx); err != nil {
		return p, err
	}
	if err := p.addChecks(); err != nil {
		return p, err
	}
	if _, err := p.loadBuckets(ctx); err != nil {
		return p, err
	}
	p.trimKeys()
	if p.aclErr != nil || p.acl.GrantsToOthers() {
		p.ignoresACL = p.ignoresNewACL(ctx)
	}
	if p.aclErr != nil && !p.ignoresACL {
		return p, p.aclErr
	}
	if !p.isImport {
		p.require(&p.target, extraActions(req, p.effectiveACL())...)
	}
	// A caller without access gets the same error for a malformed ACL from every bucket, so it cannot tell that one exists.
	if err := p.decideHead(ctx); err != nil {
		return p, cmp.Or(p.aclErr, err)
	}
	return p, nil
}

// decideHead decides as much as the head of the request allows.
func (p *Permit) decideHead(ctx context.Context) error {
	if p.req.Op == route.DeleteObjects {
		return p.deferToKeys()
	}
	if hasKeysInBody(p.req.Op) && !p.req.Principal.Anonymous {
		// The client sees whether its body is read. If its own policies could decide that, they could reveal an object's tags.
		p.outcome = outcome{check: p.checks[0]}
		return nil
	}
	return p.decide(ctx)
}

// effectiveACL returns the ACL in the request's headers, unless the bucket ignores it.
func (p *Permit) effectiveACL() ACL {
	if p.ignoresACL {
		return ""
	}
	return p.acl
}

func (a *Authorizer) newPermit(req *edge.Request) *Permit {
	p := &Permit{a: a, req: req, start: a.cfg.Now(), targetScope: newScope(req, req.Bucket, "x-amz-expected-bucket-owner")}
	p.target, p.checks = resource{scope: &p.targetScope, key: req.Key, version: req.Version.String()}, p.firstCheck[:0]
	return p
}

func newScope(req *edge.Request, bucket, ownerHeader string) scope {
	s := scope{name: bucket}
	s.expectedOwner, s.hasExpectedOwner = req.Header.Lookup(ownerHeader)
	return s
}

// addChecks adds what the operation needs in any bucket.
func (p *Permit) addChecks() error {
	op := p.req.Op
	main, ok := actions[op]
	if !ok {
		return errors.New("access: no action for operation " + op.String())
	}
	if takesACL(op) {
		p.acl, p.aclErr = parseACLHeaders(p.req.Header)
	}
	if p.isImport {
		p.require(&p.target, action{name: string(p.importAction)})
		return nil
	}
	// The source comes first. Otherwise a condition on the copy's tags would reveal those of a forbidden source.
	if op == route.CopyObject || op == route.UploadPartCopy {
		src, err := route.ParseCopySource(p.req.Header.Get("x-amz-copy-source"))
		if err != nil {
			return err
		}
		p.source = &resource{scope: new(newScope(p.req, src.Bucket, "x-amz-source-expected-bucket-owner")), key: src.Key, version: src.Version.String()}
		p.require(p.source, getObject)
	}
	if p.copiesTags() {
		p.checks = append(p.checks, check{action: getTags.forVersion(p.source.version), on: p.source, onlyIfTagged: true})
	}
	p.require(&p.target, main)
	if namesIgnoredClass(p.req) { // it must not escape a Deny of the default class
		p.checks = append(p.checks, check{action: main, on: &p.target, keys: policy.Keys{"s3:x-amz-storage-class": {}}})
	}
	return nil
}

func (p *Permit) require(r *resource, needed ...action) {
	for _, a := range needed {
		p.checks = append(p.checks, check{action: a.forVersion(r.version), on: r})
	}
}

// resources iterates over the target and the source.
func (p *Permit) resources(yield func(*resource) bool) {
	if yield(&p.target) && p.source != nil {
		yield(p.source)
	}
}

// loadBuckets loads the settings of the request's buckets, and reports whether they changed since the last call.
func (p *Permit) loadBuckets(ctx context.Context) (changed bool, err error) {
	if op := p.req.Op; p.target.bucket == nil && (op == route.CreateBucket || op == route.ListBuckets || op.IsListen() && p.req.Bucket == "") {
		p.target.bucket = missingBucket(&p.identity.Principal)
		return true, nil
	}
	for r := range p.resources {
		b, err := p.a.bucketFor(ctx, r.name, &p.identity.Principal)
		if err != nil {
			return false, err
		}
		if err := r.checkSameLeniency(b); err != nil {
			return false, err
		}
		b = b.retainable()
		if r.bucket != nil && b.id != r.bucket.id {
			r.isLoaded, r.object = false, nil
		}
		changed, r.bucket = changed || b != r.bucket, b
	}
	return changed, nil
}

// decide evaluates all checks. The caller must hold p.mu, or be the only user of p.
func (p *Permit) decide(ctx context.Context) error {
	defer p.endTurn()
	p.isAllowed = false
	needsBody := false
	for _, c := range p.checks {
		d, err := p.evaluate(ctx, c)
		switch {
		case err == errNeedsBody:
			needsBody, d = true, policy.Decision{Reason: "the decision needs a valid body"}
		case err != nil:
			return err
		case d.Effect != policy.Allow:
			return p.refuse(ctx, outcome{c, d})
		}
		if p.outcome.Effect != policy.Allow && c.on != p.source {
			p.outcome = outcome{c, d}
		}
	}
	if err := p.checkBuckets(ctx); err != nil {
		return err
	}
	p.isAllowed = !needsBody
	return nil
}

// checkBuckets applies the rules of buckets that no policy overrides.
func (p *Permit) checkBuckets(ctx context.Context) error {
	for r := range p.resources {
		if r.hasExpectedOwner && !r.bucket.id.IsZero() && r.expectedOwner != r.bucket.account {
			p.outcome.Decision = policy.Decision{Reason: "the bucket does not have the expected owner"}
			return p.denied()
		}
		if err := r.checkTrimmed(); err != nil && !p.isImport {
			return err
		}
	}
	err := p.checkNewACL(ctx)
	if err != nil {
		p.outcome.Decision = policy.Decision{Reason: "the bucket does not accept this ACL"}
	}
	return err
}

// checkNewACL returns an error if the bucket does not accept the ACL of the object that the request creates.
func (p *Permit) checkNewACL(ctx context.Context) error {
	switch b := p.target.bucket; {
	case b.id.IsZero(), p.ignoresACL:
	case createsObject(p.req.Op) && b.ignoresACL(p.acl):
		p.dropsACL = true
		e := evaluation{check: check{on: &p.target}, p: p, ctx: ctx}
		tags := e.newTags()
		return cmp.Or(e.err, p.requirePublic(ctx, &objects.Meta{Tags: tags}))
	case createsObject(p.req.Op):
		return b.checkNewACL(p.writer(), p.acl)
	case p.req.Op == route.CompleteMultipartUpload && b.ACLsEnabled() && b.Blocks().BlockPublicACLs: // the block may be newer than the upload
		e := evaluation{p: p, ctx: ctx}
		acl := e.newACL()
		return cmp.Or(e.err, b.CheckACLChange(acl))
	}
	return nil
}

// refuse records the outcome and returns the error for it. A caller who may list the bucket learns that an object is
// missing, even without the permission to read it.
func (p *Permit) refuse(ctx context.Context, o outcome) error {
	p.outcome = o
	if r := o.on; o.Effect == policy.ImplicitDeny && (r.isLoaded || o.action == getObject) && r.version == "" && p.mayList(ctx, r) && p.isMissing(ctx, r) {
		return s3err.New(s3err.NoSuchKey).With("Key", r.key)
	}
	return p.denied()
}

// isMissing reports whether an object is missing from the bucket that the request was authorized against. The object is read
// by name, which may belong to another bucket by now.
func (p *Permit) isMissing(ctx context.Context, r *resource) bool {
	e := evaluation{p: p, ctx: ctx}
	if e.object(r) != nil || !r.isLoaded {
		return false
	}
	b, err := p.a.buckets.Load(ctx, r.name)
	return err == nil && b.id == r.bucket.id
}

// denied returns the error for p.outcome. It repeats only what the client knows. The reason would reveal what
// exists, so only the audit log has it.
func (p *Permit) denied() error {
	if p.req.Principal.Anonymous {
		return s3err.New(s3err.AccessDenied)
	}
	sent := *p.outcome.on
	sent.key = cmp.Or(sent.sentKey, sent.key)
	return s3err.NewMessage(s3err.AccessDenied,
		"Access Denied: "+p.identity.Principal.ARN+" is not authorized to perform "+p.outcome.action.name+" on "+sent.arn())
}

// allows reports whether c is allowed, without adding it to the required checks. The caller must hold p.mu.
func (p *Permit) allows(ctx context.Context, c check) bool {
	defer p.endTurn()
	d, err := p.evaluate(ctx, c)
	return err == nil && d.Effect == policy.Allow
}

// mayList reports whether the caller could find a key by listing its bucket.
func (p *Permit) mayList(ctx context.Context, r *resource) bool {
	return p.allows(ctx, check{action: listBucket, on: &resource{scope: r.scope}, keys: policy.Keys{"s3:prefix": {r.key}}})
}

// IsAllowed implements edge.Permit.
func (p *Permit) IsAllowed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.isAllowed
}

// Person returns the person who has sent the request, or nil.
func (p *Permit) Person() *iam.Person {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.identity == nil {
		return nil
	}
	return p.identity.Person()
}

// Describe implements edge.Permit.
func (p *Permit) Describe(e *audit.Entry) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.identity != nil && !p.req.Principal.Anonymous {
		e.Principal = p.identity.Principal.ARN
	}
	if p.outcome.on != nil {
		e.Verdict = p.outcome.verdict()
	}
	if p.isPurge {
		e.Operation = strings.Replace(e.Operation, "Delete", "Purge", 1)
	}
	if p.source != nil {
		e.Source = p.source.arn()
	}
	e.DeniedKeys = p.deniedKeys
	for _, o := range p.perKey {
		e.Keys = append(e.Keys, o.verdict())
	}
}

func (o *outcome) verdict() audit.Verdict {
	v := audit.NewVerdict(o.action.name, o.on.arn(), o.Decision)
	v.Version = o.on.version
	return v
}
