package bench

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// Object identifies an object and its content.
type Object struct {
	Key  string
	Seed uint64
	Size int64
}

// Page is a page of a listing.
type Page struct {
	Keys []string
	// Next is the token for the next page, or empty for the last page.
	Next string
}

// Store has the operations of an endpoint. Each checks the response.
type Store interface {
	// EnsureBucket creates the bucket if it does not exist. made reports whether it did.
	EnsureBucket(ctx context.Context) (made bool, err error)
	RemoveBucket(ctx context.Context) error
	Put(ctx context.Context, o Object) error
	// Get reads the object. It returns ErrCorrupt if a byte is wrong.
	Get(ctx context.Context, o Object, buf []byte) error
	// Head checks the size.
	Head(ctx context.Context, o Object) error
	Delete(ctx context.Context, key string) error
	DeleteMany(ctx context.Context, keys []string) error
	List(ctx context.Context, prefix, token string) (Page, error)
	// Multipart uploads the parts of an object one after the other.
	Multipart(ctx context.Context, o Object, partSize int64) error
}

// errorCode returns the S3 code of an error, or the kind of the error if there is no S3 code.
func errorCode(err error) string {
	var s3 minio.ErrorResponse
	var netErr net.Error
	switch {
	case errors.Is(err, ErrCorrupt):
		return "Corrupt"
	case errors.Is(err, context.DeadlineExceeded) || errors.As(err, &netErr) && netErr.Timeout():
		return "Timeout"
	case errors.As(err, &s3) && s3.Code != "":
		return s3.Code
	case errors.As(err, &s3):
		return fmt.Sprintf("HTTP%d", s3.StatusCode)
	case errors.As(err, &netErr) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF):
		return "Network"
	}
	return "Other"
}

// s3Store is a Store over minio-go.
type s3Store struct {
	c        minio.Core
	bucket   string
	unsigned bool
	sse      encrypt.ServerSide // nil for none
}

var dial = (&net.Dialer{Timeout: 10 * time.Second}).DialContext

func (t Target) tlsConfig() *tls.Config {
	return &tls.Config{InsecureSkipVerify: t.Insecure, MinVersion: tls.VersionTLS12}
}

// newS3Store returns a Store for a target. It does not retry, because errors are part of the
// result.
func newS3Store(t Target, s Settings, dial func(ctx context.Context, network, address string) (net.Conn, error)) (*s3Store, error) {
	tr := &http.Transport{
		DialContext: dial,
		// Allow an idle connection per worker. Otherwise, many requests would need a new one.
		MaxIdleConns: 2 * s.Concurrency, MaxIdleConnsPerHost: 2 * s.Concurrency,
		IdleConnTimeout: time.Minute, TLSHandshakeTimeout: 10 * time.Second,
		DisableCompression: true, WriteBufferSize: 64 << 10, ReadBufferSize: 64 << 10,
		TLSClientConfig: t.tlsConfig(),
	}
	var transport http.RoundTripper = tr
	if s.ExpectContinue {
		tr.ExpectContinueTimeout, transport = s.Timeout, expectContinue{tr}
	}
	core, err := minio.NewCore(t.Endpoint, &minio.Options{
		Creds: credentials.NewStaticV4(t.AccessKey, t.SecretKey, ""), Secure: t.TLS, Transport: timeoutTransport{transport, s.Timeout},
		Region: "us-east-1", BucketLookup: minio.BucketLookupPath, MaxRetries: 1,
	})
	if err != nil {
		return nil, fmt.Errorf("endpoint %s: %w", t.Endpoint, err)
	}
	store := &s3Store{c: *core, bucket: s.Bucket, unsigned: s.UnsignedPayload}
	if s.SSE {
		store.sse = encrypt.NewSSE()
	}
	return store, nil
}

// expectContinue sends the body of a PUT only after the server has asked for it.
type expectContinue struct{ next http.RoundTripper }

func (e expectContinue) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Method == http.MethodPut && req.ContentLength > 0 {
		req = req.Clone(req.Context())
		req.Header.Set("Expect", "100-continue")
	}
	return e.next.RoundTrip(req)
}

func (s *s3Store) EnsureBucket(ctx context.Context) (bool, error) {
	ok, err := s.c.BucketExists(ctx, s.bucket)
	if err != nil || ok {
		return false, err
	}
	return true, s.c.MakeBucket(ctx, s.bucket, minio.MakeBucketOptions{})
}

