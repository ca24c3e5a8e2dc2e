package s3api

import (
	"context"
	"strings"

	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

// maxPageKeys is the number of bytes of keys after which scan ends a page early, so that a client
// with long keys does not get responses of several megabytes.
const maxPageKeys = 256 << 10

// scan returns one page of a listing. The Backend may end its pages early. scan hides that from the
// client unless the scan takes too long, or the keys are long.
func (a *API) scan(ctx context.Context, req *edge.Request, after string, withMeta bool) (objects.Page, error) {
	r := objects.List{Bucket: req.Bucket, Prefix: req.Query.Get("prefix"), Delimiter: req.Query.Get("delimiter"), After: after, WithMeta: withMeta}
	if req.MaxKeys == 0 { // never truncated, or a client would ask forever
		_, err := a.backend.Bucket(ctx, req.Bucket)
		return objects.Page{}, backendError(req, err)
	}
	var all objects.Page
	bytes := 0
	deadline := a.cfg.Clock().Add(a.cfg.MaxListTime)
	for round := 0; round < a.cfg.MaxListRounds; round++ {
		r.Max = req.MaxKeys - len(all.Objects) - len(all.Prefixes)
		page, err := a.backend.List(ctx, r)
		if err != nil {
			return all, backendError(req, err)
		}
		if round == 0 {
			all = page // usually the only one
		} else {
			all.Objects = append(all.Objects, page.Objects...)
			all.Prefixes = append(all.Prefixes, page.Prefixes...)
			all.Next = page.Next
		}
		for i := range page.Objects {
			bytes += pageBytes(&page.Objects[i])
		}
		for _, prefix := range page.Prefixes {
			bytes += len(prefix)
		}
		if page.Next == "" || len(all.Objects)+len(all.Prefixes) >= req.MaxKeys || bytes >= maxPageKeys || a.cfg.Clock().After(deadline) {
			break
		}
		r.After = page.Next
	}
	return all, nil
}

// pageBytes returns how much an entry counts towards maxPageKeys. Half of its metadata counts, which leaves room for a full page of
// ordinary objects.
func pageBytes(o *objects.Listed) int {
	if o.Meta == nil {
		return len(o.Key)
	}
	size := storedHeaderSize(*o.Meta)
	for _, t := range o.Meta.Tags {
		size += len(t.Key) + len(t.Value)
	}
	return len(o.Key) + size/2
}

// pageSize returns about how many bytes of XML a page takes.
func pageSize(req *edge.Request, page objects.Page) int {
	size := prefixesSize(req, page.Prefixes)
	for i := range page.Objects {
		size += entrySize + s3xml.KeySize(page.Objects[i].Key, req.EncodingURL)
	}
	return size
}

// prefixesSize returns about how many bytes of XML the common prefixes of a page take.
func prefixesSize(req *edge.Request, prefixes []string) (size int) {
	for _, p := range prefixes {
		size += len("<CommonPrefixes><Prefix></Prefix></CommonPrefixes>") + s3xml.KeySize(p, req.EncodingURL)
	}
	return size
}

// listedPage is a page of a listing with its entries for the document. The document takes about size bytes.
type listedPage struct {
	objects.Page
	entries []s3xml.Object
	size    int
}

// listPage returns the page that a request for current objects asks for.
func (a *API) listPage(ctx context.Context, req *edge.Request, after string, owners bool) (p listedPage, err error) {
	metadata, err := a.metadataListerOf(req)
	if err != nil {
		return p, err
	}
	if p.Page, err = a.scan(ctx, req, after, metadata != nil); err != nil {
		return p, err
	}
	p.entries, p.size = make([]s3xml.Object, len(p.Objects)), pageSize(req, p.Page)
	for i := range p.Objects {
		p.entries[i] = a.entry(req, &p.Objects[i], owners)
		if metadata == nil {
			continue
		}
		if p.entries[i].Metadata, err = metadata.describe(ctx, &p.Objects[i], ""); err != nil {
			return p, err
		}
		p.size += p.entries[i].Metadata.Size()
	}
	return p, nil
}

func (a *API) entry(req *edge.Request, info *objects.Listed, owner bool) s3xml.Object {
	o := s3xml.Object{Key: info.Key, LastModified: info.Modified, ETag: info.ETag, Size: info.Size,
		StorageClass: info.StorageClass, Checksum: info.Algorithm, ChecksumType: info.ChecksumType}
	if owner {
		e := a.ownerElement(req, info.Owner)
		o.Owner = &e
	}
	return o
}

func (a *API) listObjects(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	marker := req.Query.Get("marker")
	page, err := a.listPage(ctx, req, marker, true)
	if err != nil {
		return nil, err
	}
	doc := &s3xml.ListObjects{
		Name: req.Bucket, Prefix: req.Query.Get("prefix"), Marker: marker, Delimiter: req.Query.Get("delimiter"),
		MaxKeys: req.MaxKeys, EncodingURL: req.EncodingURL, IsTruncated: page.Next != "",
		Objects: page.entries, CommonPrefixes: page.Prefixes,
	}
	// Without a delimiter, clients continue after the last key. NextMarker is needed only if the
	// page ended somewhere else.
	last := ""
	if n := len(page.Objects); n > 0 {
		last = page.Objects[n-1].Key
	}
	if doc.Delimiter != "" || page.Next != last {
		doc.NextMarker = page.Next
	}
	return a.docs.listingXML(ctx, req, doc, page.size)
}

func (a *API) listObjectsV2(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	startAfter := req.Query.Get("start-after")
	after, err := a.tokens.open(req, tokenObjects, "continuation-token", req.Bucket)
	if err != nil {
		return nil, err
	}
	if after == "" {
		after = startAfter
	}
	owners, err := boolParam(req, "fetch-owner")
	if err != nil {
		return nil, err
	}
	page, err := a.listPage(ctx, req, after, owners)
	if err != nil {
		return nil, err
	}
	doc := &s3xml.ListObjectsV2{
		Name: req.Bucket, Prefix: req.Query.Get("prefix"), StartAfter: startAfter, Delimiter: req.Query.Get("delimiter"),
		ContinuationToken: req.Query.Get("continuation-token"), MaxKeys: req.MaxKeys, EncodingURL: req.EncodingURL,
		IsTruncated: page.Next != "", Objects: page.entries, CommonPrefixes: page.Prefixes,
	}
	if page.Next != "" {
		doc.NextContinuationToken = a.tokens.seal(tokenObjects, req.Bucket, page.Next)
	}
	return a.docs.listingXML(ctx, req, doc, page.size)
}

func boolParam(req *edge.Request, name string) (bool, error) {
	v, ok := req.Query.Lookup(name)
	switch {
	case !ok || v == "" || strings.ToLower(v) == "false":
		return false, nil
	case strings.ToLower(v) == "true":
		return true, nil
	}
	return false, s3err.InvalidArg(name, v, "The value of "+name+" must be true or false.")
}
