package load

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"catena/s3api/edge/head"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
)

// Gateway is a Store that sends plain S3 requests, and never repeats one. A repeated write could take effect twice.
type Gateway struct {
	// Address is host:port, and Admin that of the node's admin listener. Only Versions and Deliveries need the latter.
	Address, Admin       string
	AccessKey, SecretKey string
	// SessionToken is empty for a permanent key.
	SessionToken string
	Transport    http.RoundTripper
}

// statusError is a response with a status of 300 or above.
type statusError struct {
	status        int
	Code, Message string
	// isCutOff is set if the body is incomplete.
	isCutOff bool
}

func (e *statusError) Error() string { return fmt.Sprintf("%d %s %q", e.status, e.Code, e.Message) }

// resultKinds has the error codes that may be results.
var resultKinds = map[string]objects.Kind{
	"NoSuchKey": objects.KindNoSuchKey, "NoSuchVersion": objects.KindNoSuchVersion, "MethodNotAllowed": objects.KindDeleteMarker,
	"NoSuchBucket": objects.KindNoSuchBucket, "BucketNotEmpty": objects.KindBucketNotEmpty, "BucketAlreadyOwnedByYou": objects.KindBucketExists,
	"PreconditionFailed": objects.KindPrecondition, "OperationAborted": objects.KindConflict,
}

func kindOf(err error) objects.Kind {
	e, isStatus := errors.AsType[*statusError](err)
	switch {
	case isUnreachable(err):
		return objects.KindUnavailable
	case !isStatus:
		return objects.KindUnknown
	case e.status == http.StatusInsufficientStorage:
		return objects.KindFull
	case e.Code == "SlowDown":
		return objects.KindSlowDown
	case e.Message == s3err.UnknownOutcomeMessage: // SDKs keep no other element
		return objects.KindUnknown
	case e.status == http.StatusServiceUnavailable && e.isCutOff:
		return objects.KindUnknown
	case e.status == http.StatusServiceUnavailable, e.Code == "RequestTimeout": // a paused gateway may find a body too slow
		return objects.KindUnavailable
	case e.status >= http.StatusInternalServerError, e.status == http.StatusOK: // a copy or a completion may fail after its status
		return objects.KindUnknown
	case e.Code == "AccessDenied" && strings.Contains(e.Message, "object lock"):
		return objects.KindLocked
	case e.Code == "InvalidArgument" && strings.Contains(e.Message, "in the future"): // the request or the gateway's clock is late
		return objects.KindUnavailable
	}
	return cmp.Or(resultKinds[e.Code], objects.KindInternal)
}

// convert returns the error that a Store must return. It has the time, with which a failure can be found in the logs.
func (g Gateway) convert(op, path string, err error) error {
	if err == nil {
		return nil
	}
	return &objects.Error{Kind: kindOf(err), Op: op, Bucket: g.Address, Key: path, Detail: stamp(), Cause: err}
}

// do sends a request and returns the response. If the body ends early, it returns the received part with the error.
func (g Gateway) do(ctx context.Context, method, target string, header http.Header, body []byte) (http.Header, []byte, error) {
	return g.send(ctx, signing{service: "s3", payload: "UNSIGNED-PAYLOAD"}, method, target, header, body)
}

// signing has the parts of a signature in which S3 and IAM differ.
type signing struct{ service, payload string }

