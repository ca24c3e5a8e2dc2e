//go:build upgrade

package upgrade

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"
	"github.com/stretchr/testify/require"
)

const region = "us-east-1"

// A request goes to the S3 port. An SDK would hide the headers and documents that the tests compare.
type request struct {
	// target is the escaped path and the query.
	method, target string
	// headers has names and values in turn.
	headers []string
	body    []byte
	// keys sign the request. The default is those of the root, and empty keys make it anonymous.
	keys *credentials.Value
}

var httpClient = &http.Client{Timeout: patience, Transport: &http.Transport{DisableCompression: true, DisableKeepAlives: true}}

// send returns the response, whose body the caller must close. Like an SDK, it retries after 503.
func (h *host) send(r request) *http.Response {
	h.t.Helper()
	if r.keys == nil {
		r.keys = &credentials.Value{AccessKeyID: h.AccessKey, SecretAccessKey: h.SecretKey}
	}
	for end := time.Now().Add(time.Minute); ; {
		req, err := http.NewRequestWithContext(h.t.Context(), r.method, h.Endpoint()+r.target, bytes.NewReader(r.body))
		require.NoError(h.t, err)
		req.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
		for i := 0; i < len(r.headers); i += 2 {
			req.Header.Set(r.headers[i], r.headers[i+1])
		}
		resp, err := httpClient.Do(signer.SignV4(*req, r.keys.AccessKeyID, r.keys.SecretAccessKey, r.keys.SessionToken, region))
		require.NoError(h.t, err, h.bin.name)
		if resp.StatusCode != http.StatusServiceUnavailable || time.Now().After(end) {
			return resp
		}
		resp.Body.Close()
		time.Sleep(time.Second)
	}
}

// A response has been read to its end.
type response struct {
	*http.Response
	text string
}

func (h *host) ask(r request) response {
	h.t.Helper()
	resp := h.send(r)
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	require.NoError(h.t, err, "%s: %s %s", h.bin.name, r.method, r.target)
	return response{resp, string(b)}
}

// element returns the text of the first XML element with a name, or "".
func (r response) element(name string) (text string) {
	for d := xml.NewDecoder(strings.NewReader(r.text)); ; {
		token, err := d.Token()
		if err != nil {
			return ""
		}
		if start, ok := token.(xml.StartElement); ok && start.Name.Local == name && d.DecodeElement(&text, &start) == nil {
			return text
		}
	}
}

// do sends a request as the root, and requires success.
func (h *host) do(method, target string, body []byte, headers ...string) response {
	h.t.Helper()
	resp := h.ask(request{method: method, target: target, body: body, headers: headers})
	require.True(h.t, resp.StatusCode < 300 && resp.element("Code") == "", "%s: %s %s: %s %.500s", h.bin.name, method, target, resp.Status, resp.text)
	return resp
}

// with returns a copy of some headers, and more.
func with(headers []string, more ...string) []string { return slices.Concat(headers, more) }

// head returns the headers of an object, with its checksum.
func (h *host) head(o *object) http.Header {
	h.t.Helper()
	return h.do("HEAD", o.target(), nil, with(o.customerKey, "X-Amz-Checksum-Mode", "ENABLED")...).Header
}

// configure puts a document, such as the tags of an object.
func (h *host) configure(target, document string) {
	h.t.Helper()
	h.do("PUT", target, []byte(document), "Content-MD5", contentMD5(document))
}

func contentMD5(document string) string {
	sum := md5.Sum([]byte(document))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// sdk returns a client for listings.
func (h *host) sdk() *minio.Client {
	c, err := minio.New(h.S3, &minio.Options{Creds: credentials.NewStaticV4(h.AccessKey, h.SecretKey, ""), Region: region})
	require.NoError(h.t, err)
	return c
}
