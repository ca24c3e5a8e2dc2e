package s3api

import (
	"context"
	"strings"

	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

// Notifications keeps the rules that send the events of buckets to targets. Its errors are *s3err.Error or those of a Backend.
// It is not for other modules, and may change in any release.
type Notifications interface {
	// Rules returns the rules of a bucket.
	Rules(ctx context.Context, bucket string) (s3xml.Notification, error)
	// PutRules validates and replaces them atomically. Unless skipTest is set, it first sends a test message to new targets.
	PutRules(ctx context.Context, bucket objects.Bucket, n s3xml.Notification, skipTest bool) error
}

// noTargets is the default of Config.Notifications.
type noTargets struct{}

func (noTargets) Rules(context.Context, string) (s3xml.Notification, error) {
	return s3xml.Notification{}, nil
}

func (noTargets) PutRules(_ context.Context, _ objects.Bucket, n s3xml.Notification, _ bool) error {
	if len(n.Rules) > 0 {
		return s3err.NewMessage(s3err.InvalidArgument, "This store has no targets for events.")
	}
	return nil
}

func (a *API) getNotification(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	n, err := a.cfg.Notifications.Rules(ctx, req.Bucket)
	if err != nil {
		return nil, backendError(req, err)
	}
	// This read checks the caller's right against the current bucket. It comes last, so no newer bucket can have supplied the rules.
	if _, err := a.backend.Bucket(ctx, req.Bucket); err != nil {
		return nil, backendError(req, err)
	}
	return edge.XML(200, n.AppendXML(nil)), nil
}

func (a *API) putNotification(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	n, err := decodeBody(ctx, a.docs, req, s3xml.DecodeNotification)
	if err != nil {
		return nil, err
	}
	bucket, err := a.backend.Bucket(ctx, req.Bucket)
	if err != nil {
		return nil, backendError(req, err)
	}
	skipTest := strings.EqualFold(req.Header.Get("x-amz-skip-destination-validation"), "true")
	if err := a.cfg.Notifications.PutRules(ctx, bucket, n, skipTest); err != nil {
		return nil, backendError(req, err)
	}
	return edge.NoContent(200), nil
}
