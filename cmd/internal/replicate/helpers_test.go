package replicate_test

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"flag"
	"fmt"
	"io"
	"log"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/copying/importer"
	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate"
	"catena/cmd/internal/replicate/replica"
	"catena/cmd/internal/replicate/rule"
	"catena/cmd/internal/replicate/standby"
	"catena/s3api"
	"catena/s3api/access"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/edge"
	"catena/s3api/iam"
	"catena/s3api/objects"
	"catena/s3api/s3test"
)

const (
	bucket     = "data"
	recordName = ".catena-writer"
	checkEvery = 100 * time.Millisecond
	patience   = 2 * time.Minute
)

// TestMain runs many tests at once, because they spend their time waiting for timers. The race detector runs with -short on
// one processor, which the timers of that many would keep busy.
func TestMain(m *testing.M) {
	flag.Parse()
	atOnce := "32"
	if testing.Short() {
		atOnce = "4"
	}
	if err := flag.Set("test.parallel", atOnce); err != nil {
		panic(err)
	}
	m.Run()
}

// kind is a kind of target.
type kind string

const (
	catena kind = "catena"
	plain  kind = "plain"
)

// eachKind runs a test with both kinds of target.
func eachKind(t *testing.T, test func(*testing.T, *world)) {
	t.Parallel()
	for _, k := range []kind{catena, plain} {
		t.Run(string(k), func(t *testing.T) { test(t, newWorld(t, k)) })
	}
}

// site is a gateway on tablets in memory.
type site struct {
	t *testing.T
	s3test.Target
	backend *cluster.Cluster
	memory  *clustertest.Memory
	client  *http.Client
	feature atomic.Uint32
	// clockAhead is added to the time of the site's writes, in nanoseconds.
	clockAhead atomic.Int64
}

func newSite(t *testing.T, k kind) *site {
	s := &site{t: t, client: &http.Client{Transport: &http.Transport{DisableCompression: true}}}
	t.Cleanup(s.client.CloseIdleConnections)
	s.feature.Store(chain.NewestFeature)
	now := func() time.Time { return time.Now().Add(time.Duration(s.clockAhead.Load())) }
	s.backend, s.memory = clustertest.NewBackend(clustertest.Config{Cuts: [][]byte{}, Now: now})
	s.Target = s3test.Serve(t, s3test.Options{
		Backend: s.backend,
		API:     func(c *s3api.Config) { c.Keys = s.memory.Keys },
		Edge: func(c *edge.Config) {
			if k == catena {
				acceptReplicas(t, s, c)
			}
		},
	})
	return s
}

// acceptReplicas adds the receiving side to a gateway.
func acceptReplicas(t *testing.T, s *site, c *edge.Config) {
	directory := c.Credentials.(*iam.Directory)
	authorizer, err := access.New(access.Config{Backend: s.backend, Directory: directory, Region: "us-east-1"})
	require.NoError(t, err)
	engine, err := replicate.New(replicate.Config{Backend: s.backend})
	require.NoError(t, err)
	receiver := standby.New(standby.Config{
		Backend: s.backend, Directory: directory, Authorizer: authorizer, Keyring: s.memory.Keys, Secrets: secrets, Allowed: allowed,
		Site: "target", Replications: engine, Feature: s.feature.Load, Logger: slog.New(slog.DiscardHandler),
	})
	*c = receiver.Attach(importer.Attach(importer.Config{Backend: s.backend, Directory: directory, Authorizer: authorizer}, *c))
}

func secrets() [][32]byte { return [][32]byte{{1}} }
func allowed() bool       { return true }

// try sends a request such as "PUT key?tagging" for the bucket. headers has names and values in turn.
func (s *site) try(line, body string, headers ...string) (*http.Response, string) {
	s.t.Helper()
	method, path, _ := strings.Cut(line, " ")
	key, query, _ := strings.Cut(path, "?")
	return s.send(method, key, query, body, headers...)
}

