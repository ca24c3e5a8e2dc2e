package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/harness"
)

const switchOffAdvice = "You may switch off the source"

// s3Side is a side of a migration, as a client sees it.
type s3Side struct {
	addr, access, secret, region string
	// hidesLockedDates makes describe omit the dates of versions in compliance mode, which SeaweedFS changes.
	hidesLockedDates bool
}

func sideOf(srv *harness.Server) s3Side {
	return s3Side{addr: srv.S3, access: srv.AccessKey, secret: srv.SecretKey, region: "us-east-1"}
}

var verbatimTransport = &http.Transport{DisableCompression: true, DisableKeepAlives: true}

func (s s3Side) sdk(t *testing.T) *minio.Core {
	c, err := minio.NewCore(s.addr, &minio.Options{Creds: credentials.NewStaticV4(s.access, s.secret, ""), Region: s.region, Transport: verbatimTransport})
	require.NoError(t, err)
	return c
}

// try sends a request. path is not escaped, and headers has names and values in turn.
func (s s3Side) try(method, path, query, body string, headers ...string) (http.Header, string, error) {
	req, err := http.NewRequest(method, "http://"+s.addr+"/"+s3utils.EncodePath(path)+"?"+query, strings.NewReader(body))
	if err != nil {
		return nil, "", err
	}
	req.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256([]byte(body))))
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	res, err := verbatimTransport.RoundTrip(signer.SignV4(*req, s.access, s.secret, "", s.region))
	if err != nil {
		return nil, "", err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if res.StatusCode >= 300 {
		err = fmt.Errorf("%s %s?%s: %s: %s", method, path, query, res.Status, text)
	}
	return res.Header, string(text), err
}

func (s s3Side) do(t *testing.T, method, path, query, body string, headers ...string) (http.Header, string) {
	t.Helper()
	h, text, err := s.try(method, path, query, body, headers...)
	require.NoError(t, err)
	return h, text
}

// put creates a bucket or an object, and returns the version id.
func (s s3Side) put(t *testing.T, path, body string, headers ...string) string {
	t.Helper()
	h, _ := s.do(t, "PUT", path, "", body, append([]string{"Content-Type", "text/x-test"}, headers...)...)
	return h.Get("X-Amz-Version-Id")
}

// startUpload returns the query that names a new upload.
func (s s3Side) startUpload(t *testing.T, path string, headers ...string) string {
	_, text := s.do(t, "POST", path, "uploads=", "", append(headers, "Content-Type", "text/x-test")...)
	return "uploadId=" + regexp.MustCompile(`<UploadId>(.*?)<`).FindStringSubmatch(text)[1]
}

// putParts uploads two parts of uneven sizes, with a composite checksum.
func (s s3Side) putParts(t *testing.T, path string, headers ...string) {
	upload, list := s.startUpload(t, path, append(headers, "X-Amz-Checksum-Algorithm", "CRC32")...), ""
	for i, body := range []string{noiseOf(5<<20 + 3), noiseOf(77)} {
		sum := minio.ChecksumCRC32.ChecksumBytes([]byte(body)).Encoded()
		h, _ := s.do(t, "PUT", path, fmt.Sprintf("partNumber=%d&%s", i+1, upload), body, "X-Amz-Checksum-Crc32", sum)
		list += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag><ChecksumCRC32>%s</ChecksumCRC32></Part>", i+1, h.Get("Etag"), sum)
	}
	s.do(t, "POST", path, upload, "<CompleteMultipartUpload>"+list+"</CompleteMultipartUpload>")
}

func noiseOf(size int) string {
	b := make([]byte, size)
	rand.Read(b)
	return string(b)
}

var keptHeader = regexp.MustCompile(`^(Content-(Type|Enc|Disp|Lang)|Cache-|Expires|Etag|Last-Mod|X-Amz-(Meta|Object-Lock-Mode|Checksum-Crc32|Server-Side-Encryption$))`)

