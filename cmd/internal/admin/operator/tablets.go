package operator

import (
	"context"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
)

// bucketNamesTimeout is how long a status waits for the names of buckets. It must also respond while the system tablet is down.
const bucketNamesTimeout = time.Second

// bucketIDs returns the ids of buckets by name, or nil if this node cannot read them.
func (o *Operator) bucketIDs(ctx context.Context) map[string]chain.BucketID {
	srv, err := o.bucketGateway()
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, bucketNamesTimeout)
	defer cancel()
	buckets, _ := srv.Backend.BucketIDs(ctx) // the names are optional, and the status reports a chain that is down
	return buckets
}

// bucketNames is the inverse of bucketIDs.
func (o *Operator) bucketNames(ctx context.Context) map[chain.BucketID]string {
	names := map[chain.BucketID]string{}
	for name, id := range o.bucketIDs(ctx) {
		names[id] = name
	}
	return names
}

// notableTablets converts tablets for a status. Only a gateway can name their buckets.
func (o *Operator) notableTablets(ctx context.Context, tablets []state.NotableTablet) (out []adminapi.Tablet) {
	if len(tablets) == 0 {
		return nil
	}
	buckets := o.bucketIDs(ctx)
	for _, t := range tablets {
		out = append(out, status.TabletFor(&t, buckets))
	}
	return out
}
