package s3api

import (
	"bytes"
	"context"
	"net/url"
	"strings"

	"catena/s3api/cors"
	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
	"catena/s3api/settings"
	"catena/s3api/stage"
)

// corsCache implements edge.CORSSource.
type corsCache struct{ *settings.Cache[cors.Rules] }

func newCORSCache(cfg Config, turn stage.Turn) corsCache {
	return corsCache{settings.NewCache(settings.Config[cors.Rules]{
		Backend: cfg.Backend, Name: cors.SettingName, Parse: parseCORS, Grace: cfg.Grace, Now: cfg.Clock, Turn: turn,
	})}
}

func parseCORS(s objects.Setting) (cors.Rules, error) {
	if len(s.Value) == 0 {
		return nil, nil
	}
	return s3xml.DecodeCORS(bytes.NewReader(s.Value))
}

// Get implements edge.CORSSource.
func (c corsCache) Get(ctx context.Context, bucket string) (cors.Rules, error) {
	rules, err := c.Cache.Get(ctx, bucket)
	if err != nil && objects.KindOf(err) == objects.KindNoSuchBucket {
		return nil, nil
	}
	return rules, err
}

func (a *API) putCORS(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	rules, err := decodeBody(ctx, a, req, s3xml.DecodeCORS)
	if err != nil {
		return nil, err
	}
	value := s3xml.CORS(rules).AppendXML(nil)
	if len(value) > s3xml.MaxCORS { // escaping has made it too long for parseCORS
		return nil, s3err.NewMessage(s3err.MaxMessageLengthExceeded, "A CORS configuration can have at most 64 KiB, with all special characters escaped.")
	}
	return a.setCORS(ctx, req, value, 200)
}

func (a *API) deleteCORS(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	return a.setCORS(ctx, req, nil, 204)
}

func (a *API) setCORS(ctx context.Context, req *edge.Request, value []byte, status int) (*edge.Response, error) {
	defer a.cors.Forget(req.Bucket)
	if err := a.backend.PutSetting(ctx, objects.PutSetting{Bucket: req.Bucket, Name: cors.SettingName, Value: value}); err != nil {
		return nil, backendError(req, err)
	}
	return edge.NoContent(status), nil
}

func (a *API) getCORS(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	s, err := a.backend.Setting(ctx, req.Bucket, cors.SettingName)
	if err != nil {
		return nil, backendError(req, err)
	}
	if len(s.Value) == 0 {
		return nil, s3err.New(s3err.NoSuchCORSConfiguration).With("BucketName", req.Bucket)
	}
	return edge.XML(200, s.Value), nil
}

// postObject stores the file of a form. Package edge has made the request look like a PutObject, so only the response differs.
func (a *API) postObject(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	r, err := a.putObject(ctx, req)
	if err != nil {
		return nil, err
	}
	r.Status = req.Success.Status
	if to := req.Success.Redirect; to != nil {
		return r.Set("Location", redirectURL(*to, req, r.Get("ETag"))), nil
	}
	if r.Status == 201 {
		doc := s3xml.PostResponse{Location: location(req), Bucket: req.Bucket, Key: req.Key, ETag: strings.Trim(r.Get("ETag"), `"`)}
		r.Body = doc.AppendXML(nil)
		r.Set("Content-Type", "application/xml")
	}
	return r.Set("Location", location(req)), nil
}

// redirectURL returns a URL with the parameters that describe the new object.
func redirectURL(to url.URL, req *edge.Request, etag string) string {
	if to.RawQuery != "" {
		to.RawQuery += "&"
	}
	key := strings.ReplaceAll(url.QueryEscape(req.Key), "+", "%20")
	to.RawQuery += "bucket=" + req.Bucket + "&key=" + key + "&etag=" + url.QueryEscape(etag)
	return to.String()
}
