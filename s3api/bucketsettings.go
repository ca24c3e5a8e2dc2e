package s3api

import (
	"context"

	"catena/s3api/access"
	"catena/s3api/bucketsetting"
	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/route"
	"catena/s3api/s3err"
)

// tableHandler returns the handler that the table of settings implies for an operation, or nil. API.operations has the
// handlers of the settings that need their own.
func (a *API) tableHandler(op route.Operation) edge.Handler {
	switch s, method := bucketsetting.Of(op); {
	case op.Support() == route.NotSet:
		return a.getUnsupported
	case method == "DELETE" && s.Stored != "":
		return a.deleteSetting
	case method == "PUT" && s.IsDocument():
		return a.putDocument
	case method == "GET" && s.IsDocument():
		return a.getDocument
	}
	return nil
}

func settingOf(req *edge.Request) *bucketsetting.Setting {
	s, _ := bucketsetting.Of(req.Op)
	return s
}

// notSet answers the read of a setting that the bucket does not have.
func notSet(req *edge.Request) (*edge.Response, error) {
	s := settingOf(req)
	if s.NotSet == "" {
		return edge.XML(200, s.Default), nil
	}
	return nil, s3err.New(s.NotSet).With("BucketName", req.Bucket)
}

func (a *API) getUnsupported(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	if _, err := a.backend.Bucket(ctx, req.Bucket); err != nil {
		return nil, backendError(req, err)
	}
	return notSet(req)
}

func (a *API) getDocument(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	stored, err := a.backend.Setting(ctx, req.Bucket, settingOf(req).Stored)
	if err != nil {
		return nil, backendError(req, err)
	}
	if len(stored.Value) == 0 {
		return notSet(req)
	}
	return edge.XML(200, stored.Value), nil
}

func (a *API) putDocument(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	put, err := decodeBody(ctx, a.docs, req, settingOf(req).Encode)
	if err != nil {
		return nil, err
	}
	return a.writeSetting(ctx, req, put, 200)
}

func (a *API) deleteSetting(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	return a.writeSetting(ctx, req, objects.PutSetting{Name: settingOf(req).Stored}, 204)
}

// writeSetting drops the cached setting also after an error, because the outcome may be unknown.
func (a *API) writeSetting(ctx context.Context, req *edge.Request, put objects.PutSetting, status int) (*edge.Response, error) {
	if forget := a.caches[settingOf(req)]; forget != nil {
		defer forget(req.Bucket)
	}
	put.Bucket = req.Bucket
	if err := a.backend.PutSetting(ctx, put); err != nil {
		return nil, backendError(req, err)
	}
	return edge.NoContent(status), nil
}

// getAccess returns the handler that reads a part of a bucket's access settings. view returns nil if that is not set.
func (a *API) getAccess(view func(*access.Bucket) *edge.Response) edge.Handler {
	return func(ctx context.Context, req *edge.Request) (*edge.Response, error) {
		b, err := a.authorizer.LoadBucket(ctx, req.Bucket)
		if err != nil {
			return nil, backendError(req, err)
		}
		if res := view(b); res != nil {
			return res, nil
		}
		return notSet(req)
	}
}

// deleteAccess returns the handler that removes a part of a bucket's access settings.
func (a *API) deleteAccess(remove func(*access.Settings)) edge.Handler {
	return func(ctx context.Context, req *edge.Request) (*edge.Response, error) {
		return a.editAccess(ctx, req, 204, func(s *access.Settings) error {
			remove(s)
			return nil
		})
	}
}

// editAccess changes the access settings of the request's bucket, and returns a response without a body.
func (a *API) editAccess(ctx context.Context, req *edge.Request, status int, edit func(*access.Settings) error) (*edge.Response, error) {
	if err := a.authorizer.Edit(ctx, req.Bucket, edit); err != nil {
		return nil, backendError(req, err)
	}
	return edge.NoContent(status), nil
}
