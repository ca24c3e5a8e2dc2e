package traffic

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"catena/s3api/edge/head"
	"catena/s3api/sigv4"
)

// Gateway is an S3 client that never repeats a write. An SDK would, and one call could then take
// effect twice.
type Gateway struct {
	// Address is host:port, and Admin that of the node's admin listener. Only Versions needs the latter.
	Address, Admin       string
	AccessKey, SecretKey string
	Transport            http.RoundTripper
}

// statusError is a response with a status of 300 or above.
type statusError struct {
	status        int
	Code, Message string
}

func (e *statusError) Error() string { return fmt.Sprintf("%d %s %q", e.status, e.Code, e.Message) }

// hasCode reports whether err is a response with the given S3 error code.
func hasCode(err error, code string) bool {
	e, ok := errors.AsType[*statusError](err)
	return ok && e.Code == code
}

// HadNoEffect reports whether a failed write was certainly not applied.
func HadNoEffect(err error) bool {
	if e, ok := errors.AsType[*statusError](err); ok {
		return e.status == http.StatusServiceUnavailable || e.status == http.StatusInsufficientStorage
	}
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

// IsFull reports whether a write was refused for lack of space.
func IsFull(err error) bool {
	e, ok := errors.AsType[*statusError](err)
	return ok && e.status == http.StatusInsufficientStorage
}

// isRejection reports whether err is a response that blames the request. No fault explains that,
// except that a paused gateway may find a request too slow.
func isRejection(err error) bool {
	e, ok := errors.AsType[*statusError](err)
	return ok && e.status < http.StatusInternalServerError && e.Code != "RequestTimeout"
}

// do sends a request and returns the ETag and the body of the response. If the body ends early, it
// returns the received part with the error.
func (g Gateway) do(ctx context.Context, method, target string, header http.Header, body []byte) (etag string, got []byte, err error) {
	header, got, err = g.exchange(ctx, method, target, header, body)
	return strings.Trim(header.Get("ETag"), `"`), got, err
}

// exchange is like do, but returns the header of the response.
func (g Gateway) exchange(ctx context.Context, method, target string, header http.Header, body []byte) (_ http.Header, got []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+g.Address+target, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	if header != nil {
		req.Header = header
	}
	signer := sigv4.Signer{AccessKey: g.AccessKey, SecretKey: g.SecretKey, Time: time.Now()}
	unsigned := sigv4.Unsigned{Method: method, Target: target, Host: g.Address}
	for name := range header {
		unsigned.Fields = append(unsigned.Fields, head.Field{Name: strings.ToLower(name), Value: header.Get(name)})
	}
	fields, _ := signer.Header(unsigned, "UNSIGNED-PAYLOAD")
	for _, f := range fields {
		req.Header.Set(f.Name, f.Value)
	}
	resp, err := g.Transport.RoundTrip(req)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	got, err = io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusMultipleChoices {
		e := &statusError{status: resp.StatusCode}
		_ = xml.Unmarshal(got, e) // the status is enough if the body is cut off
		return nil, nil, e
	}
	return resp.Header, got, err
}

// MakeBucket creates a bucket if it does not exist.
func (g Gateway) MakeBucket(ctx context.Context, bucket string) error {
	if _, _, err := g.do(ctx, http.MethodPut, "/"+bucket, nil, nil); err != nil && !hasCode(err, "BucketAlreadyOwnedByYou") {
		return fmt.Errorf("traffic: create bucket %s: %w", bucket, err)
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
	_, body, err := g.do(ctx, http.MethodGet, "/"+path, nil, nil)
	if hasCode(err, "NoSuchKey") {
		return nil, nil
	}
	return body, err
}

// listed is an object in a listing.
type listed struct {
	path, etag string
	size       int64
}

// list returns the objects below "BUCKET/PREFIX", and the number of pages that it has read.
func (g Gateway) list(ctx context.Context, path string, pageSize int) (all []listed, pages int, err error) {
	bucket, prefix, _ := strings.Cut(path, "/")
	query := url.Values{"list-type": {"2"}, "prefix": {prefix}, "max-keys": {strconv.Itoa(pageSize)}}
	for {
		_, body, err := g.do(ctx, http.MethodGet, "/"+bucket+"?"+query.Encode(), nil, nil)
		if err != nil {
			return nil, 0, err
		}
		var page struct {
			NextContinuationToken string
			Contents              []struct {
				Key, ETag string
				Size      int64
			}
		}
		if err := xml.Unmarshal(body, &page); err != nil {
			return nil, 0, err
		}
		pages++
		for _, o := range page.Contents {
			all = append(all, listed{bucket + "/" + o.Key, strings.Trim(o.ETag, `"`), o.Size})
		}
		if page.NextContinuationToken == "" {
			return all, pages, nil
		}
		query.Set("continuation-token", page.NextContinuationToken)
	}
}