func (g Gateway) send(ctx context.Context, how signing, method, target string, header http.Header, body []byte) (_ http.Header, got []byte, err error) {
	defer func() { err = g.convert(method, target[1:], err) }()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+g.Address+target, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	if header != nil {
		req.Header = header
	}
	if g.SessionToken != "" {
		req.Header.Set("X-Amz-Security-Token", g.SessionToken)
	}
	signer := sigv4.Signer{AccessKey: g.AccessKey, SecretKey: g.SecretKey, Service: how.service, Time: time.Now()}
	unsigned := sigv4.Unsigned{Method: method, Target: target, Host: g.Address}
	for name := range req.Header {
		unsigned.Fields = append(unsigned.Fields, head.Field{Name: strings.ToLower(name), Value: req.Header.Get(name)})
	}
	fields, _ := signer.Header(unsigned, how.payload)
	for _, f := range fields {
		req.Header.Set(f.Name, f.Value)
	}
	resp, err := g.Transport.RoundTrip(req)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	got, err = io.ReadAll(resp.Body)
	switch {
	case resp.StatusCode < http.StatusMultipleChoices:
		return resp.Header, got, err
	case err != nil && resp.StatusCode < http.StatusInternalServerError: // only the code would tell a result from a finding
		return nil, nil, err
	}
	e := &statusError{status: resp.StatusCode, isCutOff: err != nil}
	_ = xml.Unmarshal(got, e) // the status is enough if the body is cut off
	return nil, nil, e
}

// MakeBucket creates a bucket if it does not exist.
func (g Gateway) MakeBucket(ctx context.Context, bucket string) error {
	if _, _, err := g.do(ctx, http.MethodPut, "/"+bucket, nil, nil); err != nil && objects.KindOf(err) != objects.KindBucketExists {
		return fmt.Errorf("load: create bucket %s: %w", bucket, err)
	}
	return nil
}

// Put writes an object. Its path is "BUCKET/KEY".
func (g Gateway) Put(ctx context.Context, path string, body []byte) error {
	_, _, err := g.do(ctx, http.MethodPut, "/"+path, nil, body)
	return err
}

// Delete deletes an object.
func (g Gateway) Delete(ctx context.Context, path string) error {
	_, _, err := g.do(ctx, http.MethodDelete, "/"+path, nil, nil)
	return err
}

// Get reads an object. It returns no bytes and no error if the object does not exist.
func (g Gateway) Get(ctx context.Context, path string) ([]byte, error) {
	_, body, err := g.Read(ctx, path)
	if objects.KindOf(err) == objects.KindNoSuchKey {
		return nil, nil
	}
	return body, err
}

// Write implements Store.
func (g Gateway) Write(ctx context.Context, w Write) (*bool, error) {
	if w.Body == nil {
		return nil, g.Delete(ctx, w.Path)
	}
	header := http.Header{}
	if w.If.IfNoneMatch != "" {
		header.Set("If-None-Match", w.If.IfNoneMatch)
	}
	if w.If.IfMatch != "" {
		header.Set("If-Match", `"`+w.If.IfMatch+`"`)
	}
	_, _, err := g.do(ctx, http.MethodPut, "/"+w.Path, header, w.Body)
	return nil, err
}

// Read implements Store.
func (g Gateway) Read(ctx context.Context, path string) (etag string, body []byte, err error) {
	header, body, err := g.do(ctx, http.MethodGet, "/"+path, nil, nil)
	return strings.Trim(header.Get("ETag"), `"`), body, err
}

// Divides implements Store.
func (Gateway) Divides(string) bool { return true }

func (g Gateway) String() string { return g.Address }

// List implements Store.
func (g Gateway) List(ctx context.Context, path string, pageSize int) (all []objects.Listed, err error) {
	bucket, prefix, _ := strings.Cut(path, "/")
	query := url.Values{"list-type": {"2"}, "prefix": {prefix}, "max-keys": {strconv.Itoa(pageSize)}}
	for {
		_, body, err := g.do(ctx, http.MethodGet, "/"+bucket+"?"+query.Encode(), nil, nil)
		if err != nil {
			return nil, err
		}
		var page struct {
			NextContinuationToken string
			Contents              []struct {
				Key, ETag string
				Size      int64
			}
		}
		if err := xml.Unmarshal(body, &page); err != nil {
			return nil, err
		}
		for _, o := range page.Contents {
			all = append(all, objects.Listed{Key: o.Key, ETag: strings.Trim(o.ETag, `"`), Size: o.Size})
		}
		if page.NextContinuationToken == "" {
			return all, nil
		}
		query.Set("continuation-token", page.NextContinuationToken)
	}
}