// send is like try, for any key.
func (s *site) send(method, key, query, body string, headers ...string) (*http.Response, string) {
	s.t.Helper()
	req, err := http.NewRequest(method, s.Endpoint+"/"+bucket+"/"+s3utils.EncodePath(key)+"?"+query, strings.NewReader(body))
	require.NoError(s.t, err)
	sum := md5.Sum([]byte(body))
	req.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	req.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256([]byte(body))))
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	res, err := s.client.Do(signer.SignV4(*req, s.AccessKey, s.SecretKey, "", "us-east-1"))
	require.NoError(s.t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	require.NoError(s.t, err)
	return res, string(text)
}

// do requires success, and returns the version id.
func (s *site) do(line, body string, headers ...string) string {
	s.t.Helper()
	res, text := s.try(line, body, headers...)
	require.Less(s.t, res.StatusCode, 300, "%s: %s", line, text)
	return res.Header.Get("X-Amz-Version-Id")
}

func (s *site) enableVersions() {
	s.do("PUT ?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
}

func (s *site) enableLock() {
	s.enableVersions()
	s.do("PUT ?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>")
}

func (s *site) tag(key, value string) {
	s.do("PUT "+key+"?tagging", "<Tagging><TagSet><Tag><Key>t</Key><Value>"+value+"</Value></Tag></TagSet></Tagging>")
}

func noise(size int) string {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{byte(size)}).Read(b)
	return string(b)
}

// putParts uploads two parts with the numbers 2 and 5.
func (s *site) putParts(key string, headers ...string) {
	s.putSizes(key, []int{5<<20 + 3, 77}, headers...)
}

func (s *site) putSizes(key string, sizes []int, headers ...string) {
	_, text := s.try("POST "+key+"?uploads", "", headers...)
	upload, list := "uploadId="+regexp.MustCompile(`<UploadId>(.*?)<`).FindStringSubmatch(text)[1], ""
	for i, size := range sizes {
		res, _ := s.try(fmt.Sprintf("PUT %s?partNumber=%d&%s", key, 2+3*i, upload), noise(size))
		list += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", 2+3*i, res.Header.Get("Etag"))
	}
	s.do("POST "+key+"?"+upload, "<CompleteMultipartUpload>"+list+"</CompleteMultipartUpload>")
}

func (s *site) versions() (all []objects.ListedVersion) {
	for l := (objects.ListVersions{Bucket: bucket, Max: 1000}); ; {
		page, err := s.backend.ListVersions(s.t.Context(), l)
		if objects.KindOf(err) == objects.KindNoSuchBucket {
			return nil
		}
		require.NoError(s.t, err)
		all, l.AfterKey, l.AfterVersion = append(all, page.Versions...), page.NextKey, page.NextVersion
		if page.NextKey == "" {
			return slices.DeleteFunc(all, func(v objects.ListedVersion) bool { return strings.HasSuffix(v.Key, recordName) })
		}
	}
}

// keys returns the keys that have a current version.
func (s *site) keys() (keys []string) {
	for _, v := range s.versions() {
		if v.IsLatest && !v.IsMarker {
			keys = append(keys, v.Key)
		}
	}
	return keys
}

var keptHeader = regexp.MustCompile(`^(Content-(Enc|Disp|Lang|Type)|Cache-|Expires|X-Amz-(Meta|Object-Lock-Mode))`)

// describe returns what clients see, as far as a kind of target keeps it. It shares no code with replication.
func (s *site) describe(k kind) (lines []string) {
	for _, v := range s.versions() {
		if k == plain && (!v.IsLatest || v.IsMarker) {
			continue
		}
		line := v.Key
		if k == catena {
			line += fmt.Sprintf(" %s %d %s", v.VersionID, v.Modified.UnixMilli(), v.ETag)
		}
		if !v.IsMarker {
			line += s.describeVersion(v, k)
		}
		lines = append(lines, line)
	}
	return lines
}

