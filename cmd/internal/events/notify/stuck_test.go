package notify

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/events/target"
	"catena/s3api/s3xml"
)

func (b *lockedBuffer) text() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.String()
}

func TestHangingRetriesOfSeveralBucketsLeaveConnectionsFree(t *testing.T) {
	const buckets = 3
	f, r, ctx := newFixture(t), newReceiver(t), t.Context()
	var hangs atomic.Bool
	var hanging atomic.Int32
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.ContentLength > 0 && hangs.Load() {
			hanging.Add(1)
			<-ctx.Done()
			return
		}
		r.ServeHTTP(w, req)
	}))
	t.Cleanup(front.Close)
	hook := r.target("hook", target.MinIO)
	hook.Options["endpoint"], hook.Options["connections"], hook.Options["timeout"] = front.URL, "2", "5m"
	arn := f.addTarget(hook).ARN
	f.subscribe("", arn)
	r.answer(func(key string) int {
		return map[string]int{"bad": http.StatusInternalServerError, "good": http.StatusOK}[key]
	})
	for i := range buckets {
		name := fmt.Sprint("other", i)
		require.NoError(t, f.client.MakeBucket(ctx, name, minio.MakeBucketOptions{}))
		require.NoError(t, f.client.SetBucketNotification(ctx, name, configuration("", writes, arn)))
		_, err := f.client.PutObject(ctx, name, "bad", strings.NewReader("body"), 4, minio.PutObjectOptions{})
		require.NoError(t, err)
	}
	h := f.senders.peek()["hook:webhook"].health
	eventually(t, func(c *assert.CollectT) {
		h.mu.Lock()
		defer h.mu.Unlock()
		require.Len(c, h.failed, buckets)
	})
	hangs.Store(true)
	eventually(t, func(c *assert.CollectT) { require.NotZero(c, hanging.Load()) })
	require.Never(t, func() bool { return hanging.Load() > 1 }, time.Second, 10*time.Millisecond)
	hangs.Store(false)
	f.put("good")
	r.expect("good", "s3:"+putEvent)
}

func TestAStuckKeyIsNamedAndCanBeSkipped(t *testing.T) {
	const key = "a b"
	f, r, ctx := newFixture(t), newReceiver(t), t.Context()
	f.subscribe("", f.addTarget(r.target("hook", target.Amazon)).ARN)
	r.answer(func(k string) int {
		if k == key {
			return http.StatusInternalServerError
		}
		return http.StatusOK
	})
	f.put(key, key)
	require.Contains(t, f.await(func(r TargetReport) bool { return r.IsFailing }).LastError, `"data/a b"`)
	f.put("a b c")
	r.expect("a b c", putEvent)

	h := f.senders.peek()["hook:webhook"].health
	h.mu.Lock()
	for id, m := range h.failed {
		m.Since = m.Since.Add(-stuckAfter)
		h.failed[id] = m
	}
	h.mu.Unlock()
	got := f.await(func(r TargetReport) bool { return r.Backlog == 2 })
	require.Equal(t, []any{true, bucket, key}, []any{got.IsFailing, got.Stuck.Bucket, got.Stuck.Key})
	eventually(t, func(c *assert.CollectT) { require.Contains(c, f.logged.text(), `bucket=data key="a b"`) })
	require.NotContains(t, f.logged.text(), "accepts events again")

	for _, step := range []struct {
		bucket, key string
		want        int
	}{{"other", key, 0}, {bucket, "a", 0}, {bucket, key, 2}, {bucket, key, 0}} {
		n, err := f.Skip(ctx, "hook", step.bucket, step.key)
		require.NoError(t, err)
		require.Equal(t, step.want, n)
	}
	// The receiver still fails, so only the check before a retry can release the key.
	eventually(t, func(c *assert.CollectT) { require.Zero(c, h.findStuck(time.Now(), time.Hour)) })
	r.answerAll(http.StatusOK)
	require.NoError(t, f.client.RemoveObject(ctx, bucket, key, minio.RemoveObjectOptions{}))
	r.expect(key, "ObjectRemoved:Delete")
	f.await(func(r TargetReport) bool { return r.Backlog == 0 && r.SetAside == 2 && !r.IsFailing })

	n, err := f.RetrySetAside(ctx, "hook")
	require.NoError(t, err)
	require.Equal(t, 2, n)
	f.await(func(r TargetReport) bool { return r.Backlog == 0 && r.SetAside == 0 && r.Delivered >= 4 })
}

