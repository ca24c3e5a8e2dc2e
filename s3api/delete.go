package s3api

import (
	"context"

	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

func (a *API) deleteObject(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	cond, err := deleteCondition(req)
	if err != nil {
		return nil, err
	}
	bypass, err := boolHeader(req, bypassHeader)
	if err != nil {
		return nil, err
	}
	isPurge, err := boolHeader(req, forceDeleteHeader)
	if err != nil {
		return nil, err
	}
	if isPurge {
		return a.purgeObject(ctx, req, cond)
	}
	d, err := a.backend.Delete(ctx, objects.Delete{
		Bucket: req.Bucket, Key: req.Key, Version: req.Version.String(), If: cond,
		Bypass: bypass && permitOf(req).AuthorizeBypass(ctx), Owner: permitOf(req).NewOwner()})
	if err != nil {
		return nil, backendError(req, err)
	}
	r := setIfNotEmpty(edge.NoContent(204), versionHeader, d.VersionID)
	if d.Marker {
		r.Set(markerHeader, "true")
	}
	return r, nil
}

func (a *API) deleteObjects(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	bypass, err := boolHeader(req, bypassHeader)
	if err != nil {
		return nil, err
	}
	doc, err := decodeDigested(ctx, a.docs, req, s3xml.DecodeDelete)
	if err != nil {
		return nil, err
	}
	if err := checkNames(doc); err != nil {
		return nil, err
	}
	result, err := a.deleteAll(ctx, req, doc, bypass)
	if err != nil {
		return nil, backendError(req, err)
	}
	return a.docs.largeXML(ctx, req, result)
}

// deleteAll deletes what can be deleted, and returns the results in the order of the request. A
// temporary error fails the whole request. The client then retries, which can only add more delete markers.
func (a *API) deleteAll(ctx context.Context, req *edge.Request, doc *s3xml.Delete, bypass bool) (*s3xml.DeleteResult, error) {
	job, err := a.deletes.Begin(ctx, req)
	if err != nil {
		return nil, err
	}
	defer job.End()
	ctx = objects.WithYield(ctx, job.Yield)
	permit, results := permitOf(req), make([]objects.Deleted, len(doc.Objects))
	if err := permit.Reload(ctx); err != nil {
		return nil, err
	}
	var keys []objects.Delete
	var at []int
	for i, o := range doc.Objects {
		d := objects.Delete{Bucket: req.Bucket, Key: o.Key, Version: o.VersionID, If: keyCondition(o), Bypass: bypass, Owner: permit.NewOwner()}
		if results[i].Err = refuseKey(o); results[i].Err != nil {
			continue
		}
		if err := job.Yield(ctx); err != nil { // with a costly policy, each key waits for a turn
			return nil, err
		}
		if results[i].Err = permit.AuthorizeDelete(ctx, &d); results[i].Err == nil {
			keys, at, doc.Objects[i].Key = append(keys, d), append(at, i), d.Key
		} else if !s3err.Is(results[i].Err, s3err.AccessDenied) && !s3err.Is(results[i].Err, s3err.InvalidArgument) {
			return nil, results[i].Err
		}
	}
	deleted, err := a.deleteAllowed(ctx, req, keys)
	for j, d := range deleted {
		results[at[j]] = d
	}
	return resultOf(req, doc, results), err
}

// deleteAllowed deletes the keys that have passed all checks. If there are none, the result does not depend on the bucket.
func (a *API) deleteAllowed(ctx context.Context, req *edge.Request, keys []objects.Delete) ([]objects.Deleted, error) {
	switch {
	case len(keys) > 0:
		return a.backend.DeleteMany(ctx, req.Bucket, keys)
	case req.Principal.Anonymous:
		return nil, s3err.New(s3err.AccessDenied)
	}
	return nil, nil
}

func keyCondition(o s3xml.DeleteObject) objects.Condition {
	return objects.Condition{IfMatch: etagOf(o.ETag), IfSize: o.Size, IfModified: o.LastModified}
}

// maxNames is more than the names of a request have in total if all of them can exist.
const maxNames = s3xml.MaxDeleteKeys * 2 * route.MaxKeyLength

// checkNames limits the names in a request. The response repeats them, and must not take more memory than
// a client may use.
func checkNames(doc *s3xml.Delete) error {
	total := 0
	for _, o := range doc.Objects {
		total += len(o.Key) + len(o.VersionID)
	}
	if total > maxNames {
		return s3err.NewMessage(s3err.MalformedXML, "The Key and VersionId elements have more than "+itoa(maxNames)+" bytes in total.")
	}
	return nil
}

// refuseKey returns an error if the entry for a key is invalid.
func refuseKey(o s3xml.DeleteObject) error {
	if o.VersionID != "" {
		if _, err := route.ParseVersion(o.VersionID); err != nil {
			return err
		}
	}
	if len(o.Key) > route.MaxKeyLength {
		return s3err.New(s3err.KeyTooLongError)
	}
	return nil
}

func resultOf(req *edge.Request, doc *s3xml.Delete, results []objects.Deleted) *s3xml.DeleteResult {
	result := &s3xml.DeleteResult{}
	for i, o := range doc.Objects {
		if err := backendError(req, results[i].Err); err != nil {
			e := s3err.From(err)
			result.Errors = append(result.Errors, s3xml.DeleteError{
				Key: o.Key, VersionID: o.VersionID, Code: string(e.Code), Message: e.Message})
		} else if !doc.Quiet {
			d := s3xml.Deleted{Key: o.Key, VersionID: o.VersionID, DeleteMarker: results[i].Marker}
			if o.VersionID != "" && isMC(req) { // mc would report that it has created the marker that was removed
				d.DeleteMarker = false
			}
			if d.DeleteMarker {
				d.DeleteMarkerVersionID = results[i].VersionID
			}
			result.Deleted = append(result.Deleted, d)
		}
	}
	return result
}