func (s *s3Store) RemoveBucket(ctx context.Context) error { return s.c.RemoveBucket(ctx, s.bucket) }

func (s *s3Store) Put(ctx context.Context, o Object) error {
	info, err := s.c.Client.PutObject(ctx, s.bucket, o.Key, &content{seed: o.Seed, size: o.Size}, o.Size,
		minio.PutObjectOptions{ContentType: "application/octet-stream", DisableMultipart: true, DisableContentSha256: s.unsigned, ServerSideEncryption: s.sse})
	if err == nil && info.ETag == "" {
		return errors.New("bench: response to PUT has no ETag")
	}
	return err
}

func (s *s3Store) Get(ctx context.Context, o Object, buf []byte) error {
	body, _, _, err := s.c.GetObject(ctx, s.bucket, o.Key, minio.GetObjectOptions{})
	if err != nil {
		return err
	}
	defer body.Close()
	return verify(body, o.Seed, o.Size, buf)
}

func (s *s3Store) Head(ctx context.Context, o Object) error {
	info, err := s.c.StatObject(ctx, s.bucket, o.Key, minio.StatObjectOptions{})
	if err == nil && info.Size != o.Size {
		return fmt.Errorf("%w: HEAD returns a size of %d bytes, want %d", ErrCorrupt, info.Size, o.Size)
	}
	return err
}

func (s *s3Store) Delete(ctx context.Context, key string) error {
	return s.c.RemoveObject(ctx, s.bucket, key, minio.RemoveObjectOptions{})
}

func (s *s3Store) DeleteMany(ctx context.Context, keys []string) error {
	in := make(chan minio.ObjectInfo, len(keys))
	for _, k := range keys {
		in <- minio.ObjectInfo{Key: k}
	}
	close(in)
	var first error
	for e := range s.c.RemoveObjects(ctx, s.bucket, in, minio.RemoveObjectsOptions{}) {
		if first == nil {
			first = e.Err
		}
	}
	return first
}

// List returns a page. minio-go's call has no context, but the transport has a timeout.
func (s *s3Store) List(ctx context.Context, prefix, token string) (Page, error) {
	if err := ctx.Err(); err != nil { // ends a listing with endless pages
		return Page{}, err
	}
	res, err := s.c.ListObjectsV2(s.bucket, prefix, "", token, "", 1000)
	if err != nil {
		return Page{}, err
	}
	p := Page{Keys: make([]string, len(res.Contents))}
	for i, o := range res.Contents {
		p.Keys[i] = o.Key
	}
	if res.IsTruncated {
		if res.NextContinuationToken == "" {
			return Page{}, errors.New("bench: truncated page has no token")
		}
		p.Next = res.NextContinuationToken
	}
	return p, nil
}

func (s *s3Store) Multipart(ctx context.Context, o Object, partSize int64) error {
	id, err := s.c.NewMultipartUpload(ctx, s.bucket, o.Key, minio.PutObjectOptions{ContentType: "application/octet-stream", ServerSideEncryption: s.sse})
	if err != nil {
		return err
	}
	var parts []minio.CompletePart
	for off := int64(0); off < o.Size; off += partSize {
		n := min(partSize, o.Size-off)
		body := io.NewSectionReader(&content{seed: o.Seed, size: o.Size}, off, n)
		p, err := s.c.PutObjectPart(ctx, s.bucket, o.Key, id, len(parts)+1, body, n, minio.PutObjectPartOptions{DisableContentSha256: s.unsigned})
		if err != nil {
			_ = s.c.AbortMultipartUpload(ctx, s.bucket, o.Key, id) // best effort
			return err
		}
		parts = append(parts, minio.CompletePart{PartNumber: len(parts) + 1, ETag: p.ETag})
	}
	_, err = s.c.CompleteMultipartUpload(ctx, s.bucket, o.Key, id, parts, minio.PutObjectOptions{})
	return err
}

// keysOf calls each with every page of keys with a prefix.
func keysOf(ctx context.Context, s Store, prefix string, each func([]string) error) error {
	for token := ""; ; {
		p, err := s.List(ctx, prefix, token)
		if err != nil {
			return err
		}
		if len(p.Keys) > 0 {
			if err := each(p.Keys); err != nil {
				return err
			}
		}
		if token = p.Next; token == "" {
			return nil
		}
	}
}
