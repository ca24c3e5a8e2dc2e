package s3api

import (
	"context"
	"strconv"
	"strings"

	"catena/s3api/checksum"
	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

func (a *API) completeUpload(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	c, err := a.parseCompletion(ctx, req)
	if err != nil {
		return nil, err
	}
	up, err := a.backend.Upload(ctx, req.Bucket, req.Key, req.UploadID)
	repeat := objects.KindOf(err) == objects.KindNoSuchUpload // may be completed already; Complete checks that
	if err != nil && !repeat {
		return nil, uploadKeyError(req, err)
	}
	if !repeat {
		if err := checkChecksums(req, up, &c); err != nil {
			return nil, err
		}
	}
	info, err := a.backend.Complete(ctx, c)
	if err != nil {
		return nil, uploadKeyError(req, err)
	}
	if repeat {
		if err := checkRepeatedChecksum(req, info, len(c.Parts)); err != nil {
			return nil, err
		}
	}
	doc := &s3xml.CompleteMultipartUpload{Location: location(req), Bucket: req.Bucket, Key: req.Key,
		ETag: info.ETag, Checksum: info.Checksum}
	r := a.setEncryption(edge.XML(200, doc.AppendXML(nil)), req, info.Meta.Encryption)
	return setWrittenVersion(a.lifecycle.setExpiration(r, req, &info), &info), nil
}

// location returns the URL of the object as the client addressed it.
func location(req *edge.Request) string {
	scheme := "http://"
	if req.TLS {
		scheme = "https://"
	}
	return scheme + req.Host + req.RawPath
}

// parseCompletion parses a completion. It does not check it against the upload.
func (a *API) parseCompletion(ctx context.Context, req *edge.Request) (objects.Complete, error) {
	c := objects.Complete{Bucket: req.Bucket, Key: req.Key, UploadID: req.UploadID, Size: -1}
	var err error
	if c.If, err = writeCondition(req); err != nil {
		return c, err
	}
	if v := req.Header.Get("x-amz-mp-object-size"); v != "" {
		n, ok := digits(v)
		if !ok {
			return c, s3err.NewMessage(s3err.InvalidRequest, "Value for x-amz-mp-object-size header is invalid.")
		}
		c.Size = n
	}
	parts, err := decodeBody(ctx, a.docs, req, s3xml.DecodeCompleteMultipartUpload)
	if isEmptyDocument(err) {
		return c, s3err.NewMessage(s3err.MalformedXML, "The body is empty. It must be a CompleteMultipartUpload element with at least one Part.")
	}
	if err != nil {
		return c, err
	}
	c.Parts, err = partList(parts)
	return c, err
}

func partList(parts []s3xml.CompletedPart) ([]objects.CompletePart, error) {
	out := make([]objects.CompletePart, len(parts))
	for i, p := range parts {
		if i > 0 && p.PartNumber <= parts[i-1].PartNumber {
			return nil, s3err.New(s3err.InvalidPartOrder)
		}
		out[i] = objects.CompletePart{Number: p.PartNumber, ETag: p.ETag, Checksum: p.Checksum}
	}
	return out, nil
}

// checkChecksums checks the checksums in the request against the settings of the upload, and sets
// the object's checksum in c.
func checkChecksums(req *edge.Request, up objects.Upload, c *objects.Complete) error {
	if err := checkPartChecksums(up, c.Parts); err != nil {
		return err
	}
	// The numbers ascend from at least 1, so only a list without gaps ends with its length.
	if n := len(c.Parts); up.ChecksumType == checksum.Composite && c.Parts[n-1].Number != n {
		return s3err.NewMessage(s3err.InvalidPartOrder, "The parts of an upload with a COMPOSITE checksum must have consecutive numbers that start at 1.")
	}
	t, err := namedType(req)
	if err != nil {
		return err
	}
	algorithm, typ := up.Algorithm, up.ChecksumType
	if algorithm == checksum.None {
		algorithm, typ = defaultAlgorithm, checksum.FullObject
	}
	if t != checksum.Unset && t != typ {
		return s3err.NewMessage(s3err.InvalidRequest, "The upload was created using the "+typ.String()+
			" checksum mode. The complete request must use the same checksum mode.")
	}
	c.Checksum, err = objectChecksum(req, algorithm, typ, len(c.Parts))
	return err
}

// checkRepeatedChecksum compares the checksum in a repeated completion with that of the object. The
// upload and its settings no longer exist.
func checkRepeatedChecksum(req *edge.Request, info objects.Info, parts int) error {
	have := info.Checksum
	if have.IsZero() {
		return nil
	}
	sent, err := objectChecksum(req, have.Algorithm, have.Type, parts)
	if err == nil && !sent.IsZero() && !sent.SameSum(have) {
		return s3err.New(s3err.BadDigest)
	}
	return err
}

// checkPartChecksums checks the checksums in the list of parts, and removes those that cannot be
// compared.
func checkPartChecksums(up objects.Upload, parts []objects.CompletePart) error {
	for i := range parts {
		sent := parts[i].Checksum.Algorithm
		switch {
		case up.Algorithm == checksum.None:
			// Only the default checksum of these parts was stored. Any other cannot be compared.
			// The part is still identified by its ETag, which is an MD5.
			if sent != defaultAlgorithm {
				parts[i].Checksum = checksum.Value{}
			}
		case sent == checksum.None && up.ChecksumType == checksum.Composite:
			return s3err.NewMessage(s3err.InvalidRequest, "The upload was created using a "+strings.ToLower(up.Algorithm.String())+
				" checksum. The complete request must include the checksum for each part. It was missing for part "+
				strconv.Itoa(parts[i].Number)+" in the request.")
		case sent != checksum.None && sent != up.Algorithm:
			return s3err.New(s3err.InvalidPart).With("PartNumber", strconv.Itoa(parts[i].Number))
		}
	}
	return nil
}

// objectChecksum parses the x-amz-checksum-* header of a completion. It belongs to the object,
// not to the body of the request.
func objectChecksum(req *edge.Request, algorithm checksum.Algorithm, typ checksum.Type, parts int) (checksum.Value, error) {
	for _, a := range checksum.All() {
		text := req.Header.Get(a.Header())
		if text == "" {
			continue
		}
		if a != algorithm {
			return checksum.Value{}, typeMismatch(algorithm, a)
		}
		v, err := checksum.ParseText(a, text)
		if err != nil {
			return checksum.Value{}, s3err.NewMessage(s3err.InvalidRequest, "Value for "+a.Header()+" header is invalid.")
		}
		if v.Parts > 0 && (typ != checksum.Composite || v.Parts != parts) {
			return checksum.Value{}, s3err.New(s3err.BadDigest)
		}
		v.Type = typ
		return v, nil
	}
	return checksum.Value{}, nil
}