func (s *site) describeVersion(v objects.ListedVersion, k kind) string {
	path := v.Key + "?versionId=" + v.VersionID
	res, body := s.try("GET "+path, "", "X-Amz-Checksum-Mode", "ENABLED")
	h := res.Header
	h.Del("X-Amz-Meta-Catena-Etag")
	until, _ := time.Parse(time.RFC3339, h.Get("X-Amz-Object-Lock-Retain-Until-Date"))
	line := fmt.Sprintf(" %.8x until=%d hold=%v encrypted=%v", sha256.Sum256([]byte(body)), until.Unix(),
		h.Get("X-Amz-Object-Lock-Legal-Hold") == "ON", h.Get("X-Amz-Server-Side-Encryption") != "")
	for _, name := range slices.Sorted(maps.Keys(h)) {
		if keptHeader.MatchString(name) || k == catena && strings.HasPrefix(name, "X-Amz-Checksum") {
			line += fmt.Sprintf(" %s=%q", name, h.Get(name))
		}
	}
	if h.Get("X-Amz-Tagging-Count") != "" {
		_, tags := s.try("GET "+path+"&tagging", "")
		line += regexp.MustCompile(`<Tag>.*</Tag>`).FindString(tags)
	}
	if strings.Contains(v.ETag, "-") {
		res, _ = s.try("HEAD "+path+"&partNumber=2", "")
		line += res.Header.Get("Content-Range")
	}
	return line
}

// fault handles a request in place of the target, which next stands for.
type fault func(w http.ResponseWriter, r *http.Request, next http.Handler)

// world is a source with a bucket, and a target behind a proxy.
type world struct {
	t      *testing.T
	kind   kind
	from   *site
	target atomic.Pointer[site]
	proxy  *httptest.Server
	fault  atomic.Pointer[fault]
	*replicate.Service
	stop    func()
	history atomic.Int64

	mu sync.Mutex
	// requests has the method and the path of each request to the target.
	requests []string
}

func newWorld(t *testing.T, k kind) *world {
	t.Parallel()
	w := &world{t: t, kind: k, from: newSite(t, plain)}
	w.target.Store(newSite(t, k))
	transport := &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 256}
	t.Cleanup(transport.CloseIdleConnections)
	forward := &httputil.ReverseProxy{Transport: transport, ErrorLog: log.New(io.Discard, "", 0), Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = "http", strings.TrimPrefix(w.to().Endpoint, "http://")
	}}
	w.proxy = httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		w.mu.Lock()
		w.requests = append(w.requests, r.Method+" "+r.URL.Path)
		w.mu.Unlock()
		if f := w.fault.Load(); f != nil {
			(*f)(out, r, forward)
		} else {
			forward.ServeHTTP(out, r)
		}
	}))
	t.Cleanup(w.proxy.Close)
	w.from.do("PUT ", "")
	w.Service, w.stop = w.startGateway(nil)
	return w
}

func (w *world) to() *site { return w.target.Load() }

