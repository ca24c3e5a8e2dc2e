package access

import (
	"context"
	"strings"

	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/policy"
	"catena/s3api/route"
)

// The actions of MinIO's listen call. A bucket's policy can only deny them. Policies that make a bucket public with s3:List* were
// not written to publish who uses it, and from where.
var (
	listenToBucket  = action{name: "s3:ListenBucketNotification", needsIdentity: true}
	listenToAccount = action{name: "s3:ListenNotification", needsIdentity: true}
	manageEvents    = action{name: "s3:PutBucketNotification", needsIdentity: true}
)

// listenActions returns what must not be denied to a listener. Events show the keys of a bucket, as a listing does.
func listenActions(req *edge.Request) []action {
	if req.Bucket == "" {
		return nil
	}
	implied := []action{listBucket, listenToBucket}
	for i := range implied {
		implied[i].isImplied = true
	}
	return implied
}

// AuthorizeListener is like Listener. It returns the id of the bucket, which is zero if there is none.
func (p *Permit) AuthorizeListener(ctx context.Context, bucket string) (objects.BucketID, error) {
	l, err := p.Listener(ctx, bucket)
	if err != nil {
		return objects.BucketID{}, err
	}
	return l.p.Bucket().ID(), nil
}

// Listener decides again whether a listen request may see the events of a bucket, or of its account if the name is empty.
func (p *Permit) Listener(ctx context.Context, bucket string) (*Listener, error) {
	if !p.req.Op.IsListen() {
		return nil, errOtherBucket
	}
	req := *p.req
	req.Request = &route.Request{Method: req.Method, Op: req.Op, Bucket: bucket, Query: req.Query}
	current, err := p.a.Authorize(ctx, &req)
	if err != nil {
		return nil, err
	}
	return &Listener{current}, nil
}

// Listener decides which parts of a bucket's events a listener may see, beyond those that a listing has.
type Listener struct{ p *Permit }

// SeesRequests reports whether the listener may learn of reads, and who has sent a request from where. A policy with s3:List* was
// written for listings. So its right must come from a policy that spells "Listen", or it must be one who manages the bucket's events.
func (l *Listener) SeesRequests(ctx context.Context) bool {
	p := l.p
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.allows(ctx, check{action: manageEvents, on: &p.target}) {
		return true
	}
	defer p.endTurn()
	misspelled := actions[p.req.Op]
	misspelled.name = strings.Replace(misspelled.name, "Listen", "List--", 1)
	d, err := p.evaluate(ctx, check{action: misspelled, on: &p.target})
	return err == nil && d.Effect == policy.ImplicitDeny
}

// May reports whether the listener may run an operation on a key. It may not if that depends on an object that is gone.
func (l *Listener) May(ctx context.Context, op route.Operation, key string) bool {
	p := l.p
	p.mu.Lock()
	defer p.mu.Unlock()
	r := resource{scope: p.target.scope, key: key}
	return p.allows(ctx, check{action: actions[op], on: &r}) && (!r.isLoaded || r.object != nil)
}

// ID returns the id of the bucket. It is zero for the stand-in of a bucket that does not exist.
func (b *Bucket) ID() objects.BucketID { return b.id }
