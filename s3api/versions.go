package s3api

import (
	"context"
	"net/http"
	"slices"

	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

const (
	versionHeader       = "x-amz-version-id"
	sourceVersionHeader = "x-amz-copy-source-version-id"
	markerHeader        = "x-amz-delete-marker"
)

// versioningNames maps each versioning state to its Status. It is read-only.
var versioningNames = [...]string{objects.VersioningEnabled: "Enabled", objects.VersioningSuspended: "Suspended"}

func (a *API) getVersioning(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	b, err := a.backend.Bucket(ctx, req.Bucket)
	if err != nil {
		return nil, backendError(req, err)
	}
	return a.docs.encode(&s3xml.VersioningConfiguration{Status: versioningNames[b.Versioning]}), nil
}

func (a *API) putVersioning(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	doc, err := decodeBody(ctx, a.docs, req, s3xml.DecodeVersioningConfiguration)
	switch {
	case err != nil:
		return nil, err
	case doc.MFADelete:
		return nil, s3err.NewMessage(s3err.NotImplemented,
			"MFA delete is not implemented, and nothing was changed. Use object lock to protect versions from deletion.")
	case doc.Status == "":
		return nil, s3err.NewMessage(s3err.IllegalVersioningConfigurationException, "The Status must be Enabled or Suspended.")
	}
	state := objects.Versioning(slices.Index(versioningNames[:], doc.Status))
	if err := a.backend.SetVersioning(ctx, req.Bucket, state); err != nil {
		return nil, backendError(req, err)
	}
	return &edge.Response{}, nil
}

// setIfNotEmpty sets a header unless its value is empty.
func setIfNotEmpty(r *edge.Response, name, value string) *edge.Response {
	if value != "" {
		r.Set(name, value)
	}
	return r
}

// setReadVersion sets the version header of a read if the request has a version id or the bucket has ever had versioning.
func setReadVersion(r *edge.Response, req *edge.Request, info *objects.Info) *edge.Response {
	if info.Versioned {
		return r.Set(versionHeader, info.VersionID)
	}
	return setIfNotEmpty(r, versionHeader, req.Version.String())
}

// setWrittenVersion sets the version header of a write, except for the null version.
func setWrittenVersion(r *edge.Response, info *objects.Info) *edge.Response {
	if info.VersionID == objects.NullVersion {
		return r
	}
	return setIfNotEmpty(r, versionHeader, info.VersionID)
}

// update changes the tags or the lock of the request's version, and returns a response without a body.
func (a *API) update(ctx context.Context, req *edge.Request, u objects.Update, status int) (*edge.Response, error) {
	u.Bucket, u.Key, u.Version = req.Bucket, req.Key, req.Version.String()
	version, err := a.backend.Update(ctx, u)
	if err != nil {
		return nil, backendError(req, err)
	}
	return setIfNotEmpty(edge.NoContent(status), versionHeader, version), nil
}

func isCopy(req *edge.Request) bool {
	return req.Op == route.CopyObject || req.Op == route.UploadPartCopy
}

func isObjectTagging(req *edge.Request) bool {
	return req.Op == route.GetObjectTagging || req.Op == route.PutObjectTagging || req.Op == route.DeleteObjectTagging
}

// noSuchKey returns the error for a key without a current version. marker is its newest version, or nil.
func noSuchKey(req *edge.Request, key string, marker *objects.Marker) *s3err.Error {
	if marker != nil && isObjectTagging(req) {
		return deleteMarkerError(req, marker)
	}
	err := s3err.New(s3err.NoSuchKey).With("Key", key)
	if marker != nil && !isCopy(req) {
		return err.WithHeader(markerHeader, "true").WithHeader(versionHeader, marker.VersionID)
	}
	// Amazon omits the header, but Ceph sends it and ceph/s3-tests requires it. Some programs take its mere presence for a marker
	// when they ask for a version, so no other response has it.
	if req.Op == route.HeadObject && req.Version.Kind == route.NoVersion {
		return err.WithHeader(markerHeader, "false")
	}
	return err
}

// noSuchVersion returns the error for a version that does not exist.
func noSuchVersion(req *edge.Request, key string) *s3err.Error {
	version := req.Version.String()
	if isCopy(req) {
		_, _, version = permitOf(req).Source()
	}
	return s3err.New(s3err.NoSuchVersion).With("Key", key).With("VersionId", version)
}

// deleteMarkerError returns the error for a request that names a delete marker by its id, or uses its tags.
func deleteMarkerError(req *edge.Request, marker *objects.Marker) *s3err.Error {
	if isCopy(req) {
		return s3err.NewMessage(s3err.InvalidRequest, "The source of a copy request may not specifically refer to a delete marker by version id.")
	}
	return s3err.New(s3err.MethodNotAllowed).With("Method", req.Method).With("ResourceType", "DeleteMarker").
		WithHeader("Allow", "DELETE").WithHeader(markerHeader, "true").WithHeader(versionHeader, marker.VersionID).
		WithHeader("Last-Modified", marker.Modified.UTC().Format(http.TimeFormat))
}