// startGateway starts a service that serves all tablets. change may be nil.
func (w *world) startGateway(change func(*replicate.Config)) (_ *replicate.Service, stop func()) {
	records := registry.New(registry.Config{Records: w.from.backend, Secrets: secrets, Allowed: allowed})
	cfg := replicate.Config{
		Backend: w.from.backend, Registry: records, Allowed: allowed, Tablets: w.from.memory.Tablets, DialPeer: replica.Dial, CheckEvery: checkEvery,
		ForeignSchedule: replicate.Schedule{Check: checkEvery, Compare: 6 * checkEvery},
		RecoveryID:      func() string { return fmt.Sprint(w.history.Load()) },
	}
	if change != nil {
		change(&cfg)
	}
	s, err := replicate.New(cfg)
	require.NoError(w.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	stop = func() { cancel(); running.Wait() }
	w.t.Cleanup(stop)
	return s, stop
}

func (w *world) restart(change func(*replicate.Config)) {
	w.stop()
	w.Service, w.stop = w.startGateway(change)
}

// split starts a new tablet at a key.
func (w *world) split(key string) {
	b, err := w.from.backend.Bucket(w.t.Context(), bucket)
	require.NoError(w.t, err)
	w.from.memory.Split(chain.OwnerKey(b.ID, key))
}

func (w *world) replication(rules ...rule.Rule) rule.Replication {
	return rule.Replication{Bucket: bucket, Target: rule.Target{Endpoint: w.proxy.URL, AccessKey: s3test.AccessKey}, Rules: rules}
}

// put adds a replication, and waits for the search of its target. Put itself waits only briefly, which is too short on a busy
// machine. A write during the search can make the target's copy one that would be overwritten, which holds the replication.
func (w *world) put(r rule.Replication) (replicate.PutResult, error) {
	w.t.Helper()
	isUnfinished := func(note string) bool { return strings.Contains(note, "still being checked") }
	out, err := w.Put(w.t.Context(), r, s3test.SecretKey, replicate.PutOptions{})
	for end := time.Now().Add(patience); err == nil && slices.ContainsFunc(out.Notes, isUnfinished); {
		require.True(w.t, time.Now().Before(end), "the search of the target does not end")
		out.Notes = slices.DeleteFunc(out.Notes, isUnfinished)
		err = replicate.AwaitTakeOver(w.Service, w.t.Context(), &out)
	}
	return out, err
}

func (w *world) add(rules ...rule.Rule) replicate.PutResult {
	w.t.Helper()
	out, err := w.put(w.replication(rules...))
	require.NoError(w.t, err)
	require.Equal(w.t, w.kind == catena, out.Replication.Target.IsCatena)
	return out
}

func (w *world) inject(f fault) { w.fault.Store(&f) }
func (w *world) heal()          { w.fault.Store(nil) }

func refuse(out http.ResponseWriter, status int, code string) {
	out.WriteHeader(status)
	fmt.Fprintf(out, "<Error><Code>%s</Code><Message>injected</Message></Error>", code)
}

// refuseIf makes the target refuse some requests.
func (w *world) refuseIf(status int, code string, matches func(*http.Request) bool) {
	w.inject(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
		if matches(r) {
			refuse(out, status, code)
		} else {
			next.ServeHTTP(out, r)
		}
	})
}

func (w *world) cutLink() {
	w.inject(func(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) })
}

func isRecord(r *http.Request) bool {
	return strings.HasSuffix(r.URL.Path, recordName) || strings.HasSuffix(r.URL.RawQuery, "Writer")
}

func isPut(r *http.Request) bool {
	return r.Method == http.MethodPut && r.URL.Path != "/"+bucket && !isRecord(r)
}

func isRemoval(r *http.Request) bool {
	return r.Method == http.MethodDelete || strings.HasSuffix(r.URL.RawQuery, "=Remove")
}

// delayOnce takes the first request that matches off the wire, and fails it. The returned function waits for that, and then
// returns another one, which delivers the request.
func (w *world) delayOnce(matches func(r *http.Request, body []byte) bool) (await func() (deliver func())) {
	taken := make(chan func(), 1)
	var once atomic.Bool
	w.inject(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if !matches(r, body) || once.Swap(true) {
			next.ServeHTTP(out, r)
			return
		}
		late := r.Clone(context.Background())
		taken <- func() {
			response := httptest.NewRecorder()
			next.ServeHTTP(response, late)
			require.Less(w.t, response.Code, 300, "%s", response.Body)
		}
		refuse(out, http.StatusGatewayTimeout, "Timeout")
	})
	return func() func() { return <-taken }
}

// count returns the number of requests that begin with a text, such as "HEAD /data/k".
func (w *world) count(prefix string) (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, line := range w.requests {
		if strings.HasPrefix(line, prefix) {
			n++
		}
	}
	return n
}

type status = adminapi.ReplicationStatus

