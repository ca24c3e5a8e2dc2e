package webhooks

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/notification"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"catena/cmd/internal/rig/process/harness"
)

const (
	bucket   = "data"
	secret   = "hush-hush-77"
	patience = 2 * time.Minute
)

// receiver accepts only requests with the secret, and none while it is away.
type receiver struct {
	*httptest.Server
	isAway atomic.Bool
	mu     sync.Mutex
	// events has the names for each key, without repeats. newest has the last sequencer of each key.
	events map[string][]string
	newest map[string]string
	count  int
}

func newReceiver(t testing.TB) *receiver {
	r := &receiver{events: map[string][]string{}, newest: map[string]string{}}
	r.Server = httptest.NewTLSServer(r)
	t.Cleanup(r.Close)
	return r
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	var doc struct{ Records []notification.Event }
	err := json.NewDecoder(req.Body).Decode(&doc)
	if err != nil || r.isAway.Load() || req.Header.Get("Authorization") != "Bearer "+secret || req.URL.Path != "/"+secret {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range doc.Records {
		if o := e.S3.Object; o.Sequencer > r.newest[o.Key] {
			r.events[o.Key], r.newest[o.Key] = append(r.events[o.Key], e.EventName), o.Sequencer
			r.count++
		}
	}
}

// await waits until the receiver has had n events, and returns those of a key.
func (r *receiver) await(t testing.TB, n int, key string) (names []string) {
	require.NoError(t, harness.Poll(t.Context(), "the events have arrived", patience, func(context.Context) error {
		r.mu.Lock()
		defer r.mu.Unlock()
		if names = slices.Clone(r.events[key]); r.count != n {
			return fmt.Errorf("%d of %d", r.count, n)
		}
		return nil
	}))
	return names
}

// host is a server whose bucket sends to the receiver.
type host struct {
	*harness.Server
	t    testing.TB
	root string
	log  *harness.Log
	s3   *minio.Client
}

func newHost(t testing.TB, r *receiver) *host {
	h := &host{t: t, root: t.TempDir(), log: &harness.Log{Limit: 1 << 20}}
	binary, err := harness.Build(t.Context(), t.TempDir())
	require.NoError(t, err)
	h.start(harness.Options{Binary: binary, Dirs: harness.Dirs(h.root, 1), Log: h.log})
	t.Cleanup(func() { h.Kill() })

	ca := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: r.Certificate().Raw}), 0o600))
	h.run("events", "add", "hook", "webhook", "endpoint="+r.URL+"/"+secret, "auth_token="+secret, "cert_authority="+ca)

	h.s3, err = minio.New(h.S3, &minio.Options{Creds: credentials.NewStaticV4(h.AccessKey, h.SecretKey, ""), Region: "us-east-1"})
	require.NoError(t, err)
	require.NoError(t, h.s3.MakeBucket(t.Context(), bucket, minio.MakeBucketOptions{}))
	rule := notification.NewConfig(notification.NewArn("aws", "sqs", "us-east-1", "000000000000", "hook"))
	rule.AddEvents(notification.ObjectCreatedAll, notification.ObjectRemovedAll)
	var rules notification.Configuration
	rules.AddQueue(rule)
	require.NoError(t, h.s3.SetBucketNotification(t.Context(), bucket, rules))
	return h
}

func (h *host) start(o harness.Options) {
	var err error
	h.Server, err = harness.Start(h.t.Context(), o)
	require.NoError(h.t, err, "%s", h.log)
}

func (h *host) run(args ...string) string {
	out, err := harness.Output(h.Operator(h.t.Context(), args...))
	require.NoError(h.t, err)
	require.NotContains(h.t, out, secret)
	return out
}

// put writes the keys 0 to n-1.
func (h *host) put(n int) {
	var writers errgroup.Group
	writers.SetLimit(16)
	for i := range n {
		writers.Go(func() error {
			_, err := h.s3.PutObject(h.t.Context(), bucket, fmt.Sprint(i), strings.NewReader("body"), 4, minio.PutObjectOptions{DisableContentSha256: true})
			return err
		})
	}
	require.NoError(h.t, writers.Wait())
}

func TestABacklogSurvivesAKillAndANewClusterSecret(t *testing.T) {
	const keys = 20
	r := newReceiver(t)
	h := newHost(t, r)
	h.put(keys)
	r.await(t, keys, "")

	r.isAway.Store(true)
	require.NoError(t, h.s3.RemoveObject(t.Context(), bucket, "0", minio.RemoveObjectOptions{}))
	h.put(keys)
	h.run("secrets", "replace", "cluster-secret")
	h.Kill()
	h.start(h.Options)
	require.NoError(t, h.Poll(t.Context(), "the backlog is reported", patience, func(ctx context.Context) error {
		n, err := h.Metric(ctx, "catena_s3_events_backlog")
		if err == nil && n < keys+1 { // the first events may be repeated
			err = fmt.Errorf("it has %v events", n)
		}
		return err
	}))
	require.Contains(t, h.run("events", "list"), "hook")

	r.isAway.Store(false)
	require.Equal(t, []string{"ObjectCreated:Put", "ObjectRemoved:Delete", "ObjectCreated:Put"}, r.await(t, 2*keys+1, "0"))
	require.NoError(t, h.Stop(patience))

	require.NotContains(t, h.log.String(), secret)
	require.NoError(t, filepath.WalkDir(h.root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		require.False(t, bytes.Contains(content, []byte(secret)), path)
		return err
	}))
}

// BenchmarkDrain reports the rate at which a backlog reaches a webhook.
func BenchmarkDrain(b *testing.B) {
	r := newReceiver(b)
	h := newHost(b, r)
	r.isAway.Store(true)
	h.put(b.N)
	require.NoError(b, h.Stop(patience)) // a restart ends the backoff
	r.isAway.Store(false)
	h.start(h.Options)
	b.ResetTimer()
	r.await(b, b.N, "")
	b.StopTimer()
	cpu, err := h.Metric(b.Context(), "process_cpu_seconds_total")
	require.NoError(b, err)
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "events/s")
	b.ReportMetric(1e6*cpu/float64(b.N), "server-cpu-µs/event")
}
