package carry

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/copying/s3client"
	"catena/s3api/objects"
)

const (
	attempts       = 6
	firstBackoff   = 50 * time.Millisecond
	maxBackoff     = time.Second
	requestTimeout = 2 * time.Minute
	maxResponse    = 64 << 20
)

// endpoint is an S3 server. The client chooses the region and the keys for each bucket.
type endpoint struct{ *s3client.Client }

type response struct {
	status int
	server string
	// isLenient is set in a Catena's response to HeadBucket, as objects.Bucket.IsLenient is.
	isLenient bool
	body      []byte
	// Code and Message are set for an error, which MinIO's admin API sends as JSON.
	Code, Message string
}

func (r response) isOK() bool { return r.status/100 == 2 }

func (r response) isDenied() bool {
	return r.status == http.StatusForbidden && r.Code == "AccessDenied"
}

// requestFaults has the codes that are about a request's keys, time or bucket, and not about the setting that it names.
var requestFaults = strings.Fields(`NoSuchBucket InvalidAccessKeyId SignatureDoesNotMatch AuthorizationHeaderMalformed ExpiredToken InvalidToken
	RequestTimeTooSkewed RequestTimeout OperationAborted SlowDown`)

// isRefusal reports whether the server will never answer this request. A 403 or 404 without a code may come from a proxy.
func (r response) isRefusal() bool {
	if r.Code == "" {
		return r.status == http.StatusBadRequest || r.status == http.StatusMethodNotAllowed
	}
	return r.status/100 == 4 && !r.isTemporary() && !slices.Contains(requestFaults, r.Code)
}

func (r response) isTemporary() bool {
	return r.status >= 500 && r.status != http.StatusNotImplemented || r.status == http.StatusTooManyRequests
}

// err omits the body, which may have secrets.
func (r response) err() error {
	if r.Code == "" {
		return fmt.Errorf("unexpected response with status %d", r.status)
	}
	return fmt.Errorf("%.64s: %.400s", r.Code, r.Message)
}

// settingRequest returns the request that reads a subresource of a bucket.
func settingRequest(bucket, name string) s3client.Request {
	return s3client.Request{Bucket: bucket, Query: url.Values{name: {""}}}
}

// adminRequest returns a request for MinIO's admin API.
func adminRequest(route string, query url.Values) s3client.Request {
	return s3client.Request{Bucket: "minio", Key: "admin/v3/" + route, Query: query, IsAdmin: true}
}

// do repeats a request after a temporary failure. It returns an error unless the server has given a definite answer.
func (e endpoint) do(ctx context.Context, r s3client.Request) (response, error) {
	var pause time.Duration
	for attempt := 1; ; attempt++ {
		res, err := e.doOnce(ctx, r)
		if err == nil && res.isTemporary() {
			err = res.err()
		}
		if err == nil || attempt == attempts {
			return res, err
		}
		pause = retry.Backoff(pause, firstBackoff, maxBackoff)
		if err := retry.Sleep(ctx, pause); err != nil {
			return res, err
		}
	}
}

func (e endpoint) doOnce(ctx context.Context, r s3client.Request) (out response, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	res, err := e.Send(ctx, r)
	if failure := s3client.AsError(err); failure.Status != 0 {
		out = response{status: failure.Status, server: failure.Header.Get("Server"), body: failure.Body}
		if json.Unmarshal(out.body, &out) != nil {
			_ = xml.Unmarshal(out.body, &out) // the page of a proxy has no code
		}
		return out, nil
	}
	if err != nil {
		return out, err
	}
	defer res.Body.Close()
	out.status, out.server = res.StatusCode, res.Header.Get("Server")
	out.isLenient = res.Header.Get(objects.CompatibilityHeader) != ""
	out.body, err = io.ReadAll(http.MaxBytesReader(nil, res.Body, maxResponse))
	return out, err
}

// product is the software of a source.
type product int

const (
	otherS3 product = iota
	minIO
	catena
)

// identify does not trust a successful admin request. At another store, that would return an object from the bucket "minio", whose
// owner could then create users here.
func (c *Carrier) identify(ctx context.Context) (product, error) {
	if p := c.product.Load(); p != nil {
		return *p, nil
	}
	if c.cfg.Source.IsCatena() {
		return catena, nil
	}
	p := otherS3
	for _, r := range []s3client.Request{{}, adminRequest("info", nil)} { // a proxy may hide the header Server, or the admin API
		r.IsUnsigned = true
		res, err := c.sourceAPI.do(ctx, r)
		switch server := strings.ToLower(res.server); {
		case err != nil:
			return p, fmt.Errorf("identify the source: %w", err)
		case strings.HasPrefix(server, "minio"), res.isDenied() && json.Valid(res.body):
			p = minIO
		}
		if p != otherS3 || res.server == "AmazonS3" {
			break
		}
	}
	c.product.Store(&p)
	return p, nil
}
