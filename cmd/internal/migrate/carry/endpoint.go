package carry

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/signer"
)

const (
	attempts       = 6
	firstBackoff   = 50 * time.Millisecond
	requestTimeout = 2 * time.Minute
	maxResponse    = 64 << 20
	adminPath      = "/minio/admin/v3/"
)

// Endpoint is an S3 server. Client supplies its address, keys and regions. Its typed calls would drop the elements that it does not know.
type Endpoint struct {
	Client    *minio.Client
	Transport http.RoundTripper
}

type request struct {
	method, url, region string
	body                []byte
	isUnsigned          bool
}

type response struct {
	status int
	server string
	body   []byte
	// Code and Message are set for an error, which MinIO's admin API sends as JSON.
	Code, Message string
}

func (r response) isOK() bool { return r.status/100 == 2 }

func (r response) isDenied() bool {
	return r.status == http.StatusForbidden && r.Code == "AccessDenied"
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

// locate returns a request for a bucket, whose URL lacks only the query.
func (e Endpoint) locate(ctx context.Context, bucket string) (request, error) {
	region, err := e.Client.GetBucketLocation(ctx, bucket)
	if err != nil {
		return request{}, err
	}
	u, err := e.Client.Presign(ctx, http.MethodGet, bucket, "", time.Minute, nil) // the only way to learn the client's style of address
	if err != nil {
		return request{}, err
	}
	u.RawQuery = ""
	return request{method: http.MethodGet, url: u.String(), region: region}, nil
}

func (r request) withQuery(name string) request {
	r.url += "?" + name + "="
	return r
}

// get returns a request that is signed for an empty region, like those of `mc admin`.
func (e Endpoint) get(path string) request {
	u := e.Client.EndpointURL()
	return request{method: http.MethodGet, url: u.Scheme + "://" + u.Host + path}
}

// do repeats a request after a temporary failure. It returns an error unless the server has given a definite answer.
func (e Endpoint) do(ctx context.Context, r request) (response, error) {
	for attempt := 1; ; attempt++ {
		res, err := e.doOnce(ctx, r)
		if err == nil && res.isTemporary() {
			err = res.err()
		}
		if err == nil || attempt == attempts {
			return res, err
		}
		select {
		case <-ctx.Done():
			return res, context.Cause(ctx)
		case <-time.After(firstBackoff << (attempt - 1)):
		}
	}
}

func (e Endpoint) doOnce(ctx context.Context, r request) (out response, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, r.method, r.url, bytes.NewReader(r.body))
	if err != nil {
		return out, err
	}
	if r.body != nil {
		sum := md5.Sum(r.body)
		req.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	if !r.isUnsigned {
		keys, err := e.Client.GetCreds()
		if err != nil {
			return out, err
		}
		req.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256(r.body)))
		req = signer.SignV4(*req, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, r.region)
	}
	res, err := e.Transport.RoundTrip(req)
	if err != nil {
		return out, err
	}
	defer res.Body.Close()
	out.status, out.server = res.StatusCode, res.Header.Get("Server")
	if out.body, err = io.ReadAll(http.MaxBytesReader(nil, res.Body, maxResponse)); err != nil {
		return out, err
	}
	if !out.isOK() && json.Unmarshal(out.body, &out) != nil {
		_ = xml.Unmarshal(out.body, &out) // the page of a proxy has no code
	}
	return out, nil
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
	p := otherS3
	for _, path := range []string{"/", adminPath + "info"} { // a proxy may hide the header Server, or the admin API
		r := c.cfg.Source.get(path)
		r.isUnsigned = true
		res, err := c.cfg.Source.do(ctx, r)
		switch server := strings.ToLower(res.server); {
		case err != nil:
			return p, fmt.Errorf("identify the source: %w", err)
		case strings.HasPrefix(server, "catena"):
			p = catena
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
