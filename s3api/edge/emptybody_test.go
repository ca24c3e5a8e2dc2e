package edge

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"catena/s3api/edge/head"
	"catena/s3api/sigv4"

	"github.com/stretchr/testify/require"
)

// Proxies frame an empty body in their own way.
func TestEmptyBodyAfterAProxy(t *testing.T) {
	addr, _ := start(t, Config{Handler: func(_ context.Context, req *Request) (*Response, error) {
		_, err := req.Body.Finish()
		return &Response{}, err
	}})
	s := sigv4.Signer{AccessKey: testKey, SecretKey: testSecret, Time: time.Now(), SignedHeaders: []string{"content-length", "host"}}
	for _, method := range []string{"GET", "HEAD", "DELETE", "PUT"} {
		request := sigv4.Unsigned{Method: method, Target: "/bkt/k", Host: addr, Fields: head.Fields{{Name: "content-length", Value: "0"}}}
		resp, body := dial(t, addr).do(t, method, unsigned(method, addr, s.Presign(request, time.Hour)))
		require.Equal(t, 200, resp.StatusCode, "%s without its signed length: %s", method, body)
	}
	for _, line := range []string{"GET /bkt/k", "DELETE /bkt/k", "POST /bkt/k?uploads="} {
		method, target, _ := strings.Cut(line, " ")
		c, start := dial(t, addr), signed(method, addr, target, "", "Transfer-Encoding: chunked")
		resp, body := c.do(t, method, start+"0\r\n\r\n")
		require.Equal(t, 200, resp.StatusCode, "%s: %s", line, body)

		inner := signed("DELETE", addr, "/bkt/other", "")
		_, body = c.do(t, method, start+fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(inner), inner))
		require.Contains(t, body, "<Code>UnexpectedContent</Code>", line)
		c.atEnd(t)
	}
}
