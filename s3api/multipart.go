package s3api

import (
	"cmp"
	"context"
	"strings"

	"catena/s3api/checksum"
	"catena/s3api/edge"
	"catena/s3api/internal/sse"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

func (a *API) createUpload(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	meta, err := a.metaOf(req)
	if err != nil {
		return nil, err
	}
	algorithm, typ, err := uploadChecksum(req)
	if err != nil {
		return nil, err
	}
	if err := a.checkUploadCondition(ctx, req); err != nil {
		return nil, err
	}
	up, err := a.backend.CreateUpload(ctx, objects.CreateUpload{
		Bucket: req.Bucket, Key: req.Key, Meta: meta,
		Algorithm: algorithm, ChecksumType: typ})
	if err != nil {
		return nil, backendError(req, err)
	}
	doc := &s3xml.InitiateMultipartUpload{Bucket: req.Bucket, Key: req.Key, UploadID: up.ID}
	r := edge.XML(200, doc.AppendXML(nil))
	if algorithm != checksum.None {
		r.Set("x-amz-checksum-algorithm", algorithm.String())
		r.Set("x-amz-checksum-type", typ.String())
	}
	return a.setEncryption(r, req, up.Meta.Encryption), nil
}

func (a *API) abortUpload(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	if err := a.backend.Abort(ctx, req.Bucket, req.Key, req.UploadID); err != nil {
		return nil, backendError(req, err)
	}
	return edge.NoContent(204), nil
}

func (a *API) uploadPart(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	up, err := a.uploadForPart(ctx, req)
	if err != nil {
		return nil, err
	}
	if err := checkLockedBody(req, up.Meta.Lock); err != nil {
		return nil, err
	}
	want, err := partAlgorithm(up, req.Body.Announced())
	if err != nil {
		return nil, err
	}
	body := newUpload(req.Body, want)
	part, err := a.backend.PutPart(ctx, objects.PutPart{
		Bucket: req.Bucket, Key: req.Key, UploadID: req.UploadID, Number: req.PartNumber}, body)
	if err != nil {
		return nil, backendError(req, err)
	}
	r := (&edge.Response{}).Set("ETag", quoteETag(part.ETag))
	sum := part.Checksum
	if body.sent.FromClient {
		sum = body.sent.Checksum
	}
	setChecksum(r, sum, "")
	return a.setEncryption(r, req, up.Meta.Encryption), nil
}

// partAlgorithm returns the checksum algorithm to store for a part. sent is the one that the
// client is going to send. Parts of a COMPOSITE upload must have their own checksum.
func partAlgorithm(up objects.Upload, sent checksum.Algorithm) (checksum.Algorithm, error) {
	want := up.Algorithm
	switch {
	case want == checksum.None: // the part's own checksum is verified, and the default one stored
		return defaultAlgorithm, nil
	case sent == want, sent == checksum.None && up.ChecksumType == checksum.FullObject:
		return want, nil
	}
	return want, typeMismatch(want, sent)
}

func (a *API) uploadPartCopy(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	off, n, err := copyRange(req)
	if err != nil {
		return nil, err
	}
	cond, err := sourceCondition(req)
	if err != nil {
		return nil, err
	}
	sourceKey, err := sse.SourceKey(req.Header)
	if err != nil {
		return nil, err
	}
	up, err := a.uploadForPart(ctx, req)
	if err != nil {
		return nil, err
	}
	bucket, key, version := permitOf(req).Source()
	part, err := a.backend.CopyPart(ctx, objects.CopyPart{
		PutPart:      objects.PutPart{Bucket: req.Bucket, Key: req.Key, UploadID: req.UploadID, Number: req.PartNumber},
		SourceBucket: bucket, SourceKey: key, SourceVersion: version, Source: cond, SourceCustomerKey: sourceKey,
		Offset: off, Length: n, MaxSize: maxCopySource, Turn: a.copyTurn(req)})
	if err != nil {
		return nil, backendError(req, err)
	}
	doc := &s3xml.CopyPart{ETag: part.ETag, LastModified: part.Modified, Checksum: part.Checksum}
	r := a.setEncryption(edge.XML(200, doc.AppendXML(nil)), req, up.Meta.Encryption)
	return setIfNotEmpty(r, sourceVersionHeader, part.SourceVersion), nil
}

func (a *API) listParts(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	after, err := intParam(req.Query.Get("part-number-marker"), "part-number-marker")
	if err != nil {
		return nil, err
	}
	page := objects.PartPage{}
	if req.MaxKeys == 0 {
		page.Upload, err = a.backend.Upload(ctx, req.Bucket, req.Key, req.UploadID)
	} else {
		page, err = a.backend.ListParts(ctx, objects.ListParts{
			Bucket: req.Bucket, Key: req.Key, UploadID: req.UploadID, After: after, Max: req.MaxKeys})
	}
	if err != nil {
		return nil, uploadKeyError(req, err)
	}
	up := page.Upload
	owner := a.ownerElement(req, up.Meta.Owner)
	doc := &s3xml.ListParts{
		Bucket: req.Bucket, Key: req.Key, UploadID: req.UploadID, Initiator: owner, Owner: owner,
		StorageClass: up.Meta.StorageClass, PartNumberMarker: after, NextPartNumberMarker: page.Next,
		MaxParts: req.MaxKeys, EncodingURL: req.EncodingURL, IsTruncated: page.Next != 0,
		ChecksumAlgorithm: up.Algorithm, ChecksumType: up.ChecksumType,
	}
	for _, p := range page.Parts {
		doc.Parts = append(doc.Parts, s3xml.Part{PartNumber: p.Number, LastModified: p.Modified, ETag: p.ETag,
			Size: p.Size, Checksum: p.Checksum})
	}
	if n := len(doc.Parts); n > 0 && page.Next == 0 {
		doc.NextPartNumberMarker = doc.Parts[n-1].PartNumber
	}
	return a.docs.listingXML(ctx, req, doc, len(doc.Parts)*entrySize)
}

// intParam parses an optional number.
func intParam(v, name string) (int, error) {
	if v == "" {
		return 0, nil
	}
	n, ok := digits(v)
	if !ok || n > 1<<31-1 {
		return 0, s3err.InvalidArg(name, v, "Argument "+name+" must be an integer between 0 and 2147483647")
	}
	return int(n), nil
}

func (a *API) listUploads(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	r := objects.ListUploads{Bucket: req.Bucket, Prefix: req.Query.Get("prefix"), Delimiter: req.Query.Get("delimiter"),
		AfterKey: req.Query.Get("key-marker"), Max: req.MaxKeys}
	// upload-id-marker is ignored without key-marker. After a common prefix it would repeat that prefix, and some clients keep
	// the id of an earlier page.
	if r.AfterKey != "" && !isCommonPrefix(r.AfterKey, r.Prefix, r.Delimiter) {
		r.AfterUpload = req.Query.Get("upload-id-marker")
	}
	var page objects.UploadPage
	var err error
	if req.MaxKeys == 0 {
		_, err = a.backend.Bucket(ctx, req.Bucket)
	} else {
		page, err = a.backend.ListUploads(ctx, r)
	}
	if err != nil {
		return nil, backendError(req, err)
	}
	doc := &s3xml.ListMultipartUploads{
		Bucket: req.Bucket, Prefix: r.Prefix, Delimiter: r.Delimiter, KeyMarker: r.AfterKey,
		UploadIDMarker: req.Query.Get("upload-id-marker"), NextKeyMarker: page.NextKey,
		MaxUploads: req.MaxKeys, EncodingURL: req.EncodingURL, IsTruncated: page.Truncated, CommonPrefixes: page.Prefixes,
	}
	if page.Truncated {
		doc.NextUploadIDMarker = cmp.Or(page.NextUpload, noUploadMarker)
	}
	for _, u := range page.Uploads {
		owner := a.ownerElement(req, u.Meta.Owner)
		doc.Uploads = append(doc.Uploads, s3xml.Upload{Key: u.Key, UploadID: u.ID, Initiator: owner, Owner: owner,
			StorageClass: u.Meta.StorageClass, Initiated: u.Initiated,
			ChecksumAlgorithm: u.Algorithm, ChecksumType: u.ChecksumType})
	}
	return a.docs.listingXML(ctx, req, doc, uploadsSize(req, page))
}

// noUploadMarker is the NextUploadIdMarker of a page that ends with a common prefix. Clients fail or stop early without one.
// No upload has this id.
const noUploadMarker = "00000000000000000000000000000000"

// isCommonPrefix reports whether a listing with a prefix and a delimiter would return s as a common prefix.
func isCommonPrefix(s, prefix, delimiter string) bool {
	rest, hasPrefix := strings.CutPrefix(s, prefix)
	_, after, hasDelimiter := strings.Cut(rest, delimiter)
	return hasPrefix && delimiter != "" && hasDelimiter && after == ""
}

// uploadsSize returns about how many bytes of XML a page of uploads takes. Each entry names its owner twice.
func uploadsSize(req *edge.Request, page objects.UploadPage) int {
	size := prefixesSize(req, page.Prefixes)
	for i := range page.Uploads {
		size += 2*entrySize + s3xml.KeySize(page.Uploads[i].Key, req.EncodingURL)
	}
	return size
}
