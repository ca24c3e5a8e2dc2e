package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/notification"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/sink/webhook"
	"catena/cmd/internal/events/target"
	"catena/s3api"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/s3test"
)

const (
	bucket = "data"
	// hush is part of every secret.
	hush = "hush77"
)

// fixture is a gateway with the service, on tablets in memory, and a client with the bucket.
type fixture struct {
	*Service
	t        *testing.T
	endpoint string
	client   *minio.Client
	isOld    atomic.Bool
	logged   lockedBuffer
}

type lockedBuffer struct {
	mu sync.Mutex
	bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.Buffer.Write(p)
}

func newFixture(t *testing.T, options ...func(*Config)) *fixture {
	t.Parallel()
	f := &fixture{t: t}
	backend, memory := clustertest.NewBackend(clustertest.Config{})
	allowed := func() bool { return !f.isOld.Load() }
	cfg := Config{
		Store: backend, Allowed: allowed, Tablets: memory.Tablets, Host: "here", Openers: map[target.Kind]sink.Opener{target.Webhook: webhook.Open},
		Registry:     registry.New(registry.Config{Records: backend, Secrets: func() [][32]byte { return [][32]byte{{1}} }, Allowed: allowed}),
		FirstAccount: s3test.OwnerID, Directory: s3test.NewDirectory(t, backend, nil),
		Logger: slog.New(slog.NewTextHandler(&f.logged, &slog.HandlerOptions{Level: slog.LevelDebug})),
	}
	for _, option := range options {
		option(&cfg)
	}
	var err error
	f.Service, err = New(cfg)
	require.NoError(t, err)
	var running sync.WaitGroup
	running.Go(func() { f.Run(t.Context()) })
	t.Cleanup(func() {
		running.Wait()
		assert.NotContains(t, f.logged.String(), hush)
	})
	f.endpoint = s3test.Serve(t, s3test.Options{Backend: backend, API: func(c *s3api.Config) { c.Notifications = f.Service }}).Endpoint
	f.client = f.connect(s3test.AccessKey, s3test.SecretKey)
	require.NoError(t, f.client.MakeBucket(t.Context(), bucket, minio.MakeBucketOptions{}))
	return f
}

func (f *fixture) connect(access, secret string) *minio.Client {
	c, err := minio.New(strings.TrimPrefix(f.endpoint, "http://"), &minio.Options{Creds: credentials.NewStaticV4(access, secret, ""), Region: "us-east-1", MaxRetries: 1})
	require.NoError(f.t, err)
	return c
}

func (f *fixture) put(keys ...string) {
	for _, key := range keys {
		_, err := f.client.PutObject(f.t.Context(), bucket, key, strings.NewReader("body"), 4, minio.PutObjectOptions{})
		require.NoError(f.t, err)
	}
}

func (f *fixture) addTarget(t target.Target) Info {
	info, err := f.Add(f.t.Context(), t, AddOptions{Replace: true})
	require.NoError(f.t, err)
	return info
}

// configuration has one rule for each ARN.
func configuration(prefix string, events []notification.EventType, arns ...string) (c notification.Configuration) {
	for _, arn := range arns {
		rule := notification.Config{Events: events}
		if prefix != "" {
			rule.AddFilterPrefix(prefix)
		}
		c.QueueConfigs = append(c.QueueConfigs, notification.QueueConfig{Config: rule, Queue: arn})
	}
	return c
}

var writes = []notification.EventType{notification.ObjectCreatedAll, notification.ObjectRemovedAll}

func (f *fixture) subscribe(prefix string, arns ...string) {
	require.NoError(f.t, f.client.SetBucketNotification(f.t.Context(), bucket, configuration(prefix, writes, arns...)))
}

func eventually(t *testing.T, check func(*assert.CollectT)) {
	t.Helper()
	require.EventuallyWithT(t, check, time.Minute, 10*time.Millisecond)
}

// await returns the report of the first target once it satisfies a condition.
func (f *fixture) await(holds func(TargetReport) bool) (got TargetReport) {
	f.t.Helper()
	eventually(f.t, func(c *assert.CollectT) {
		r, err := f.Report(f.t.Context())
		require.NoError(c, err)
		require.NotEmpty(c, r.Targets)
		got = r.Targets[0]
		require.True(c, holds(got), "%#v", got)
	})
	return got
}

// receiver is a webhook. It keeps the messages that it has accepted.
type receiver struct {
	t      *testing.T
	url    string
	mu     sync.Mutex
	status func(key string) int
	tests  int
	events []notification.Event
}

func newReceiver(t *testing.T) *receiver {
	r := &receiver{t: t, status: func(string) int { return http.StatusOK }}
	s := httptest.NewServer(r)
	t.Cleanup(s.Close)
	r.url = s.URL + "/" + hush
	return r
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	var doc struct {
		Event   string
		Records []notification.Event
	}
	body, err := io.ReadAll(req.Body)
	if err != nil || !assert.NoError(r.t, json.Unmarshal(body, &doc)) {
		return
	}
	var key string
	for _, e := range doc.Records {
		key = keyOf(e)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	status := r.status(key)
	w.WriteHeader(status)
	if status != http.StatusOK {
		return
	}
	r.events = append(r.events, doc.Records...)
	if doc.Event == "s3:TestEvent" {
		r.tests++
	}
}

func keyOf(e notification.Event) string {
	key, _ := url.QueryUnescape(e.S3.Object.Key)
	return key
}

func (r *receiver) answer(status func(key string) int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status = status
}

func (r *receiver) answerAll(status int) { r.answer(func(string) int { return status }) }

func (r *receiver) target(name string, form target.Form) target.Target {
	return target.Target{Name: name, Kind: target.Webhook, Form: form, Options: map[string]string{"endpoint": r.url, "auth_token": hush}}
}

func (r *receiver) received() (events []notification.Event, tests int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.events), r.tests
}

// expect waits until the receiver has exactly these events of a key, in order. It ignores repeats.
func (r *receiver) expect(key string, names ...string) (events []notification.Event) {
	r.t.Helper()
	eventually(r.t, func(c *assert.CollectT) {
		events, _ = r.received()
		events = slices.DeleteFunc(events, func(e notification.Event) bool { return keyOf(e) != key })
		events = slices.CompactFunc(events, func(a, b notification.Event) bool { return a.S3.Object.Sequencer == b.S3.Object.Sequencer })
		var got []string
		for _, e := range events {
			got = append(got, e.EventName)
		}
		require.Equal(c, names, got)
	})
	require.True(r.t, slices.IsSortedFunc(events, func(a, b notification.Event) int {
		return strings.Compare(a.S3.Object.Sequencer, b.S3.Object.Sequencer)
	}))
	return events
}

// withPeers makes other gateways answer the reports.
func withPeers(peers ...Peer) func(*Config) {
	return func(c *Config) { c.Peers = func(context.Context) []Peer { return peers } }
}
