package replicate_test

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/md5"
	"fmt"
	"io"
	"maps"
	"mime"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
	"golang.org/x/text/unicode/norm"

	"catena/cmd/internal/replicate"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/s3test"
)

// cloud has the traits of a provider, as its documents and its users describe them. None was observed at the provider itself.
type cloud struct {
	// host is the name of its S3 API, without a bucket. region is empty if any is accepted.
	host, region string
	// lacks has the subresources and the prefixes of headers that get the status refusal.
	lacks   []string
	refusal int
	// throttling is the status for a request that comes too soon.
	throttling int
	// unpacks has the encodings that are removed for a request that does not accept them.
	unpacks []string
	// decodesText reads metadata as Latin-1 and by RFC 2047, and returns it encoded. refusesText accepts only ASCII.
	decodesText, refusesText bool
	// encryptsAll confirms that for each object, and namesEncryption only for the bucket.
	encryptsAll, namesEncryption bool
	needsEqualParts, hasOwnETags bool
	normalizesKeys, refusesPaths bool
	addsCacheHeaders             bool
}

const defaultEncryption = "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm>" +
	"</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"

var (
	multipartETag = regexp.MustCompile(`[0-9a-f]{32}-\d+`)
	listedClass   = regexp.MustCompile(`(<Key>(.*?)</Key>.*?<StorageClass>)STANDARD`)
)

var clouds = map[string]cloud{
	"amazon": {host: "s3.eu-west-1.amazonaws.com", region: "eu-west-1", throttling: 503, decodesText: true, encryptsAll: true},
	"r2": {
		host: "0123456789abcdef0123456789abcdef.r2.cloudflarestorage.com", throttling: 429, refusal: 501,
		lacks:   []string{"tagging", "X-Amz-Tagging", "X-Amz-Website", "X-Amz-Server-Side", "X-Amz-Bucket-Object-Lock", "X-Amz-Object-Lock"},
		unpacks: []string{"gzip", "br"}, decodesText: true, namesEncryption: true, needsEqualParts: true, normalizesKeys: true,
	},
	"b2": {
		host: "s3.us-west-004.backblazeb2.com", region: "us-west-004", throttling: 503, refusal: 400,
		lacks: []string{"replication", "X-Amz-Tagging", "X-Amz-Website", "X-Amz-Checksum", "If-Match", "If-None-Match"},
	},
	"google": {
		host: "storage.googleapis.com", throttling: 429, refusal: 400,
		lacks:   []string{"tagging", "replication", "encryption", "object-lock", "X-Amz-Server-Side"},
		unpacks: []string{"gzip"}, refusesText: true, hasOwnETags: true, addsCacheHeaders: true,
	},
	"alibaba": {host: "oss-cn-hangzhou.aliyuncs.com", throttling: 503, refusesPaths: true},
}

func (c cloud) keepsTags() bool {
	return !slices.Contains(c.lacks, "tagging") && !slices.Contains(c.lacks, "X-Amz-Tagging")
}

func (c cloud) keepsLocks() bool {
	return !slices.Contains(c.lacks, "object-lock") && !slices.Contains(c.lacks, "X-Amz-Object-Lock")
}

// cloudMock gives the traits of a cloud to the target of a world.
type cloudMock struct {
	cloud
	mu       sync.Mutex
	requests int
	// writes counts the objects that each key has got. The next write of a key in cooling is throttled.
	writes  map[string]int
	cooling map[string]bool
	// parts has the sizes of the parts by upload and number.
	parts map[string]map[int]int64
	// spellings has the last spelling of each normalized key, and classes the storage class of each key.
	spellings, classes map[string]string
	isRestored         bool
}

// useCloud puts a mock in front of the target. The source then reaches the mock under any host name, and nothing else.
func (w *world) useCloud(c cloud) *cloudMock {
	m := &cloudMock{
		cloud: c, writes: map[string]int{}, cooling: map[string]bool{}, parts: map[string]map[int]int64{},
		spellings: map[string]string{}, classes: map[string]string{},
	}
	w.inject(m.serve)
	w.restart(w.dialMock)
	return m
}

func (w *world) dialMock(cfg *replicate.Config) {
	cfg.Connect = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, w.proxy.Listener.Addr().String())
	}
}

