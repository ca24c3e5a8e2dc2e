package replicate_test

import (
	"compress/gzip"
	"crypto/sha256"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"mime"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate"
	"catena/cmd/internal/replicate/rule"
)

var cloudSeed = flag.Uint64("cloud-seed", 1, "the seed of the objects that are copied to the mocks of clouds")

var (
	oddKeys = []string{"plain", "a b+c", "100%25", "q?x=1&y#z", "folder/", "dots/../x", "two//slashes", "日本語/ü", "u\u0308ber", "<&>'\"", " edge "}
	texts   = []string{"ascii", "ÄMÄZÕÑ S3", "M\xfcller", "=?UTF-8?Q?Gr=C3=BC=C3=9Fe?=", strings.Repeat("日本語 😀", 12), "100% ü =?x"}
)

// generate writes objects with random properties. Each odd key and each text occurs.
func (s *site) generate(random *rand.Rand) {
	until := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	options := [][]string{
		{"X-Amz-Server-Side-Encryption", "AES256"}, {"X-Amz-Tagging", "a=1&b=x%20y"}, {"X-Amz-Object-Lock-Legal-Hold", "ON"},
		{"X-Amz-Object-Lock-Mode", "GOVERNANCE", "X-Amz-Object-Lock-Retain-Until-Date", until},
		{"Cache-Control", "max-age=60"}, {"Content-Type", "text/plain"}, {"Content-Disposition", `attachment; filename="a b.txt"`},
	}
	choose := func(i int) []string {
		headers := []string{"X-Amz-Meta-Text", texts[i%len(texts)], "X-Amz-Meta-More", texts[random.IntN(len(texts))]}
		for _, option := range options {
			if random.IntN(3) == 0 {
				headers = append(headers, option...)
			}
		}
		return headers
	}
	for i := range 2 * len(oddKeys) {
		key, headers := fmt.Sprintf("%d/%s", i, oddKeys[i%len(oddKeys)]), choose(i)
		body := noise([]int{0, 1, 700, 300 << 10}[random.IntN(4)])
		encoding := []string{"", "gzip", "br", ""}[i%4]
		if encoding == "gzip" {
			var packed strings.Builder
			z := gzip.NewWriter(&packed)
			_, _ = z.Write([]byte(body)) // a Builder does not fail
			require.NoError(s.t, z.Close())
			body = packed.String()
		}
		if encoding != "" {
			headers = append(headers, "Content-Encoding", encoding)
		}
		res, text := s.send(http.MethodPut, key, "", body, headers...)
		require.Equal(s.t, http.StatusOK, res.StatusCode, text)
	}
	s.putSizes("unequal parts", []int{5 << 20, 5<<20 + 1 + random.IntN(99)}, choose(1)...)
	s.putSizes("one part", []int{77}, "X-Amz-Meta-Text", texts[1])
}

// contents returns what a cloud can keep of each object. It shares no code with replication.
func (s *site) contents(c cloud) (all map[string]string, encrypted []string) {
	all = map[string]string{}
	for _, key := range s.keys() {
		res, body := s.send(http.MethodGet, key, "", "")
		line := fmt.Sprintf("%.8x", sha256.Sum256([]byte(body)))
		for _, name := range slices.Sorted(maps.Keys(res.Header)) {
			value, isLock := res.Header.Get(name), strings.HasPrefix(name, "X-Amz-Object-Lock")
			if c.decodesText && strings.HasPrefix(value, "=?") { // the cloud chooses the encoding of what a client has encoded
				text, err := new(mime.WordDecoder).DecodeHeader(value)
				require.NoError(s.t, err)
				value = "encoded " + text
			}
			if isLock && c.keepsLocks() || !isLock && keptHeader.MatchString(name) {
				line += fmt.Sprintf(" %s=%q", name, value)
			}
		}
		if _, tags := s.send(http.MethodGet, key, "tagging", ""); c.keepsTags() {
			line += regexp.MustCompile(`<Tag>.*</Tag>`).FindString(tags)
		}
		if all[key] = line; res.Header.Get("X-Amz-Server-Side-Encryption") != "" {
			encrypted = append(encrypted, key)
		}
	}
	return all, encrypted
}

// rebuild replaces the source by an empty one that has the same target.
func (w *world) rebuild(c cloud) {
	w.stop()
	w.from = newSite(w.t, plain)
	w.from.do("PUT ", "")
	w.from.enableLock()
	w.restart(w.dialMock)
	w.addCloud(c, rule.Rule{})
}

func (w *world) copyBack(isDryRun bool) adminapi.ReplicationJob {
	w.t.Helper()
	return w.job(adminapi.ReplicationJobRequest{Action: adminapi.CopyBack, DryRun: isDryRun})
}

