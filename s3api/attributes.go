package s3api

import (
	"context"
	"iter"
	"strings"

	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

// attributes are the attributes that GetObjectAttributes can return.
type attributes struct{ etag, checksum, parts, class, size bool }

func attributesOf(req *edge.Request) (attributes, error) {
	const name = "x-amz-object-attributes"
	var at attributes
	list := req.Header.Joined(name)
	if strings.TrimSpace(list) == "" {
		return at, s3err.InvalidArg(name, list, "The x-amz-object-attributes header specifying the attributes to be retrieved is either missing or empty")
	}
	for _, one := range strings.Split(list, ",") {
		switch strings.TrimSpace(one) {
		case "ETag":
			at.etag = true
		case "Checksum":
			at.checksum = true
		case "ObjectParts":
			at.parts = true
		case "StorageClass":
			at.class = true
		case "ObjectSize":
			at.size = true
		case "": // RFC 9110 5.6.1.2
		default:
			return at, s3err.InvalidArg(name, list, "Invalid attribute name specified. Use ETag, Checksum, ObjectParts, StorageClass or ObjectSize.")
		}
	}
	return at, nil
}

func (a *API) getAttributes(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	at, err := attributesOf(req)
	if err != nil {
		return nil, err
	}
	after, err := intParam(req.Header.Get("x-amz-part-number-marker"), "x-amz-part-number-marker")
	if err != nil {
		return nil, err
	}
	limit, err := intParam(req.Header.Get("x-amz-max-parts"), "x-amz-max-parts")
	if err != nil {
		return nil, err
	}
	if !req.Header.Has("x-amz-max-parts") || limit > 1000 {
		limit = 1000
	}
	info, parts, err := a.lookUp(ctx, req, at.parts)
	if err != nil {
		return nil, err
	}
	if err := requireCustomerKey(ctx, info.Meta.Encryption); err != nil {
		return nil, backendError(req, err)
	}
	notModified, err := checkRead(req, &info)
	if err != nil {
		return nil, err
	}
	if notModified {
		return edge.NoContent(304), nil
	}
	doc := document(at, &info)
	if at.parts && info.Parts > 0 {
		doc.Parts = objectParts(&info, parts, after, limit)
	}
	r, err := a.docs.listingXML(ctx, req, doc, min(info.Parts, limit)*entrySize)
	if err != nil {
		return nil, err
	}
	setReadVersion(r, req, &info)
	a.noteRead(req, &info)
	return r.SetTime("Last-Modified", info.Modified), nil
}

func document(at attributes, info *objects.Info) *s3xml.ObjectAttributes {
	doc := &s3xml.ObjectAttributes{}
	if at.etag {
		doc.ETag = info.ETag
	}
	if at.checksum {
		doc.Checksum = info.Checksum
	}
	if at.class {
		if doc.StorageClass = info.Meta.StorageClass; doc.StorageClass == "" {
			doc.StorageClass = "STANDARD"
		}
	}
	if at.size {
		doc.Size = &info.Size
	}
	return doc
}

// objectParts returns a page of the parts with numbers greater than after. Like partSpan, it numbers them by their position.
func objectParts(info *objects.Info, parts iter.Seq[objects.PartInfo], after, limit int) *s3xml.ObjectParts {
	p := &s3xml.ObjectParts{TotalParts: info.Parts, PartNumberMarker: after, MaxParts: limit}
	// If the upload named no algorithm, its parts have the default checksum. As at Amazon, it is
	// not listed.
	number := 0
	for part := range parts {
		if number++; number <= after {
			continue
		}
		if len(p.Parts) == limit {
			p.IsTruncated = true
			break
		}
		p.Parts = append(p.Parts, s3xml.ObjectPart{PartNumber: number, Size: part.Size, Checksum: part.Checksum})
		p.NextPartNumberMarker = number
	}
	return p
}