func TestAnEventIsStuckWhileItKeepsFailing(t *testing.T) {
	var h health
	start := time.Now()
	h.fail(attempt{id: "1", bucket: bucket, key: "old"}, otherFailure, "500", start)
	h.fail(attempt{id: "2", bucket: bucket, key: "new"}, otherFailure, "500", start.Add(time.Second))
	require.False(t, h.succeed("3"))
	require.Zero(t, h.findStuck(start.Add(time.Second), failureAge))
	require.Equal(t, "old", h.findStuck(start.Add(time.Minute), failureAge).Key)
	require.Equal(t, "new", h.findStuck(start.Add(failureAge), failureAge).Key, "another gateway has taken over")
	require.True(t, h.succeed("2"))
	require.Zero(t, h.findStuck(start.Add(time.Minute), failureAge))
}

func TestSkipDropsNothingAtTheBound(t *testing.T) {
	f, r := newFixture(t), newReceiver(t)
	hook := r.target("hook", target.MinIO)
	hook.Options[target.MaxBacklog] = "1"
	f.subscribe("", f.addTarget(hook).ARN)
	r.answerAll(http.StatusInternalServerError)
	for _, want := range []error{nil, ErrTooManySetAside} {
		f.put("a")
		_, err := f.Skip(t.Context(), "hook", bucket, "a")
		require.Equal(t, want, err)
	}
	f.await(func(r TargetReport) bool { return r.Backlog == 1 && r.SetAside == 1 && r.Dropped == 0 })
}

func TestAMissingTargetIsNamedAndKeepsItsForm(t *testing.T) {
	r := newReceiver(t)
	r.answerAll(http.StatusServiceUnavailable)
	hook := r.target("env", target.MinIO)
	f, ctx := newFixture(t, func(c *Config) { c.Environment = []target.Target{hook} }), t.Context()
	f.subscribe("", hook.MinIOARN(""))
	f.put("a")

	var logged lockedBuffer
	cfg := f.cfg
	cfg.Environment, cfg.Logger = nil, slog.New(slog.NewTextHandler(&logged, nil))
	restarted, err := New(cfg)
	require.NoError(t, err)
	t.Cleanup(restarted.stop)
	restarted.maintain(ctx)
	restarted.maintain(ctx)
	require.Equal(t, 1, strings.Count(logged.text(), "target=env:webhook backlog=1"))
	require.ErrorIs(t, restarted.Test(ctx, "env"), ErrMissing)
	require.ErrorIs(t, restarted.Test(ctx, "other"), ErrNotFound)

	for _, step := range []struct {
		name        string
		given, want target.Form
	}{{"env", "", target.MinIO}, {"env", "", target.MinIO}, {"env", target.Amazon, target.Amazon}, {"new", "", target.Amazon}} {
		info, err := restarted.Add(ctx, r.target(step.name, step.given), AddOptions{Replace: true, SkipTest: true})
		require.NoError(t, err)
		require.Equal(t, step.want, info.Form)
	}
}

func TestDropsAreLoggedOnceAMinute(t *testing.T) {
	var l lossLog
	var logged strings.Builder
	at := time.Now()
	for _, step := range []struct {
		after    time.Duration
		dropped  uint64
		isLogged bool
	}{{0, 0, false}, {0, 5, true}, {time.Second, 9, false}, {logEvery, 9, true}, {logEvery, 9, false}, {0, 0, false}, {0, 2, true}} {
		logged.Reset()
		at = at.Add(step.after)
		l.log(slog.New(slog.NewTextHandler(&logged, nil)), &Report{At: at, Targets: []TargetReport{{Dropped: step.dropped}}}, "here")
		require.Equal(t, step.isLogged, strings.Contains(logged.String(), fmt.Sprint("dropped=", step.dropped)), step)
	}
}

func TestEditingRulesNamesTheUpgrade(t *testing.T) {
	f := newFixture(t)
	f.isOld.Store(true)
	err := f.EditRules(t.Context(), bucket, func(n *s3xml.Notification) error {
		n.Rules = []s3xml.NotificationRule{{ARN: "arn:minio:sqs::env:webhook", Events: []string{"s3:" + putEvent}}}
		return nil
	})
	require.ErrorIs(t, err, registry.ErrNeedsUpgrade)
}
