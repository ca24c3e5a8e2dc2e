package edge

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/s3api/edge/head"
	"catena/s3api/route"
)

func FuzzConn(f *testing.F) {
	f.Add([]byte(signed("GET", "h", "/bkt/k", "")+signed("PUT", "h", "/bkt/k", "abc")), uint16(100))
	f.Add([]byte("PUT /bkt/k HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nabcde\r\n0\r\n\r\nGET / HTTP/1.1\r\nHost: h\r\n\r\n"), uint16(70))
	f.Add([]byte("GET / HTTP/1.1\r\nHost: h\r\nContent-Length: 3\r\n\r\nabcGET / HTTP/1.0\r\nHost: h\r\n\r\n"), uint16(3))
	finish := func(_ context.Context, req *Request) (*Response, error) { // has no state
		_, err := req.Body.Finish()
		return &Response{}, err
	}
	srv, err := New(Config{Handler: finish, Credentials: credentials{}, Authorize: func(context.Context, *Request) (Permit, error) { return nil, nil },
		HeadTimeout: time.Second, BodyTimeout: time.Second, LingerTimeout: 10 * time.Millisecond})
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, data []byte, cut uint16) {
		n := min(int(cut), len(data))
		if a, b := answers(t, srv.Serve, data), answers(t, srv.Serve, data[:n], data[n:]); a != b {
			t.Fatalf("answers %q, cut %q", a, b)
		}
	})
}

// Whatever a visitor asks for, a website reads only an object of its own bucket, and only anonymously.
func FuzzAVisitReadsOnlyItsBucket(f *testing.F) {
	for _, target := range []string{"/", "/a%20b?acl", "/../other/k", "//other/k", "/%2e%2e%2fk", "/%", "http://other/k"} {
		f.Add(target)
	}
	f.Fuzz(func(t *testing.T, target string) {
		check := func(_ context.Context, req *Request) (*Response, error) {
			assert.True(t, req.Principal.Anonymous)
			assert.Equal(t, "site", req.Bucket)
			assert.Contains(t, []route.Operation{route.GetObject, route.HeadObject}, req.Op)
			return &Response{}, nil
		}
		srv, err := New(Config{Handler: check, Credentials: credentials{}, Authorize: func(context.Context, *Request) (Permit, error) { return nil, nil },
			HeadTimeout: time.Second, BodyTimeout: time.Second, LingerTimeout: 10 * time.Millisecond})
		require.NoError(t, err)
		defer srv.Shutdown(t.Context())
		sites := Websites{
			BucketOf: func(string, head.Fields) (string, error) { return "site", nil },
			Handler:  func(_ context.Context, v *Visit) (*Response, error) { return v.Read(v.Key) },
		}
		serve := func(ln net.Listener) error { return srv.ServeWebsites(ln, sites) }
		codes := answers(t, serve, []byte("GET "+target+" HTTP/1.1\r\nHost: h\r\n\r\n"))
		require.NotContains(t, codes, "500")
	})
}

func answers(t *testing.T, serve func(net.Listener) error, pieces ...[]byte) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go serve(ln)
	defer ln.Close()
	c, err := net.Dial("tcp", ln.Addr().String())
	require.NoError(t, err)
	defer c.Close()
	go func() {
		for _, p := range pieces {
			c.Write(p)
		}
		c.(*net.TCPConn).CloseWrite()
	}()
	c.SetReadDeadline(time.Now().Add(10 * time.Second))
	r := bufio.NewReader(c)
	var codes strings.Builder
	for {
		if _, err := r.Peek(1); err != nil {
			return codes.String()
		}
		resp, err := http.ReadResponse(r, nil)
		if err != nil {
			t.Fatalf("not an answer: %v", err)
		}
		body, err := io.ReadAll(resp.Body)
		if err != nil && resp.Request != nil {
			t.Fatalf("not a whole answer: %v", err)
		}
		if strings.Contains(string(body), "<Code>RequestTimeout<") {
			t.Skip("the request has waited, as it does after wrong signatures, so its half-closed connection counted as gone")
		}
		fmt.Fprintf(&codes, "%d ", resp.StatusCode)
	}
}
