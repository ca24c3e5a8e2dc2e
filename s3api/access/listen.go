package access

import (
	"context"

	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/route"
)

// The actions of MinIO's listen call. A bucket's policy can only deny them. Policies that make a bucket public with s3:List* were
// not written to publish who uses it, and from where.
var (
	listenToBucket  = action{name: "s3:ListenBucketNotification", needsIdentity: true}
	listenToAccount = action{name: "s3:ListenNotification", needsIdentity: true}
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

// AuthorizeListener decides anew whether a listen request may see the events of a bucket, or of its account if the name is empty.
// It returns the id of the bucket, which is zero if there is none.
func (p *Permit) AuthorizeListener(ctx context.Context, bucket string) (objects.BucketID, error) {
	if !p.req.Op.IsListen() {
		return objects.BucketID{}, errOtherBucket
	}
	req := *p.req
	req.Request = &route.Request{Method: req.Method, Op: req.Op, Bucket: bucket, Query: req.Query}
	current, err := p.a.Authorize(ctx, &req)
	if err != nil {
		return objects.BucketID{}, err
	}
	return current.Bucket().ID(), nil
}

// ID returns the id of the bucket. It is zero for the stand-in of a bucket that does not exist.
func (b *Bucket) ID() objects.BucketID { return b.id }