// addCloud adds the target by the address that its provider shows.
func (w *world) addCloud(c cloud, r rule.Rule) replicate.PutResult {
	w.t.Helper()
	wanted := w.replication(r)
	wanted.Target.Endpoint = "http://" + bucket + "." + c.host
	out, err := w.put(wanted)
	if err != nil {
		w.t.Fatal(err)
	}
	return out
}

func (m *cloudMock) written() map[string]int {
	m.mu.Lock()
	defer m.mu.Unlock()
	writes := maps.Clone(m.writes)
	maps.DeleteFunc(writes, func(key string, _ int) bool { return strings.HasPrefix(key, ".catena") })
	return writes
}

func (m *cloudMock) serve(out http.ResponseWriter, r *http.Request, next http.Handler) {
	if r.Host == bucket+"."+m.host {
		r.URL.Path = "/" + bucket + r.URL.Path
	} else if r.URL.Path == "/" {
		refuse(out, http.StatusMethodNotAllowed, "MethodNotAllowed")
		return
	} else if m.refusesPaths || r.Host != m.host {
		refuse(out, http.StatusForbidden, "SecondLevelDomainForbidden")
		return
	}
	body, _ := io.ReadAll(r.Body) // the target refuses a part of one
	r.Body = io.NopCloser(bytes.NewReader(body))
	key := strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, "/"+bucket), "/")
	m.mu.Lock()
	defer m.mu.Unlock()
	if status, code := m.check(r, key); status != 0 {
		refuse(out, status, code)
		return
	}
	if m.namesEncryption && r.URL.Query().Has("encryption") {
		fmt.Fprint(out, defaultEncryption)
		return
	}
	if last, ok := m.spellings[norm.NFC.String(key)]; ok && m.normalizesKeys && !endsWrite(r, key) {
		key = last
	} else if ok && m.normalizesKeys && last != key {
		forward(&http.Request{Method: http.MethodDelete, URL: new(*r.URL), Header: http.Header{"X-Amz-Content-Sha256": {"UNSIGNED-PAYLOAD"}}}, last, next)
	}
	m.translate(r, key)
	res := forward(r, key, next)
	if res.Code == http.StatusOK && endsWrite(r, key) {
		m.writes[key]++
		m.cooling[key], m.spellings[norm.NFC.String(key)] = true, key
	}
	m.present(out, r, key, res)
}

func endsWrite(r *http.Request, key string) bool {
	return key != "" && (r.Method == http.MethodPut && r.URL.RawQuery == "" || r.Method == http.MethodPost && r.URL.Query().Has("uploadId"))
}

// forward signs a changed request again, and sends it to the target.
func forward(r *http.Request, key string, next http.Handler) *httptest.ResponseRecorder {
	r.Host, r.URL.Path = "store", "/"+bucket+"/"+key
	r.URL.RawPath = s3utils.EncodePath(r.URL.Path)
	res := httptest.NewRecorder()
	next.ServeHTTP(res, signer.SignV4(*r, s3test.AccessKey, s3test.SecretKey, "", "us-east-1"))
	return res
}

// check returns the status and the code of a refusal, or zero.
func (m *cloudMock) check(r *http.Request, key string) (int, string) {
	query := r.URL.Query()
	if m.requests++; m.requests%5 == 0 || m.cooling[key] && endsWrite(r, key) {
		delete(m.cooling, key)
		return m.throttling, "SlowDown"
	}
	if !strings.Contains(r.Header.Get("Authorization"), "/"+m.region) {
		return http.StatusBadRequest, "AuthorizationHeaderMalformed"
	}
	for name, values := range r.Header {
		if slices.ContainsFunc(m.lacks, func(lack string) bool { return query.Has(lack) || strings.HasPrefix(name, lack) }) {
			return m.refusal, "NotImplemented"
		}
		if m.refusesText && strings.HasPrefix(name, "X-Amz-Meta-") && !isASCII(values[0]) {
			return http.StatusBadRequest, "InvalidArgument"
		}
	}
	sizes := m.parts[query.Get("uploadId")]
	for n, size := range sizes {
		if m.needsEqualParts && r.Method == http.MethodPost && (size > sizes[1] || size < sizes[1] && n < len(sizes)) {
			return http.StatusBadRequest, "InvalidPart"
		}
	}
	if r.Method == http.MethodGet && len(query) == 0 && m.classes[key] == "DEEP_ARCHIVE" && !m.isRestored {
		return http.StatusForbidden, "InvalidObjectState"
	}
	return 0, ""
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r > '~' })
}

