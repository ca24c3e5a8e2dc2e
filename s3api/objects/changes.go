package objects

import (
	"context"

	"catena/chain/tablet"
)

// Origin describes the request that causes a write, for the subscribers of its bucket.
type Origin = tablet.Origin

type originKey struct{}

// WithOrigin returns a context whose writes have an origin.
func WithOrigin(ctx context.Context, o Origin) context.Context {
	return context.WithValue(ctx, originKey{}, o)
}

// OriginOf returns the origin that WithOrigin has set, or else the result of the method Origin of the context's Guard. So a
// request to a bucket without subscribers never builds one. The result is zero if there is neither.
func OriginOf(ctx context.Context) Origin {
	if o, ok := ctx.Value(originKey{}).(Origin); ok {
		return o
	}
	if g, ok := GuardOf(ctx).(interface{ Origin() Origin }); ok {
		return g.Origin()
	}
	return Origin{}
}

// Replication is the state of a version at the replicas of its bucket.
type Replication = tablet.Replication

// The states.
const (
	NotReplicated        = tablet.NotReplicated
	ReplicationCompleted = tablet.ReplicationCompleted
	ReplicationPending   = tablet.ReplicationPending
	ReplicationFailed    = tablet.ReplicationFailed
)
