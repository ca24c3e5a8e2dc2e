package e2e

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"
)

// In each turn, each key gets turnRequests requests of each kind. So a key with 10 versions never has more than 20.
const turns, turnRequests = 151, 10

// pageVersions is the size of a page. A key with 10 versions fills it also after a marker.
const pageVersions = 8

// versionedKey is a key in a bucket with versioning.
type versionedKey struct {
	s3           *minio.Core
	bucket, name string
	// ids are the versions and delete markers, oldest first. Those that fill wrote concurrently are only roughly in order.
	ids []string
}

func (k *versionedKey) put(ctx context.Context) (string, error) {
	info, err := k.s3.PutObject(ctx, k.bucket, k.name, strings.NewReader("body"), 4, "", "", minio.PutObjectOptions{DisableContentSha256: true})
	return info.VersionID, err
}

// send sends a request without a body. The SDK neither takes a version-id-marker nor returns the id of a delete marker.
func (k *versionedKey) send(ctx context.Context, method, key string, query url.Values) (id, body string, err error) {
	u, err := k.s3.Presign(ctx, method, k.bucket, key, time.Hour, query)
	if err != nil {
		return "", "", err
	}
	req, err := http.NewRequestWithContext(ctx, method, u.String(), nil)
	if err != nil {
		return "", "", err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", "", err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= 300 {
		err = fmt.Errorf("%s %s: %s: %s", method, u.Path, resp.Status, b)
	}
	return resp.Header.Get("x-amz-version-id"), string(b), err
}

func (k *versionedKey) get(ctx context.Context) error {
	_, _, err := k.send(ctx, "GET", k.name, nil)
	return err
}

func (k *versionedKey) getAnyVersion(ctx context.Context) error {
	_, _, err := k.send(ctx, "GET", k.name, url.Values{"versionId": {k.ids[rand.IntN(len(k.ids))]}})
	return err
}

func (k *versionedKey) addVersion(ctx context.Context) error {
	id, err := k.put(ctx)
	k.ids = append(k.ids, id)
	return err
}

func (k *versionedKey) addMarker(ctx context.Context) error {
	id, _, err := k.send(ctx, "DELETE", k.name, nil)
	k.ids = append(k.ids, id)
	return err
}

func (k *versionedKey) removeNewest(ctx context.Context) error {
	last := len(k.ids) - 1
	_, _, err := k.send(ctx, "DELETE", k.name, url.Values{"versionId": {k.ids[last]}})
	k.ids = k.ids[:last]
	return err
}

func (k *versionedKey) firstPage(ctx context.Context) error { return k.page(ctx, url.Values{}) }

// deepPage lists from a random version in the older half, or from the newest if the key has too few for that.
func (k *versionedKey) deepPage(ctx context.Context) error {
	from := len(k.ids) - 1
	if n := len(k.ids); n > 1000 {
		from = n/10 + rand.IntN(n*4/10)
	}
	return k.page(ctx, url.Values{"key-marker": {k.name}, "version-id-marker": {k.ids[from]}})
}

// page lists versions of the key, and checks that the page is full.
func (k *versionedKey) page(ctx context.Context, query url.Values) error {
	query.Set("versions", "")
	query.Set("prefix", k.name)
	query.Set("max-keys", fmt.Sprint(pageVersions))
	_, body, err := k.send(ctx, "GET", "", query)
	if n := strings.Count(body, "<Version>"); err == nil && n != pageVersions {
		return fmt.Errorf("page has %d versions, want %d", n, pageVersions)
	}
	return err
}

// fill writes versions with a number of concurrent writers.
func (k *versionedKey) fill(b *testing.B, versions, writers int) {
	k.ids = make([]string, versions)
	errs := make([]error, writers)
	var wg sync.WaitGroup
	for w := range errs {
		wg.Go(func() {
			for i := w; i < versions && errs[w] == nil; i += writers {
				k.ids[i], errs[w] = k.put(b.Context())
			}
		})
	}
	wg.Wait()
	require.Equal(b, make([]error, writers), errs)
}