// translate makes the target behind the mock keep what the cloud would.
func (m *cloudMock) translate(r *http.Request, key string) {
	query := r.URL.Query()
	if n, err := strconv.Atoi(query.Get("partNumber")); err == nil {
		if m.parts[query.Get("uploadId")] == nil {
			m.parts[query.Get("uploadId")] = map[int]int64{}
		}
		m.parts[query.Get("uploadId")][n] = r.ContentLength
	}
	if key == "" && r.Method == http.MethodPut && len(query) == 0 { // the target has one region
		r.Body, r.ContentLength = http.NoBody, 0
		r.Header.Del("Content-MD5")
		r.Header.Del("Content-Length")
		r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	}
	if !m.keepsLocks() {
		r.Header.Del("X-Amz-Bucket-Object-Lock-Enabled")
	}
	if key == "" || !(r.Method == http.MethodPut && len(query) == 0 || query.Has("uploads")) {
		return
	}
	m.classes[key] = r.Header.Get("X-Amz-Storage-Class")
	r.Header.Del("X-Amz-Storage-Class")
	if m.encryptsAll {
		r.Header.Set("X-Amz-Server-Side-Encryption", "AES256")
	}
	for name, values := range r.Header {
		if m.decodesText && strings.HasPrefix(name, "X-Amz-Meta-") {
			var latin []rune
			for _, b := range []byte(values[0]) {
				latin = append(latin, rune(b))
			}
			values[0], _ = new(mime.WordDecoder).DecodeHeader(string(latin))
		}
	}
}

// present sends the response of the target as the cloud would.
func (m *cloudMock) present(out http.ResponseWriter, r *http.Request, key string, res *httptest.ResponseRecorder) {
	h, body := out.Header(), res.Body.Bytes()
	maps.Copy(h, res.Header())
	h.Set("Server", "mock")
	h.Del("X-Amz-Bucket-Region") // it is that of the target, to which a client would turn after an error
	if r.URL.Query().Has("list-type") {
		h.Del("Content-Length")
		body = listedClass.ReplaceAllFunc(body, func(entry []byte) []byte {
			parts := listedClass.FindSubmatch(entry)
			return fmt.Appendf(nil, "%s%s", parts[1], cmp.Or(m.classes[string(parts[2])], "STANDARD"))
		})
	}
	if m.hasOwnETags {
		h.Set("Etag", multipartETag.ReplaceAllStringFunc(h.Get("Etag"), func(etag string) string { return fmt.Sprintf("%x", md5.Sum([]byte(etag))) }))
	}
	if isRead := (r.Method == http.MethodGet || r.Method == http.MethodHead) && r.URL.RawQuery == ""; !isRead || res.Code >= 300 {
		if m.hasOwnETags {
			h.Del("Content-Length")
			body = multipartETag.ReplaceAllFunc(body, func(etag []byte) []byte { return fmt.Appendf(nil, "%x", md5.Sum(etag)) })
		}
		out.WriteHeader(res.Code)
		_, _ = out.Write(body)
		return
	}
	h.Set("Content-Length", res.Header().Get("Content-Length"))
	h.Set("X-Amz-Storage-Class", m.classes[key])
	for name, values := range h {
		if m.decodesText && strings.HasPrefix(name, "X-Amz-Meta-") {
			values[0] = mime.QEncoding.Encode("UTF-8", values[0])
		}
	}
	if m.addsCacheHeaders {
		h.Set("Expires", time.Now().UTC().Format(http.TimeFormat))
		if h.Get("Cache-Control") == "" {
			h.Set("Cache-Control", "private, max-age=0")
		}
	}
	status, body := res.Code, res.Body.Bytes()
	if encoding := h.Get("Content-Encoding"); slices.Contains(m.unpacks, encoding) && !strings.Contains(r.Header.Get("Accept-Encoding"), encoding) {
		h.Del("Content-Encoding")
		h.Del("Content-Length")
		h.Del("Content-Range")
		h.Set("Etag", "W/"+h.Get("Etag"))
		status, body = http.StatusOK, unpack(body)
	}
	out.WriteHeader(status)
	out.(http.Flusher).Flush() // or the server adds a length
	_, _ = out.Write(body)
}

// unpack returns other bytes than it gets, also for the encodings that it does not know.
func unpack(packed []byte) []byte {
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return []byte("unpacked")
	}
	text, _ := io.ReadAll(r)
	return text
}
