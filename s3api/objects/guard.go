package objects

import (
	"context"
	"errors"

	"catena/chain"
)

// BucketID identifies a bucket. Unlike a name, it is never reused.
type BucketID = chain.BucketID

// ErrEncryptionChanged is the cause of an error from CheckWrite if the bucket now wants another encryption for the body.
var ErrEncryptionChanged = errors.New("the bucket's default encryption has changed")

// Guard ties the decision to allow a request to what the request really reads and writes. The decision is based on names
// and on cached records, and an upload can take hours. An error from the Guard ends the Backend's call, which returns it
// unchanged. A Guard is safe for concurrent use.
type Guard interface {
	// CheckRead is called with the bucket that has answered a query, before the answer is used.
	CheckRead(ctx context.Context, bucket string, id BucketID) error
	// CheckObject is called with the Owner, ACL, Tags and Encryption of a version that was read, before it is used.
	CheckObject(ctx context.Context, bucket, key string, m Meta) error
	// CheckWrite is called before a change is sent to a bucket. The body has arrived by then.
	// It is also called while a slow unencrypted body arrives, where only ErrEncryptionChanged ends the request.
	CheckWrite(ctx context.Context, bucket string, id BucketID) error
	// Caller returns who has sent the request, or nil for the server's own work.
	Caller() *Caller
}

// Caller identifies the sender of a request, for limits that clients must not use up for each other. It is zero for anonymous requests.
type Caller struct {
	// Account is the canonical id of the caller's account. Identity is the id of its user or role, which may have many keys.
	Account, Identity string
	IsRoot            bool
}

type guardKey struct{}

// WithGuard returns a context whose calls of a Backend are subject to g. A nil g removes the Guard.
func WithGuard(ctx context.Context, g Guard) context.Context {
	return context.WithValue(ctx, guardKey{}, g)
}

// GuardOf returns the Guard of ctx. If there is none, as in background work, it returns a Guard that allows everything.
func GuardOf(ctx context.Context) Guard {
	if g, ok := ctx.Value(guardKey{}).(Guard); ok {
		return g
	}
	return noGuard{}
}

type noGuard struct{}

func (noGuard) CheckRead(context.Context, string, BucketID) error       { return nil }
func (noGuard) CheckObject(context.Context, string, string, Meta) error { return nil }
func (noGuard) CheckWrite(context.Context, string, BucketID) error      { return nil }
func (noGuard) Caller() *Caller                                         { return nil }
