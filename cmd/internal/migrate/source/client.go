package source

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"catena/cmd/internal/migrate/retry"
)

const (
	emptySHA256 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	maxDocument = 64 << 20
)

// Config configures a Client.
type Config struct {
	// URL has only a scheme and a host.
	URL            *url.URL
	Access, Secret string
	// Region is asked from the server if it is empty: that of the bucket Sample, or else of the first one.
	Region, Sample string
	Transport      http.RoundTripper
	// RetryFor is how long a failing request is repeated.
	RetryFor time.Duration
	// BytesPerSecond limits the reading of all bodies together. 0 means no limit.
	BytesPerSecond int64
}

// Client reads a source. It is safe for concurrent use.
type Client struct {
	Config
	// server is the header Server.
	server string
	// initial has the buckets at the time of Connect.
	initial  bucketList
	pageSize int
	pace     pacer
	// unimplemented has the subresources that the server lacks.
	unimplemented sync.Map
}

// Connect checks the address and the keys, and learns the region.
func Connect(ctx context.Context, cfg Config) (*Client, error) {
	c := &Client{Config: cfg, pageSize: 1000}
	c.Region = cmp.Or(cfg.Region, s3utils.GetRegionFromURL(*cfg.URL), "us-east-1")
	// A mistyped address should fail soon.
	err := retry.Do(ctx, min(c.RetryFor, 5*time.Second), IsTemporary, func() error {
		res, err := c.send(ctx, request{})
		if e := AsError(err); cfg.Region == "" && e.Region != "" && e.Region != c.Region {
			c.Region = e.Region
			res, err = c.send(ctx, request{})
		}
		if e := AsError(err); e.Code == "AccessDenied" { // the keys may still read named buckets
			c.server = e.Header.Get("Server")
			return nil
		}
		if err != nil {
			return err
		}
		c.server = res.Header.Get("Server")
		c.initial = bucketList{}
		return decode(res, &c.initial)
	})
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		err = fmt.Errorf("%w; name its CA with --source-ca", err)
	}
	if err == nil && cfg.Region == "" {
		c.askRegion(ctx)
	}
	return c, err
}

// askRegion sends a request for a bucket, since MinIO accepts any region for the list of buckets. Later requests report other failures.
func (c *Client) askRegion(ctx context.Context) {
	if c.Sample == "" && len(c.initial.Buckets) > 0 {
		c.Sample = c.initial.Buckets[0].Name
	}
	if c.Sample == "" {
		return
	}
	_, err := fetch[struct{}](ctx, c, request{bucket: c.Sample, query: url.Values{"versioning": {""}}})
	c.Region = cmp.Or(AsError(err).Region, c.Region)
}

// SDK returns a client of minio-go with the same transport.
func (c *Client) SDK() (*minio.Client, error) {
	return minio.New(c.URL.Host, &minio.Options{
		Creds: credentials.NewStaticV4(c.Access, c.Secret, ""), Secure: c.URL.Scheme == "https", Region: c.Region,
		Transport: c.Transport, BucketLookup: minio.BucketLookupPath,
	})
}

// Error is a response that reports a failure.
type Error struct {
	Status                int         `xml:"-"`
	Header                http.Header `xml:"-"`
	Code, Message, Region string
}

func (e *Error) Error() string {
	return strings.TrimSuffix(fmt.Sprintf("%d %s: %.300s", e.Status, cmp.Or(e.Code, http.StatusText(e.Status)), e.Message), ": ")
}

// AsError returns the response in err, or the zero Error.
func AsError(err error) Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return *e
	}
	return Error{}
}

