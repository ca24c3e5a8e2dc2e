package s3api

import (
	"context"

	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/s3err"
)

// refuseListener answers the listen call of a server that has put no handler for it in front of the API.
func refuseListener(context.Context, *edge.Request) (*edge.Response, error) {
	return nil, s3err.NewMessage(s3err.NotImplemented, "This server has no live stream of events.")
}

// noteRead reports a read to Config.OnRead.
func (a *API) noteRead(req *edge.Request, info *objects.Info) {
	if a.cfg.OnRead != nil {
		a.cfg.OnRead(req, *info)
	}
}