// writeRules replaces the rules of the bucket's only replication.
func (w *world) writeRules(rules rule.Rules) {
	w.t.Helper()
	all, err := w.List(w.t.Context(), bucket)
	require.NoError(w.t, err)
	require.Len(w.t, all, 1)
	require.NoError(w.t, w.WriteRules(w.t.Context(), all[0], rules, nil))
}

func (w *world) status() status {
	w.t.Helper()
	all, err := w.Reports(w.t.Context(), bucket)
	require.NoError(w.t, err)
	require.Len(w.t, all, 1)
	return all[0]
}

// await waits until the status meets a condition. Its patience starts again whenever the backlog is smaller than ever before.
func (w *world) await(holds func(status) bool) status {
	w.t.Helper()
	fewest := int64(math.MaxInt64)
	for end := time.Now().Add(patience); ; {
		began := time.Now()
		s := w.status()
		if holds(s) {
			return s
		}
		if 0 < s.Pending && s.Pending < fewest {
			fewest, end = s.Pending, time.Now().Add(patience)
		}
		require.True(w.t, time.Now().Before(end), "%+v", s)
		time.Sleep(max(10*time.Millisecond, min(4*time.Since(began), time.Second))) // on a busy processor, the copier needs the time
	}
}

func (w *world) awaitState(state string) status {
	w.t.Helper()
	return w.await(func(s status) bool { return s.State == state })
}

// awaitComplete waits until the report claims that all writes so far are copied.
func (w *world) awaitComplete() status {
	w.t.Helper()
	now := time.Now()
	return w.await(func(s status) bool { return s.CompleteUpTo.After(now) && s.Pending == 0 })
}

// awaitComparison waits for a whole comparison that begins from now on.
func (w *world) awaitComparison() status {
	w.t.Helper()
	now := time.Now()
	return w.await(func(s status) bool { return s.Compared != nil && s.Compared.Started.After(now) })
}

// requireEqual checks the claim of the report as soon as it is made.
func (w *world) requireEqual() {
	w.t.Helper()
	w.awaitComplete()
	require.Equal(w.t, w.from.describe(w.kind), w.to().describe(w.kind))
}

// awaitEqual is for differences that the source cannot know of yet.
func (w *world) awaitEqual() {
	w.t.Helper()
	want := w.from.describe(w.kind)
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		got := w.to().describe(w.kind)
		if slices.Equal(want, got) {
			break
		}
		require.True(w.t, time.Now().Before(end), "source %q\ntarget %q\n%+v", want, got, w.status())
	}
	w.awaitComplete()
}

func (w *world) job(in adminapi.ReplicationJobRequest) adminapi.ReplicationJob {
	w.t.Helper()
	for in.Bucket = bucket; ; {
		job, err := w.Job(w.t.Context(), in)
		require.NoError(w.t, err)
		if job.IsDone {
			require.Empty(w.t, job.Error)
			return job
		}
		in.Action, in.Job = adminapi.FollowJob, job.Job
	}
}

func (w *world) verify(data bool) adminapi.ReplicationJob {
	w.t.Helper()
	return w.job(adminapi.ReplicationJobRequest{Action: adminapi.VerifyReplication, Data: data})
}

func keysOf(findings []adminapi.ReplicationFinding) (keys []string) {
	for _, f := range findings {
		keys = append(keys, f.Key)
	}
	return keys
}

// tamper returns a context with which a test can write to the target's bucket, like its source.
func (w *world) tamper() context.Context {
	all, err := w.to().backend.AllBuckets(w.t.Context())
	require.NoError(w.t, err)
	return objects.WithImport(w.t.Context(), objects.Import{Run: all[bucket].Migration.Run})
}

// lose removes all versions of a key from the target.
func (w *world) lose(key string) {
	for _, v := range w.to().versions() {
		if v.Key == key {
			_, err := w.to().backend.Delete(w.tamper(), objects.Delete{Bucket: bucket, Key: key, Version: v.VersionID})
			require.NoError(w.t, err)
		}
	}
}
