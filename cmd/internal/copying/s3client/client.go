package s3client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"catena/chain/transport/retry"
	"catena/cmd/internal/copying/protocol"
	"catena/cmd/internal/copying/provider"
	"catena/cmd/internal/copying/traffic"
)

const (
	maxDocument = 64 << 20
	// connectTime bounds the attempts of Connect. A mistyped address should fail soon.
	connectTime = 5 * time.Second
	// maxRoutes bounds how often one request follows a region or takes new keys.
	maxRoutes = 4
)

// Config configures a Client.
type Config struct {
	// URL has only a scheme and a host.
	URL            *url.URL
	Access, Secret string
	// Token is set for temporary keys. ReadKeys is optional, and returns the present ones after the server has refused them.
	Token    string
	ReadKeys func() (protocol.Keys, error)
	// Region is optional. It is the region that is tried first; each bucket then gets the one that the server names.
	Region    string
	Transport http.RoundTripper
	// RetryFor is how long a failing request is repeated.
	RetryFor time.Duration
	// ThrottledFor is how long a request that the server throttles is repeated before that counts as a failure.
	ThrottledFor time.Duration
	// BytesPerSecond limits the reading of all bodies together. 0 means no limit.
	BytesPerSecond int64
	// PageSize is the number of entries that a page of a listing asks for. The default is 1,000.
	PageSize int
	// Noun is what errors call the server, such as "source" or "target". The default is "store".
	Noun string
}

// Client calls one S3 server. It is safe for concurrent use.
type Client struct {
	Config
	server                    atomic.Value
	isCatena, exportsAccounts bool
	listed                    atomic.Pointer[listedBuckets]
	// regions has the region of each bucket for which the server has named one.
	regions sync.Map
	// refusesPaths is set once the server has demanded the bucket in the host name.
	refusesPaths atomic.Bool
	// renewed is the last result of ReadKeys, if any. sessions has a session for other accounts of a Catena, by canonical id.
	renewed  atomic.Pointer[protocol.Keys]
	sessions sync.Map
	limiter  traffic.Limiter
	// unimplemented has the subresources that the server lacks.
	unimplemented sync.Map
}

// New returns a client that knows nothing about its server yet.
func New(cfg Config) *Client {
	c := &Client{Config: cfg}
	c.PageSize = cmp.Or(cfg.PageSize, 1000)
	c.Noun = cmp.Or(cfg.Noun, "store")
	c.limiter.SetRate(cfg.BytesPerSecond)
	c.Region = cmp.Or(cfg.Region, s3utils.GetRegionFromURL(*cfg.URL), provider.Region(cfg.URL.Hostname()), "us-east-1")
	return c
}

// Connect checks the address and the keys, and learns the region.
func Connect(ctx context.Context, cfg Config) (*Client, error) {
	c := New(cfg)
	var page bucketList
	err := retry.Do(ctx, min(c.RetryFor, connectTime), IsTemporary, func() error {
		res, err := c.Send(ctx, Request{})
		if e := AsError(err); e.Code == "AccessDenied" { // the keys may still read named buckets
			c.server.Store(e.Header.Get("Server"))
			return nil
		}
		if err != nil {
			return err
		}
		page = bucketList{}
		return decode(res, &page)
	})
	if err != nil {
		return c, err
	}
	if region, ok := c.regions.Load(""); ok && !amazonHost.MatchString(c.URL.Host) { // such a server usually has only one
		c.Region = region.(string)
	}
	c.remember(protocol.Buckets{Buckets: page.describe()})
	return c, c.findAccounts(ctx)
}

// ErrMalformed means that a successful response does not have the expected document.
var ErrMalformed = errors.New("not a valid response of S3")

// Error is a response that reports a failure.
type Error struct {
	Status                int         `xml:"-"`
	Header                http.Header `xml:"-"`
	Body                  []byte      `xml:"-"`
	Code, Message, Region string
	// isThrottled is set if the server asks for fewer requests.
	isThrottled bool
}

// errorOf reads a response that reports a failure, and closes its body.
func errorOf(method string, res *http.Response) (*Error, error) {
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, maxDocument))
	if err != nil {
		return nil, err
	}
	e := &Error{Status: res.StatusCode, Header: res.Header, Body: body}
	_ = xml.Unmarshal(body, e) // without a document, the status says enough
	e.Region = cmp.Or(res.Header.Get("X-Amz-Bucket-Region"), e.Region)
	maySlowDown := e.Code == "SlowDown" || method == http.MethodHead // the response to a HEAD has no code
	e.isThrottled = e.Status == http.StatusTooManyRequests || e.Status == http.StatusServiceUnavailable && maySlowDown
	return e, nil
}