func TestObjectsReturnUnchangedFromEachCloud(t *testing.T) {
	t.Parallel()
	for name, c := range clouds {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, plain)
			mock := w.useCloud(c)
			w.from.enableLock()
			w.from.generate(rand.New(rand.NewPCG(*cloudSeed, 0)))
			want, wantEncrypted := w.from.contents(c)
			require.Equal(t, "http://"+c.host+"/"+bucket, new(w.addCloud(c, rule.Rule{})).Replication.Target.URL())
			require.Empty(t, w.await(func(s status) bool { return s.Failed > 0 || !s.CompleteUpTo.IsZero() && s.Pending == 0 }).Failures)

			written := mock.written()
			job := w.verify(true)
			require.Empty(t, job.Findings)
			require.EqualValues(t, len(want), job.Keys-job.Pending)
			w.restart(w.dialMock)
			require.Zero(t, w.awaitComparison().Compared.Differences)
			require.Equal(t, written, mock.written(), "copying has come to rest")

			w.rebuild(c)
			job = w.copyBack(false)
			require.Zero(t, job.Failed, "%v", job.Findings)
			got, gotEncrypted := w.from.contents(c)
			require.Equal(t, want, got)
			require.Subset(t, gotEncrypted, wantEncrypted)
		})
	}
}

func TestAnArchivedCopyIsNeitherLostNorSentAgain(t *testing.T) {
	w, c := newWorld(t, plain), clouds["amazon"]
	mock := w.useCloud(c)
	w.from.do("PUT a", "cold")
	require.Contains(t, strings.Join(w.addCloud(c, rule.Rule{StorageClass: "DEEP_ARCHIVE"}).Notes, "\n"), "restore it")
	w.awaitComplete()
	requireRestoreAdvice := func(job adminapi.ReplicationJob) {
		t.Helper()
		require.Equal(t, []int64{0, 1}, []int64{job.Found, job.Failed})
		require.Equal(t, []string{"a"}, keysOf(job.Findings))
		require.Contains(t, job.Findings[0].Reason, `"DEEP_ARCHIVE"; restore it at the target`)
	}
	require.Empty(t, w.verify(false).Findings)
	requireRestoreAdvice(w.verify(true))
	w.restart(w.dialMock)
	require.Zero(t, w.awaitComparison().Compared.Differences)
	require.Equal(t, map[string]int{"a": 1}, mock.written())

	w.rebuild(c)
	requireRestoreAdvice(w.copyBack(true))
	requireRestoreAdvice(w.copyBack(false))
	require.Empty(t, w.from.keys())
	mock.mu.Lock()
	mock.isRestored = true
	mock.mu.Unlock()
	require.EqualValues(t, 1, w.copyBack(true).Found)
	require.Empty(t, w.from.keys())
	require.Zero(t, w.copyBack(false).Failed)
	require.Equal(t, []string{"a"}, w.from.keys())
}

func TestThrottlingFailsNoKey(t *testing.T) {
	w := newWorld(t, plain)
	registry := prometheus.NewRegistry()
	w.restart(func(c *replicate.Config) { c.Registerer, c.CheckEvery = registry, checkEvery/2 })
	w.add(rule.Rule{})
	w.awaitComplete()
	isHot := func(r *http.Request) bool { return r.URL.Path == "/"+bucket+"/hot" }
	w.refuseIf(http.StatusTooManyRequests, "SlowDown", isHot)
	w.from.do("PUT hot", "x")
	// Any other error sets a key aside after five attempts during which other keys succeed.
	for i := 0; w.awaitMetrics(registry, scrape{})["errors_total"] < 8; i++ {
		s := w.status()
		require.Empty(t, s.Failures)
		if s.Pending < 10 { // on a busy processor, the writes would outrun the copier
			w.from.do(fmt.Sprint("PUT other", i), "x")
		}
		time.Sleep(checkEvery)
	}
	w.heal()
	w.requireEqual()

	var refusals atomic.Int64
	w.refuseIf(http.StatusTooManyRequests, "SlowDown", func(r *http.Request) bool { return isHot(r) && refusals.Add(1) <= 15 })
	require.Empty(t, w.verify(true).Findings)
}

func TestKeysThatACloudConfusesDoNotReplaceEachOther(t *testing.T) {
	const composed, decomposed = "\u00fc", "u\u0308"
	w, c := newWorld(t, plain), clouds["r2"]
	w.useCloud(c)
	w.from.do("PUT "+composed, "first")
	w.from.do("PUT "+decomposed, "second")
	w.addCloud(c, rule.Rule{Deletes: true})
	s := w.await(func(s status) bool { return !s.CopiedUpTo.IsZero() && s.Pending == 0 })
	require.Equal(t, []string{decomposed}, keysOf(s.Failures))

	w.from.do("DELETE "+decomposed, "")
	w.await(func(s status) bool { return s.Pending == 0 })
	_, body := w.to().try("GET "+composed, "")
	require.Equal(t, "first", body)
}

// The retention of the probe's object is short, and a target refuses one that has ended.
func TestTheProbeBlamesNoKeysForASlowTarget(t *testing.T) {
	w, c := newWorld(t, plain), clouds["amazon"]
	mock := w.useCloud(c)
	w.from.enableLock()
	var isSlow atomic.Bool
	w.inject(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
		until, err := time.Parse(time.RFC3339, r.Header.Get("X-Amz-Object-Lock-Retain-Until-Date"))
		if err == nil && time.Until(until) < 5*time.Second {
			isSlow.Store(true)
			time.Sleep(time.Until(until))
		}
		mock.serve(out, r, next)
	})
	notes := w.addCloud(c, rule.Rule{}).Notes
	require.True(t, isSlow.Load())
	require.NotContains(t, strings.Join(notes, "\n"), "could not remove")
}
