package foreign

import (
	"context"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"

	"catena/chain/transport/retry"
	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/s3client"
	"catena/cmd/internal/replicate/local"
)

// maxResponse bounds the documents that are not listings.
const maxResponse = 1 << 20

// fullCodes are those with which services refuse a write for lack of space. It is read-only.
var fullCodes = []string{
	"InsufficientStorage", "XMinioStorageFull", "XMinioAdminBucketQuotaExceeded", "QuotaExceeded", "BucketQuotaExceeded", "cap_exceeded",
}

// failure is an error of the target with its kind from package imports.
type failure struct{ cause, kind error }

func (f failure) Error() string   { return f.cause.Error() }
func (f failure) Unwrap() []error { return []error{f.cause, f.kind} }

// classify adds its kind to an error of the client. A refusal of the keys has none.
func classify(err error) error {
	_, isLocal := errors.AsType[local.Error](err)
	_, isUnmovable := errors.AsType[s3client.Unmovable](err)
	switch e := s3client.AsError(err); {
	case err == nil, isLocal:
		return err
	case e.Status/100 == 3:
		return fmt.Errorf("the target redirects the request (%d), and no redirect is followed; use the address of the bucket's region", e.Status)
	case e.Status == http.StatusInsufficientStorage, slices.Contains(fullCodes, e.Code):
		return failure{err, imports.ErrFull}
	case e.Status == http.StatusNotFound, errors.Is(err, s3client.ErrChanged):
		return failure{err, imports.ErrNotFound}
	case e.Code == "BadDigest":
		return failure{err, imports.ErrMismatch}
	case isUnmovable:
		return failure{err, imports.ErrUnacceptable}
	case s3client.IsTemporary(err), e.Status == http.StatusConflict, e.Code == "IncompleteBody", e.Code == "RequestTimeTooSkewed":
		return failure{err, imports.ErrRetry}
	case e.Status == http.StatusForbidden, e.Status == http.StatusUnauthorized:
		return err
	}
	return failure{err, imports.ErrUnacceptable}
}

// isRefusal reports whether the target has understood a request, and will not do it.
func isRefusal(err error) bool {
	e := s3client.AsError(err)
	return e.Status >= 400 && !errors.Is(err, imports.ErrRetry) && !errors.Is(err, imports.ErrFull)
}

// send makes a request to the bucket, and decodes the response into document unless that is nil. It repeats a request for as long
// as the client repeats its own.
func (s *Bucket) send(ctx context.Context, r s3client.Request, document any) (header http.Header, err error) {
	err = retry.Do(ctx, s.client.RetryFor, func(err error) bool { return errors.Is(err, imports.ErrRetry) }, func() error {
		header, err = s.sendOnce(ctx, r, document)
		return err
	})
	return header, err
}

func (s *Bucket) sendOnce(ctx context.Context, r s3client.Request, document any) (http.Header, error) {
	r.Bucket = s.target.Bucket
	if r.Header == nil {
		r.Header = http.Header{}
	}
	r.Header.Set("User-Agent", "catena-replicate")
	res, err := s.client.Send(ctx, r)
	if e := s3client.AsError(err); e.Status/100 == 2 {
		return e.Header, nil
	}
	if err != nil {
		return s3client.AsError(err).Header, classify(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(io.LimitReader(res.Body, maxResponse))
	if err != nil || document == nil {
		return res.Header, classify(err)
	}
	// The completion of an upload can fail after the status has been sent.
	var late struct {
		XMLName       xml.Name `xml:"Error"`
		Code, Message string
	}
	if xml.Unmarshal(text, &late) == nil {
		return res.Header, classify(&s3client.Error{Status: http.StatusInternalServerError, Code: late.Code, Message: late.Message})
	}
	if err := xml.Unmarshal(text, document); err != nil {
		return res.Header, classify(fmt.Errorf("%w: %w", s3client.ErrMalformed, err))
	}
	return res.Header, nil
}

// putDocument replaces a subresource of a key, or of the bucket if the key is empty.
func (s *Bucket) putDocument(ctx context.Context, key, subresource string, document any) error {
	body, err := xml.Marshal(document)
	if err != nil {
		return err
	}
	_, err = s.send(ctx, s3client.Request{Method: http.MethodPut, Key: key, Query: url.Values{subresource: {""}}, Body: body}, nil)
	return err
}

func setMD5(h http.Header, sum []byte) { h.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum)) }
