package siege

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// Target is the server under attack, with the keys and URLs that the attacker has.
type Target struct {
	// S3 and Admin are the listeners' addresses.
	S3, Admin string
	// AccessKey and SecretKey are a valid pair. Few attacks use it.
	AccessKey, SecretKey string
	// GetURL and PutURL are presigned URLs of objects in Bucket.
	Bucket         string
	GetURL, PutURL *url.URL
	// ListURL is a presigned URL of a listing that is expensive for the server.
	ListURL *url.URL
	// Dial opens a connection to one of the two addresses.
	Dial func(ctx context.Context, addr string) (net.Conn, error) `json:"-"`
}

// leakedSize is the size of the object behind GetURL. It exceeds all buffers between the server and
// a client that does not read.
const leakedSize = 32 << 20

// Prepare creates buckets, objects and the leaked URLs. It checks that GetURL and PutURL work.
func Prepare(ctx context.Context, s3, admin, accessKey, secretKey string) (Target, error) {
	t := Target{S3: s3, Admin: admin, AccessKey: accessKey, SecretKey: secretKey, Bucket: "leaked"}
	c, err := minio.New(s3, &minio.Options{Creds: credentials.NewStaticV4(accessKey, secretKey, ""), Region: "us-east-1"})
	if err != nil {
		return t, err
	}
	err = c.MakeBucket(ctx, t.Bucket, minio.MakeBucketOptions{})
	if err != nil && minio.ToErrorResponse(err).Code != minio.BucketAlreadyOwnedByYou {
		return t, fmt.Errorf("siege: make bucket: %w", err)
	}
	body := bytes.NewReader(make([]byte, leakedSize))
	if _, err := c.PutObject(ctx, t.Bucket, "large", body, leakedSize, minio.PutObjectOptions{DisableMultipart: true}); err != nil {
		return t, fmt.Errorf("siege: put large object: %w", err)
	}
	if t.GetURL, err = c.PresignedGetObject(ctx, t.Bucket, "large", 24*time.Hour, nil); err != nil {
		return t, err
	}
	if t.PutURL, err = c.PresignedPutObject(ctx, t.Bucket, "upload", 24*time.Hour); err != nil {
		return t, err
	}
	if t.ListURL, err = prepareListing(ctx, c); err != nil {
		return t, err
	}
	for method, u := range map[string]*url.URL{http.MethodGet: t.GetURL, http.MethodPut: t.PutURL} {
		if err := checkURL(ctx, method, u); err != nil {
			return t, err
		}
	}
	return t.From("127.0.0.1"), nil
}

func checkURL(ctx context.Context, method string, u *url.URL) error {
	req, err := http.NewRequestWithContext(ctx, method, u.String(), nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return fmt.Errorf("siege: leaked URL: %w", err)
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		return fmt.Errorf("siege: leaked URL: %s returned %d: %v", method, resp.StatusCode, err)
	}
	return nil
}

// From returns a copy of the target whose connections come from the given loopback address.
func (t Target) From(source string) Target {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}, Timeout: 10 * time.Second, KeepAlive: -1}
	t.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return d.DialContext(ctx, "tcp", addr) }
	return t
}

// presigned returns the head of a request for a leaked URL.
func presigned(method string, u *url.URL, length int64) []byte {
	return fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n", method, u.RequestURI(), u.Host, length)
}

// signed returns the head of a request that is signed with secretKey, for a body with the given
// length and digests.
func (t *Target) signed(method, path, secretKey string, length int, digests http.Header) []byte {
	req, err := http.NewRequest(method, "http://"+t.S3+path, nil)
	if err != nil {
		panic("siege: request of its own: " + err.Error())
	}
	req.Header = digests.Clone()
	req = signer.SignV4(*req, t.AccessKey, secretKey, "", "us-east-1")
	head := bytes.NewBuffer(fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n", method, req.URL.RequestURI(), t.S3, length))
	_ = req.Header.Write(head) // a buffer never fails
	head.WriteString("\r\n")
	return head.Bytes()
}

// digestsOf returns the headers with the digests of a body.
func digestsOf(body []byte) http.Header {
	sha, md := sha256.Sum256(body), md5.Sum(body)
	return http.Header{
		"X-Amz-Content-Sha256": {hex.EncodeToString(sha[:])},
		"Content-Md5":          {base64.StdEncoding.EncodeToString(md[:])},
	}
}