// IsTemporary reports whether a failed request may succeed if it is repeated.
func IsTemporary(err error) bool {
	if e := AsError(err); e.Status != 0 {
		return e.Status >= 500 && e.Status != http.StatusNotImplemented || e.Status == http.StatusTooManyRequests ||
			e.Status == http.StatusRequestTimeout || e.Code == "RequestTimeout"
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return !untrusted
}

type request struct {
	// method is GET by default.
	method, bucket, key string
	query               url.Values
	header              http.Header
}

// send makes one attempt. It follows no redirect.
func (c *Client) send(ctx context.Context, r request) (*http.Response, error) {
	u := *c.URL
	u.Path = "/" + r.bucket
	if r.key != "" {
		u.Path += "/" + r.key
	}
	u.RawPath, u.RawQuery = s3utils.EncodePath(u.Path), s3utils.QueryEncode(r.query)
	req := http.Request{Method: cmp.Or(r.method, http.MethodGet), URL: &u, Host: u.Host,
		Header: http.Header{"X-Amz-Content-Sha256": {emptySHA256}, "User-Agent": {"catena-migrate"}}}
	maps.Copy(req.Header, r.header)
	res, err := c.Transport.RoundTrip(signer.SignV4(req, c.Access, c.Secret, "", c.Region).WithContext(ctx))
	if err != nil || res.StatusCode == http.StatusOK || res.StatusCode == http.StatusPartialContent {
		return res, err
	}
	e := &Error{Status: res.StatusCode, Header: res.Header}
	_ = decode(res, e) // without a document, the status says enough
	return nil, e
}

// open repeats a request until it has the head of a response.
func (c *Client) open(ctx context.Context, r request) (res *http.Response, err error) {
	err = retry.Do(ctx, c.RetryFor, IsTemporary, func() error {
		res, err = c.send(ctx, r)
		return err
	})
	return res, err
}

// decode reads an XML document, and closes the body.
func decode(res *http.Response, document any) error {
	defer res.Body.Close()
	text, err := io.ReadAll(io.LimitReader(res.Body, maxDocument))
	if err != nil {
		return err
	}
	if err := xml.Unmarshal(text, document); err != nil {
		return fmt.Errorf("not a valid response of S3: %w", err)
	}
	return nil
}

// fetch repeats a request until it has a whole document.
func fetch[T any](ctx context.Context, c *Client, r request) (document T, err error) {
	err = retry.Do(ctx, c.RetryFor, IsTemporary, func() error {
		res, err := c.send(ctx, r)
		if err != nil {
			return err
		}
		document = *new(T)
		return decode(res, &document)
	})
	return document, err
}

// subresource is like fetch for a subresource. It returns the zero T if the server does not implement it.
func subresource[T any](ctx context.Context, c *Client, r request, name string) (document T, err error) {
	if c.lacks(name) {
		return document, nil
	}
	r.query.Set(name, "")
	if document, err = fetch[T](ctx, c, r); AsError(err).Status == http.StatusNotImplemented {
		c.unimplemented.Store(name, true)
		return document, nil
	}
	return document, err
}

func (c *Client) lacks(subresource string) bool {
	_, ok := c.unimplemented.Load(subresource)
	return ok
}

type bucketList struct {
	XMLName           xml.Name                              `xml:"ListAllMyBucketsResult"`
	Buckets           []struct{ Name, CreationDate string } `xml:"Buckets>Bucket"`
	ContinuationToken string
}

// Created returns the date of a bucket, or zero if it is unknown.
func (c *Client) Created(name string) (date time.Time) {
	for _, b := range c.initial.Buckets {
		if b.Name == name {
			date, _ = time.Parse(time.RFC3339, b.CreationDate)
		}
	}
	return date
}

// Buckets returns the names of the buckets that the keys can see.
func (c *Client) Buckets(ctx context.Context) (names []string, err error) {
	for query := (url.Values{}); ; {
		page, err := fetch[bucketList](ctx, c, request{query: query})
		if err != nil {
			return nil, fmt.Errorf("list the source's buckets: %w", err)
		}
		for _, b := range page.Buckets {
			names = append(names, b.Name)
		}
		if page.ContinuationToken == "" {
			return names, nil
		}
		if page.ContinuationToken == query.Get("continuation-token") {
			return nil, errStuck
		}
		query.Set("continuation-token", page.ContinuationToken)
	}
}
