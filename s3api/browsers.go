package s3api

import (
	"bytes"
	"context"
	"net/url"
	"strings"

	"catena/s3api/cors"
	"catena/s3api/edge"
	"catena/s3api/objects"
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
