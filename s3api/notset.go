package s3api

import (
	"context"

	"catena/s3api/edge"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

// notSet returns the operations that read a configuration which cannot be set. If the bucket
// exists, they report that it is not set.
func (a *API) notSet() map[route.Operation]edge.Handler {
	empty := func(root string) edge.Handler {
		return a.ifBucketExists(func(*edge.Request) (*edge.Response, error) {
			return edge.XML(200, s3xml.AppendEmpty(nil, root)), nil
		})
	}
	absent := func(code s3err.Code) edge.Handler {
		return a.ifBucketExists(func(req *edge.Request) (*edge.Response, error) {
			return nil, s3err.New(code).With("BucketName", req.Bucket)
		})
	}
	return map[route.Operation]edge.Handler{
		route.GetBucketRequestPayment: a.ifBucketExists(func(*edge.Request) (*edge.Response, error) {
			return edge.XML(200, s3xml.AppendRequestPayment(nil)), nil
		}),
		route.GetBucketLogging:                   empty("BucketLoggingStatus"),
		route.GetBucketNotificationConfiguration: empty("NotificationConfiguration"),
		route.GetBucketAccelerateConfiguration:   empty("AccelerateConfiguration"),
		route.GetBucketReplication:               absent(s3err.ReplicationConfigurationNotFoundError),
		route.GetBucketWebsite:                   absent(s3err.NoSuchWebsiteConfiguration),
	}
}

// ifBucketExists returns a handler that calls h if the bucket exists.
func (a *API) ifBucketExists(h func(*edge.Request) (*edge.Response, error)) edge.Handler {
	return func(ctx context.Context, req *edge.Request) (*edge.Response, error) {
		if _, err := a.backend.Bucket(ctx, req.Bucket); err != nil {
			return nil, backendError(req, err)
		}
		return h(req)
	}
}
