package main

import (
	"context"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin"
	"catena/master/state"
)

// bucketNamesTimeout is how long a status waits for the names of buckets. It must also respond while the system tablet is down.
const bucketNamesTimeout = time.Second

// bucketIDs returns the ids of buckets by name, or nil if this node cannot read them.
func (o *operator) bucketIDs(ctx context.Context) map[string]chain.BucketID {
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
func (o *operator) bucketNames(ctx context.Context) map[chain.BucketID]string {
	names := map[chain.BucketID]string{}
	for name, id := range o.bucketIDs(ctx) {
		names[id] = name
	}
	return names
}

// notableTablets converts tablets for a status. Only a gateway can name their buckets.
func (o *operator) notableTablets(ctx context.Context, tablets []state.NotableTablet) (out []admin.Tablet) {
	if len(tablets) == 0 {
		return nil
	}
	buckets := o.bucketIDs(ctx)
	for _, t := range tablets {
		out = append(out, tabletFor(&t, buckets))
	}
	return out
}

func tabletFor(t *state.NotableTablet, buckets map[string]chain.BucketID) admin.Tablet {
	first, key := t.FirstKey()
	out := admin.Tablet{
		ID: t.ID, Chain: t.Chain, FirstKey: key, Bytes: t.Bytes, Writes: t.Writes, Reads: t.Reads,
		Large: t.Large, Hot: t.Hot, Splitting: t.Splitting, Pending: t.Pending, Next: t.Next,
	}
	for _, r := range t.Members {
		out.Stores = append(out.Stores, r.Store.String())
	}
	for name, id := range buckets {
		if id == first || t.Contains(id[:]) {
			out.Buckets = append(out.Buckets, name)
		}
	}
	slices.Sort(out.Buckets)
	return out
}