// cpuTime returns the CPU time of a process's threads. The server's metric resolves only 10 ms, and a scrape starts other work.
func cpuTime(b *testing.B, pid int) (sum time.Duration) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	for _, file := range files {
		var t time.Duration
		if text, err := os.ReadFile(file); err == nil { // the thread may have ended
			_, err = fmt.Sscan(string(text), &t)
			require.NoError(b, err)
		}
		sum += t
	}
	if sum == 0 {
		b.Skip("needs the scheduler statistics of Linux")
	}
	return sum
}

// versionRequests leave a key with the versions that it had before.
var versionRequests = []struct {
	name string
	do   func(*versionedKey, context.Context) error
}{
	{"get", (*versionedKey).get},
	{"get-any-version", (*versionedKey).getAnyVersion},
	{"first-page", (*versionedKey).firstPage},
	{"deep-page", (*versionedKey).deepPage},
	{"put", (*versionedKey).addVersion},
	{"delete-version", (*versionedKey).removeNewest},
	{"delete-adding-marker", (*versionedKey).addMarker},
	{"delete-marker", (*versionedKey).removeNewest},
}

// BenchmarkManyVersions compares the server's CPU time for the same requests to a key with 100,000 versions and one with 10. The
// requests leave tombstones at both. To show what those cost, each turn also uses a fresh key with 10 versions. Run it with
// -benchtime 1x.
func BenchmarkManyVersions(b *testing.B) {
	srv := serve(b, false)
	cpuTime(b, srv.Pid()) // skips before the long setup
	s3, err := minio.NewCore(srv.S3, &minio.Options{Creds: credentials.NewStaticV4(srv.AccessKey, srv.SecretKey, ""), Region: "us-east-1"})
	require.NoError(b, err)
	for _, bucket := range []string{"fresh", "few", "many"} {
		require.NoError(b, s3.MakeBucket(b.Context(), bucket, minio.MakeBucketOptions{}))
		require.NoError(b, s3.EnableVersioning(b.Context(), bucket))
	}
	// Writes update a usage row only once their bucket has been counted.
	require.NoError(b, srv.WaitMetric(b.Context(), "catena_s3_bucket_usage_complete", 1))
	few, many := &versionedKey{s3: s3, bucket: "few", name: "000"}, &versionedKey{s3: s3, bucket: "many", name: "000"}
	few.fill(b, 10, 1)
	many.fill(b, 100_000, 32)

	all := make([]versionSamples, len(versionRequests))
	for turn := range turns {
		fresh := &versionedKey{s3: s3, bucket: "fresh", name: fmt.Sprintf("%03d", turn)}
		fresh.fill(b, 10, 1)
		keys := []*versionedKey{fresh, few, many}
		for r, req := range versionRequests {
			for _, k := range rand.Perm(len(keys)) {
				before := cpuTime(b, srv.Pid())
				for range turnRequests {
					require.NoError(b, req.do(keys[k], b.Context()), req.name)
				}
				all[r][k] = append(all[r][k], cpuTime(b, srv.Pid())-before)
			}
		}
	}
	for r, req := range versionRequests {
		b.Run(req.name, all[r].report)
	}
}

// versionSamples has the CPU time of each turn for the fresh keys, the key with few versions, and the one with many.
type versionSamples [3][]time.Duration

// report reports the medians per request, and the ratio of many to few.
func (s *versionSamples) report(b *testing.B) {
	micros := func(k int) float64 {
		return float64(slices.Sorted(slices.Values(s[k]))[turns/2].Microseconds()) / turnRequests
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(micros(0), "µs-fresh")
	b.ReportMetric(micros(1), "µs-few")
	b.ReportMetric(micros(2), "µs-many")
	b.ReportMetric(micros(2)/micros(1), "ratio")
}
