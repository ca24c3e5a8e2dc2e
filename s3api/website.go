package s3api

import (
	"bytes"
	"context"
	"net/http"

	"catena/s3api/bucketsetting"
	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
	"catena/s3api/settings"
	"catena/s3api/stage"
	"catena/s3api/website"
)

// websiteCache has nil for a bucket that is no website.
type websiteCache = settings.Cache[*website.Config]

func newWebsiteCache(cfg Config, turn stage.Turn) *websiteCache {
	return settings.NewCache(settings.Config[*website.Config]{
		Backend: cfg.Backend, Name: bucketsetting.Website.Stored, Parse: parseWebsite, Grace: cfg.Grace, Now: cfg.Clock, Turn: turn,
	})
}

func parseWebsite(s objects.Setting) (*website.Config, error) {
	if len(s.Value) == 0 {
		return nil, nil
	}
	doc, err := s3xml.DecodeWebsite(bytes.NewReader(s.Value))
	return &doc.Config, err
}

// ServeWebsite is the Handler of edge.Websites.
func (a *API) ServeWebsite(ctx context.Context, v *edge.Visit) (*edge.Response, error) {
	site, err := a.websites.Get(ctx, v.Bucket)
	if err != nil && objects.KindOf(err) != objects.KindNoSuchBucket {
		return nil, s3err.New(s3err.ServiceUnavailable).WithCause(err)
	}
	if err != nil || site == nil { // visitors must not learn which buckets exist
		return nil, s3err.NewMessage(s3err.NoSuchWebsiteConfiguration, "The bucket "+v.Bucket+" does not exist, or is not a website.")
	}
	if status, location := site.Route(v.Page, 0); status != 0 {
		return redirect(status, location), nil
	}
	resp, err := readPage(v, site.Index)
	if err == nil {
		return resp, nil
	}
	failure := s3err.From(err)
	switch status, location := site.Route(v.Page, failure.Status); {
	case status == http.StatusOK:
		return v.ReadInstead(location, failure)
	case status != 0:
		return redirect(status, location), nil
	case site.ErrorKey != "" && isMissingOrPrivate(err):
		return v.Substitute(site.ErrorKey, failure)
	}
	return nil, err
}

// readPage returns the object for an address. It redirects a folder that lacks its slash, so that relative links work.
func readPage(v *edge.Visit, index string) (*edge.Response, error) {
	if v.IsFolder() {
		return v.Read(v.Key + index)
	}
	resp, err := v.Read(v.Key)
	if err == nil || !isMissingOrPrivate(err) {
		return resp, err
	}
	indexErr := v.Check(v.Key + "/" + index)
	switch {
	case indexErr == nil:
		return redirect(http.StatusFound, v.AsFolder()), nil
	case s3err.From(indexErr).Status >= http.StatusInternalServerError: // an outage must not look like a missing page
		return nil, indexErr
	}
	return nil, err
}

func isMissingOrPrivate(err error) bool {
	status := s3err.From(err).Status
	return status == http.StatusNotFound || status == http.StatusForbidden
}

func redirect(status int, location string) *edge.Response {
	return edge.NoContent(status).Set("Location", location)
}
