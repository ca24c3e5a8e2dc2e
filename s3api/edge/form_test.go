package edge

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"catena/s3api/edge/head"
	"catena/s3api/sigv4"

	miniosigner "github.com/minio/minio-go/v7/pkg/signer"
	"github.com/stretchr/testify/require"
)

// formOf returns a request with a signed form.
func formOf(key string, size int, lines ...string) string {
	policy := base64.StdEncoding.EncodeToString([]byte(
		`{"expiration": "2100-01-01T00:00:00Z", "conditions": [{"bucket": "bkt"}, {"acl": "private"}, {"key": "` + key + `"}]}`))
	body := ""
	for _, f := range [][2]string{
		{"key", key}, {"acl", "private"}, {"policy", policy}, {"AWSAccessKeyId", testKey},
		{"signature", miniosigner.PostPresignSignatureV2(policy, testSecret)}, {"file", strings.Repeat("x", size)},
	} {
		body += fmt.Sprintf("--B\r\nContent-Disposition: form-data; name=%q\r\n\r\n%s\r\n", f[0], f[1])
	}
	body += "--B--\r\n"
	lines = append(lines, "Host: "+host, "Content-Type: multipart/form-data; boundary=B", fmt.Sprint("Content-Length: ", len(body)))
	return "POST /bkt?x-amz-acl=public-read HTTP/1.1\r\n" + strings.Join(lines, "\r\n") + "\r\n\r\n" + body
}

func TestFormBecomesAnOrdinaryRequest(t *testing.T) {
	var seen *Request
	receive := func(_ context.Context, req *Request) (*Response, error) {
		seen = req
		d, err := req.Body.Finish()
		return &Response{Body: fmt.Append(nil, d.Length)}, err
	}
	inBubble(t, Config{Handler: receive, MaxXMLBody: 1000}, func(t *testing.T, p *pipes, _ *Server) {
		c := p.dial(t)
		for range 2 { // the connection can be reused
			_, size := c.do(t, "POST", formOf("a/b", 200_000, "Referer: r", "x-amz-tagging: a=b", "If-None-Match: *"))
			require.Equal(t, "200000", size)
		}
		require.Equal(t, head.Fields{{Name: "x-amz-acl", Value: "private"}, {Name: "referer", Value: "r"}}, seen.Header)
		require.Equal(t, []any{"a/b", testKey, sigv4.AuthFormV2}, []any{seen.Key, seen.Principal.AccessKey, seen.Auth})
		require.Empty(t, seen.Query)
		require.Zero(t, seen.ex.bodyMemory(), "a file is not a document")
	})
}

func TestStalledFieldsDoNotBlockOthers(t *testing.T) {
	inBubble(t, Config{Handler: only(&Response{}, nil), MaxRequests: 64}, func(t *testing.T, p *pipes, srv *Server) {
		start, _, _ := strings.Cut(formOf("k", 1), "AWSAccessKeyId")
		for range 100 {
			c := p.dial(t)
			go io.WriteString(c, start)
			go io.Copy(io.Discard, c)
			synctest.Wait()
		}
		began := time.Now()
		resp, _ := p.dial(t).do(t, "GET", signed("GET", host, "/bkt/k", ""))
		require.Equal(t, 200, resp.StatusCode)
		require.Zero(t, time.Since(began))
	})
}

func TestSharedFormIsOnePartyInTheBacklog(t *testing.T) {
	withUploader(t, func(u uploader) {
		for i := range maxBacklog {
			u.begin(1, fmt.Sprintf("10.%d.%d.1", i/256, i%256), formOf("disk", 1))
		}
		time.Sleep(2 * backlogAge)
		for request, want := range map[string]int{formOf("disk", 2*maxExemptBody): 503, formOf("quick", 2*maxExemptBody): 200} {
			c := u.p.dial(u.t)
			c.SetReadDeadline(time.Now().Add(time.Second))
			go io.WriteString(c, request)
			resp, _ := c.read(u.t, "POST")
			require.Equal(u.t, want, resp.StatusCode)
		}
	})
}