func (e *Error) Error() string {
	if e.Status/100 == 3 && e.Region != "" {
		return fmt.Sprintf("%d %s: the bucket is in the region %.64q, which this address does not serve; use that region's address",
			e.Status, cmp.Or(e.Code, http.StatusText(e.Status)), e.Region)
	}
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

// IsThrottled reports whether a server has refused a request because it gets too many. That says nothing about the object.
func IsThrottled(err error) bool { return AsError(err).isThrottled }

// Opener returns a body and its size. Each attempt calls it.
type Opener func() (io.ReadCloser, int64, error)

// Request describes a request before it is routed and signed.
type Request struct {
	// Method is GET by default.
	Method, Bucket, Key string
	Query               url.Values
	Header              http.Header
	Body                []byte
	// Open replaces Body with one that the signature does not cover.
	Open Opener
	// IsAdmin signs for an empty region with the configured keys, like `mc admin`.
	IsAdmin, IsUnsigned bool
}

// Send makes one attempt, with the region and the keys of the bucket, and backs off while the server throttles it.
// Any status but 200 and 206 is an *Error.
func (c *Client) Send(ctx context.Context, r Request) (res *http.Response, err error) {
	err = retry.Do(ctx, c.ThrottledFor, IsThrottled, func() error {
		res, err = c.sendRouted(ctx, r)
		return err
	})
	return res, err
}

// sendRouted repeats a request only if the response has led to another host, another region or newer keys.
func (c *Client) sendRouted(ctx context.Context, r Request) (*http.Response, error) {
	for n := 1; ; n++ {
		via, err := c.route(ctx, r)
		if err != nil {
			return nil, err
		}
		res, err := c.sendVia(ctx, via, r)
		if err != nil {
			return nil, err
		}
		if res.StatusCode == http.StatusOK || res.StatusCode == http.StatusPartialContent {
			if name := res.Header.Get("Server"); name != "" {
				c.server.Store(name)
			}
			return res, nil
		}
		failure, err := errorOf(r.Method, res)
		if err != nil {
			return nil, err
		}
		hasNewRoute, err := c.reroute(r, via, failure)
		if err != nil {
			return nil, err
		}
		if !hasNewRoute || n == maxRoutes {
			return nil, failure
		}
	}
}

func (c *Client) sendVia(ctx context.Context, via route, r Request) (*http.Response, error) {
	u := url.URL{Scheme: c.URL.Scheme, Host: via.host, Path: "/" + r.Bucket}
	if r.Key != "" {
		u.Path += "/" + r.Key
	}
	if via.hasBucketInHost {
		u.Host, u.Path = r.Bucket+"."+via.host, "/"+r.Key
	}
	u.RawPath, u.RawQuery = s3utils.EncodePath(u.Path), s3utils.QueryEncode(r.Query)
	sum := sha256.Sum256(r.Body)
	req := &http.Request{Method: cmp.Or(r.Method, http.MethodGet), URL: &u, Host: u.Host,
		Header: http.Header{"X-Amz-Content-Sha256": {hex.EncodeToString(sum[:])}, "User-Agent": {"catena-migrate"}}}
	maps.Copy(req.Header, r.Header)
	if len(r.Body) > 0 {
		digest := md5.Sum(r.Body)
		req.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(digest[:]))
		req.Body, req.ContentLength = io.NopCloser(bytes.NewReader(r.Body)), int64(len(r.Body))
	}
	if r.Open != nil {
		var err error
		if req.Body, req.ContentLength, err = r.Open(); err != nil {
			return nil, err
		}
		req.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	}
	if !r.IsUnsigned {
		req = signer.SignV4(*req, via.keys.Access, via.keys.Secret, via.keys.Token, via.region)
	}
	return c.Transport.RoundTrip(req.WithContext(ctx))
}

// open repeats a request until it has the head of a response.
func (c *Client) open(ctx context.Context, r Request) (res *http.Response, err error) {
	err = retry.Do(ctx, c.RetryFor, IsTemporary, func() error {
		res, err = c.Send(ctx, r)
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
		return fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return nil
}

// fetch repeats a request until it has a whole document.
func fetch[T any](ctx context.Context, c *Client, r Request) (document T, err error) {
	err = retry.Do(ctx, c.RetryFor, IsTemporary, func() error {
		res, err := c.Send(ctx, r)
		if err != nil {
			return err
		}
		document = *new(T)
		return decode(res, &document)
	})
	return document, err
}

// subresource is like fetch for a subresource. It returns the zero T if the server does not implement it.
func subresource[T any](ctx context.Context, c *Client, r Request, name string) (document T, err error) {
	if c.lacks(name) {
		return document, nil
	}
	r.Query.Set(name, "")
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

func (l bucketList) describe() (buckets []protocol.Bucket) {
	for _, b := range l.Buckets {
		created, _ := time.Parse(time.RFC3339, b.CreationDate) // zero stands for an unknown date
		buckets = append(buckets, protocol.Bucket{Name: b.Name, Created: created})
	}
	return buckets
}

// listedBuckets is the last listing of buckets. It is immutable.
type listedBuckets struct {
	first   string
	buckets map[string]protocol.Bucket
}

func (c *Client) remember(all protocol.Buckets) *listedBuckets {
	l := &listedBuckets{first: all.First, buckets: map[string]protocol.Bucket{}}
	for _, b := range all.Buckets {
		l.buckets[b.Name] = b
	}
	c.listed.Store(l)
	return l
}

// Created returns the date of a bucket at Connect or at the last call of Buckets, or zero if it is unknown.
func (c *Client) Created(name string) time.Time {
	return cmp.Or(c.listed.Load(), &listedBuckets{}).buckets[name].Created
}

// Buckets returns the names of the buckets that the keys can see. With ExportsAccounts, those are the buckets of all accounts.
func (c *Client) Buckets(ctx context.Context) (names []string, err error) {
	all, err := c.listBuckets(ctx)
	if err != nil {
		return nil, fmt.Errorf("list the %s's buckets: %w", c.Noun, err)
	}
	c.remember(all)
	for _, b := range all.Buckets {
		names = append(names, b.Name)
	}
	return names, nil
}

func (c *Client) listBuckets(ctx context.Context) (all protocol.Buckets, err error) {
	if c.exportsAccounts {
		return readExport[protocol.Buckets](ctx, c, protocol.ExportBuckets, "")
	}
	for query := (url.Values{}); ; {
		page, err := fetch[bucketList](ctx, c, Request{Query: query})
		if err != nil {
			return all, err
		}
		all.Buckets = append(all.Buckets, page.describe()...)
		if page.ContinuationToken == "" {
			return all, nil
		}
		if page.ContinuationToken == query.Get("continuation-token") {
			return all, errStuck
		}
		query.Set("continuation-token", page.ContinuationToken)
	}
}