// describe returns what clients see of each version. It shares no code with the migration.
func (s s3Side) describe(t *testing.T, bucket string, withVersions bool) (lines []string) {
	t.Helper()
	for o := range s.sdk(t).ListObjectsIter(t.Context(), bucket, minio.ListObjectsOptions{Recursive: true, WithVersions: withVersions}) {
		require.NoError(t, o.Err)
		line, query := fmt.Sprintf("%q %s %d latest=%v", o.Key, o.VersionID, o.LastModified.UnixMilli(), o.IsLatest), ""
		if withVersions {
			query = "versionId=" + o.VersionID + "&"
		}
		if path := bucket + "/" + o.Key; !o.IsDeleteMarker {
			h, body := s.do(t, "GET", path, query, "", "X-Amz-Checksum-Mode", "ENABLED")
			if s.hidesLockedDates && h.Get("X-Amz-Object-Lock-Mode") == "COMPLIANCE" {
				line = o.VersionID
				h.Del("Last-Modified")
			}
			until, _ := time.Parse(time.RFC3339, h.Get("X-Amz-Object-Lock-Retain-Until-Date"))
			line += fmt.Sprintf(" %.8x until=%d hold=%v", sha256.Sum256([]byte(body)), until.Unix(), h.Get("X-Amz-Object-Lock-Legal-Hold") == "ON")
			for _, name := range slices.Sorted(maps.Keys(h)) {
				if keptHeader.MatchString(name) {
					line += fmt.Sprintf(" %s=%q", name, strings.TrimSuffix(h.Get(name), "-2")) // Garage omits the suffix of a checksum
				}
			}
			if h.Get("X-Amz-Tagging-Count") != "" {
				_, tags := s.do(t, "GET", path, query+"tagging=", "")
				line += regexp.MustCompile(`<Tag>.*</Tag>`).FindString(tags)
			}
			if strings.Contains(h.Get("Etag"), "-") {
				h, _ = s.do(t, "GET", path, query+"partNumber=2", "")
				line += h.Get("Content-Range")
			}
		}
		lines = append(lines, line)
	}
	return lines
}

// moveRig migrates from a source behind a proxy, which injects faults and fails the test on any write.
type moveRig struct {
	env      []string // for each command
	from, to s3Side
	srv      *harness.Server
	proxy    *httptest.Server
	fault    atomic.Pointer[func(*http.Response)]
}

func newMoveRig(t *testing.T, from s3Side, srv *harness.Server) *moveRig {
	m := &moveRig{from: from, to: sideOf(srv), srv: srv}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: from.addr})
	proxy.Transport, proxy.FlushInterval = &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 32}, -1
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	proxy.ModifyResponse = func(res *http.Response) error {
		assert.Contains(t, []string{"GET", "HEAD"}, res.Request.Method)
		if fault := m.fault.Load(); fault != nil {
			(*fault)(res)
		}
		return nil
	}
	m.proxy = httptest.NewServer(proxy)
	t.Cleanup(m.proxy.Close)
	return m
}

// serveKillable starts a server with one directory, or restarts the one with the given options.
func serveKillable(t *testing.T, o harness.Options) *harness.Server {
	if o.Binary == "" {
		bin, err := binary()
		require.NoError(t, err)
		o = harness.Options{Binary: bin, Dirs: harness.Dirs(t.TempDir(), 1), Log: &tail{}}
	}
	srv, err := harness.Start(t.Context(), o)
	require.NoError(t, err, "%s", o.Log)
	t.Cleanup(srv.Kill)
	return srv
}

func betweenCatenas(t *testing.T) *moveRig {
	return newMoveRig(t, sideOf(serveKillable(t, harness.Options{})), serveKillable(t, harness.Options{}))
}

func (m *moveRig) inject(t *testing.T, fault func(*http.Response)) {
	m.fault.Store(&fault)
	t.Cleanup(m.heal)
}

func (m *moveRig) heal() { m.fault.Store(nil) }

// editResponse replaces the status and the body.
func editResponse(res *http.Response, status int, edit func([]byte) []byte) {
	body, _ := io.ReadAll(res.Body)
	res.Body.Close()
	body = edit(body)
	res.StatusCode, res.ContentLength, res.Body = status, int64(len(body)), io.NopCloser(bytes.NewReader(body))
	res.Header.Set("Content-Length", strconv.Itoa(len(body)))
}

func isObjectRead(res *http.Response) bool {
	return res.Request.Method == "GET" && res.Header.Get("Etag") != "" && !res.Request.URL.Query().Has("attributes")
}

// moveCommand is a running `catena migrate`.
type moveCommand struct {
	*exec.Cmd
	out *harness.Log
}

// start starts `catena migrate`. The word FROM stands for --from and the proxy's URL.
func (m *moveRig) start(t *testing.T, line string) moveCommand {
	// On a busy machine, the command may copy fewer than fifty objects a second.
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	t.Cleanup(cancel)
	c := moveCommand{m.srv.Operator(ctx, strings.Fields("migrate "+strings.Replace(line, "FROM", "--from "+m.proxy.URL, 1))...), new(harness.Log)}
	c.Env = append(c.Env, "CATENA_SOURCE_ACCESS_KEY="+m.from.access, "CATENA_SOURCE_SECRET_KEY="+m.from.secret)
	c.Env = append(c.Env, m.env...)
	c.Stdout, c.Stderr = c.out, c.out
	require.NoError(t, c.Start())
	return c
}

func (c moveCommand) wait(t *testing.T, code int, want ...string) string {
	t.Helper()
	err := c.Wait()
	require.Equal(t, code, c.ProcessState.ExitCode(), "%v: %v\n%s", c.Args[1:], err, c.out)
	for _, text := range want {
		require.Contains(t, c.out.String(), text)
	}
	if code != 0 {
		require.NotContains(t, c.out.String(), switchOffAdvice)
	}
	t.Logf("%v\n%s", c.Args[1:], c.out)
	return c.out.String()
}

