package consoletest

import (
	"crypto/md5"
	"encoding/base64"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7/pkg/signer"
	"github.com/stretchr/testify/require"
)

// Call sends a request to S3 as Root, which must succeed, and returns the body. target is like "bucket/key?tagging".
// headers alternates names and values.
func (s *Server) Call(t testing.TB, method, target, body string, headers ...string) string {
	t.Helper()
	req := newRequest(t, method, "http://"+s.Config.S3[0]+"/"+target, body, headers)
	sum := md5.Sum([]byte(body))
	req.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	req.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	page := roundTrip(t, signer.SignV4(*req, Root.Access, Root.Secret, "", s.Config.Region))
	require.Less(t, page.Status, http.StatusMultipleChoices, page.Body)
	return page.Body
}

// Visit sends an unsigned request for a URL to a listener, whatever host the URL names. It follows no redirect.
func Visit(t testing.TB, listener, method, url string, headers ...string) Page {
	t.Helper()
	req := newRequest(t, method, url, "", headers)
	req.URL.Host = listener
	return roundTrip(t, req)
}

func newRequest(t testing.TB, method, url, body string, headers []string) *http.Request {
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	require.NoError(t, err)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	return req
}

func roundTrip(t testing.TB, req *http.Request) Page {
	t.Helper()
	res, err := http.DefaultTransport.RoundTrip(req)
	require.NoError(t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	return Page{Status: res.StatusCode, Header: res.Header, Body: string(text)}
}
