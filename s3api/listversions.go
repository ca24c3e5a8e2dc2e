package s3api

import (
	"context"

	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

// versionOverhead is the approximate number of bytes that the version fields add to a listing entry.
const versionOverhead = 80

func (a *API) listVersions(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	r := objects.ListVersions{Bucket: req.Bucket, Prefix: req.Query.Get("prefix"), Delimiter: req.Query.Get("delimiter"),
		AfterKey: req.Query.Get("key-marker"), AfterVersion: req.Query.Get("version-id-marker")}
	if r.AfterVersion != "" {
		if r.AfterKey == "" {
			return nil, s3err.InvalidArg("version-id-marker", r.AfterVersion, "A version-id marker cannot be specified without a key marker.")
		}
		if _, err := route.ParseVersion(r.AfterVersion); err != nil {
			return nil, err
		}
	}
	metadata, err := a.metadataListerOf(req)
	if err != nil {
		return nil, err
	}
	r.WithMeta = metadata != nil
	page, err := a.scanVersions(ctx, r, req.MaxKeys)
	if err != nil {
		return nil, backendError(req, err)
	}
	doc := &s3xml.ListVersions{
		Name: req.Bucket, Prefix: r.Prefix, Delimiter: r.Delimiter, KeyMarker: r.AfterKey, VersionIDMarker: r.AfterVersion,
		MaxKeys: req.MaxKeys, EncodingURL: req.EncodingURL, IsTruncated: page.NextKey != "",
		NextKeyMarker: page.NextKey, NextVersionIDMarker: page.NextVersion, CommonPrefixes: page.Prefixes,
		Versions: make([]s3xml.ObjectVersion, len(page.Versions)),
	}
	size := prefixesSize(req, page.Prefixes)
	for i := range page.Versions {
		v := &page.Versions[i]
		doc.Versions[i] = s3xml.ObjectVersion{Object: a.entry(req, &v.Listed, true), VersionID: v.VersionID, IsLatest: v.IsLatest, DeleteMarker: v.IsMarker}
		size += entrySize + versionOverhead + s3xml.KeySize(v.Key, req.EncodingURL)
		if metadata == nil || v.IsMarker {
			continue
		}
		if doc.Versions[i].Metadata, err = metadata.describe(ctx, &v.Listed, v.VersionID); err != nil {
			return nil, err
		}
		size += doc.Versions[i].Metadata.Size()
	}
	return a.docs.listingXML(ctx, req, doc, size)
}

// scanVersions is like scan for a page of at most limit versions and common prefixes.
func (a *API) scanVersions(ctx context.Context, r objects.ListVersions, limit int) (all objects.VersionPage, err error) {
	if limit == 0 {
		_, err := a.backend.Bucket(ctx, r.Bucket)
		return all, err
	}
	r.Max = limit
	bytes := 0
	deadline := a.cfg.Clock().Add(a.cfg.MaxListTime)
	for range a.cfg.MaxListRounds {
		page, err := a.backend.ListVersions(ctx, r)
		if err != nil {
			return all, err
		}
		all.Versions, all.Prefixes = append(all.Versions, page.Versions...), append(all.Prefixes, page.Prefixes...)
		all.NextKey, all.NextVersion = page.NextKey, page.NextVersion
		for i := range page.Versions {
			bytes += pageBytes(&page.Versions[i].Listed)
		}
		for _, prefix := range page.Prefixes {
			bytes += len(prefix)
		}
		r.AfterKey, r.AfterVersion, r.Max = page.NextKey, page.NextVersion, limit-len(all.Versions)-len(all.Prefixes)
		if page.NextKey == "" || r.Max <= 0 || bytes >= maxPageKeys || a.cfg.Clock().After(deadline) {
			break
		}
	}
	return all, nil
}
