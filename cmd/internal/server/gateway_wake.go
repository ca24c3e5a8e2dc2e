package server

import (
	"context"

	"catena/s3api/edge"
	"catena/s3api/route"
)

// awaitDisks makes requests wait until the disks have spun up, because the timeouts of their steps are shorter than that.
// A signed request waits before it is authorized, which may read the disks. An anonymous one wakes them only if it is allowed.
func (srv *server) awaitDisks(cfg edge.Config) edge.Config {
	authorize, handler := cfg.Authorize, cfg.Handler
	cfg.Authorize = func(ctx context.Context, req *edge.Request) (edge.Permit, error) {
		if needsDisks(req) && !req.Principal.Anonymous {
			if err := srv.idle.Await(ctx); err != nil {
				return nil, err
			}
		}
		return authorize(ctx, req)
	}
	cfg.Handler = func(ctx context.Context, req *edge.Request) (*edge.Response, error) {
		if needsDisks(req) {
			if err := srv.idle.Await(ctx); err != nil {
				return nil, err
			}
		}
		return handler(ctx, req)
	}
	return cfg
}

// needsDisks reports whether a request wakes the disks in advance. The others are those with which monitors, other sites and
// consumers of queues poll. They still wake the disks if they send a command, or miss the caches.
func needsDisks(req *edge.Request) bool {
	switch req.Op {
	case route.ListBuckets, route.HeadBucket, route.GetBucketLocation, route.Extension:
		return false
	}
	return !req.Op.IsCall() && !req.Op.IsListen()
}