// await waits for output. It fails after a minute of silence, since a command that works reports its progress.
func (c moveCommand) await(t *testing.T, pattern string) {
	t.Helper()
	for seen, seenAt := "", time.Now(); !c.out.Matches(pattern); time.Sleep(20 * time.Millisecond) {
		if out := c.out.String(); out != seen {
			seen, seenAt = out, time.Now()
		}
		require.Less(t, time.Since(seenAt), time.Minute, "no %q in:\n%s", pattern, seen)
	}
}

func (c moveCommand) kill(t *testing.T) {
	require.NoError(t, c.Process.Kill())
	c.wait(t, -1)
}

func (m *moveRig) run(t *testing.T, line string, code int, want ...string) string {
	t.Helper()
	return m.start(t, line).wait(t, code, want...)
}

// catchUp copies the named buckets or all, and leaves them closed.
func (m *moveRig) catchUp(t *testing.T, buckets string) {
	t.Helper()
	c := m.start(t, "FROM --follow "+buckets)
	c.await(t, "caught up")
	c.kill(t)
}

func (m *moveRig) requireSame(t *testing.T, bucket string) {
	t.Helper()
	want := m.from.describe(t, bucket, true)
	require.NotEmpty(t, want)
	require.Equal(t, want, m.to.describe(t, bucket, true))
}

func (m *moveRig) requireClosed(t *testing.T, bucket string) {
	t.Helper()
	_, _, err := m.to.try("PUT", bucket+"/intruder", "", "x")
	require.ErrorContains(t, err, "igrat")
}

// fillAwkward creates a bucket without versions, with what every source can store.
func (s s3Side) fillAwkward(t *testing.T, bucket string) {
	s.put(t, bucket, "")
	for _, key := range []string{" ", "a/b", "a.b", "a-", "s p+%41&?#<", "ü/日本", "deleted", "replaced"} {
		s.put(t, bucket+"/"+key, key)
	}
	s.put(t, bucket+"/empty", "")
	s.put(t, bucket+"/large", noiseOf(9<<20))
	s.do(t, "PUT", bucket+"/folder/", "", "", "Content-Type", "httpd/unix-directory")
	s.put(t, bucket+"/headers", "not really gzip", "Content-Encoding", "gzip", "Cache-Control", "no-cache", "Content-Language", "de",
		"Expires", "Tue, 01 Jan 2030 00:00:00 GMT", "Content-Disposition", `attachment; filename="a b"`, "X-Amz-Meta-Plain_name", "a, b", "X-Amz-Tagging", "k=a%20b")
	s.put(t, bucket+"/metadata", "x", "X-Amz-Meta-Encoded", "=?UTF-8?B?w7w=?=")
	s.put(t, bucket+"/encrypted", noiseOf(100_000), "X-Amz-Server-Side-Encryption", "AES256")
	s.putParts(t, bucket+"/parts")
	s.putParts(t, bucket+"/encrypted-parts", "X-Amz-Server-Side-Encryption", "AES256")
}

// fillHistory creates a bucket with object lock and versions. change then makes each kind of change to existing versions.
func (s s3Side) fillHistory(t *testing.T, bucket string) (change func()) {
	s.put(t, bucket, "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	c, path := s.sdk(t), bucket+"/key"
	protect := func(id string, mode minio.RetentionMode, hours time.Duration, hold minio.LegalHoldStatus) {
		until := time.Now().Add(hours * time.Hour).Truncate(time.Second)
		require.NoError(t, c.PutObjectRetention(t.Context(), bucket, "key", minio.PutObjectRetentionOptions{VersionID: id, Mode: &mode, RetainUntilDate: &until}))
		require.NoError(t, c.PutObjectLegalHold(t.Context(), bucket, "key", minio.PutObjectLegalHoldOptions{VersionID: id, Status: &hold}))
	}
	tagged, removed := s.put(t, path, "1", "X-Amz-Tagging", "k=old"), s.put(t, path, "2")
	marker, _ := s.do(t, "DELETE", path, "", "")
	locked := s.put(t, path, "3")
	protect(locked, minio.Compliance, 1, minio.LegalHoldEnabled)
	s.do(t, "DELETE", path, "", "")
	unlocked := s.put(t, path, "4")
	return func() {
		tags := "<Tagging><TagSet><Tag><Key>k</Key><Value>new</Value></Tag></TagSet></Tagging>"
		s.do(t, "PUT", path, "tagging=&versionId="+tagged, tags, "X-Amz-Checksum-Crc32", minio.ChecksumCRC32.ChecksumBytes([]byte(tags)).Encoded())
		s.do(t, "DELETE", path, "versionId="+removed, "")
		s.do(t, "DELETE", path, "versionId="+marker.Get("X-Amz-Version-Id"), "")
		protect(locked, minio.Compliance, 2, minio.LegalHoldDisabled)
		protect(unlocked, minio.Governance, 1, minio.LegalHoldEnabled)
	}
}
