package s3api

import (
	"context"

	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/s3err"
)

// listen passes a listen call to Config.Listen.
func (a *API) listen(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	if req.Bucket != "" {
		// This read checks the caller's right against the current bucket, which may be newer than the cached one.
		if _, err := a.backend.Bucket(ctx, req.Bucket); err != nil {
			return nil, backendError(req, err)
		}
	}
	if a.cfg.Listen == nil {
		return nil, s3err.NewMessage(s3err.NotImplemented, "This server has no live stream of events.")
	}
	return a.cfg.Listen(objects.WithGuard(ctx, nil), req)
}

// noteRead reports a read to Config.OnRead.
func (a *API) noteRead(req *edge.Request, info *objects.Info) {
	if a.cfg.OnRead != nil {
		a.cfg.OnRead(req, *info)
	}
}
