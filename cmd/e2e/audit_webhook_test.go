package e2e

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/harness"
)

// auditReceiver refuses the records of keys that contain "bad".
type auditReceiver struct {
	isAway atomic.Bool
	// posts gets the path, the Authorization header and the body of each accepted request.
	posts chan string
	seen  string
}

func (a *auditReceiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	switch {
	case err != nil, a.isAway.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case strings.Contains(string(body), `"object":"bad"`):
		w.WriteHeader(http.StatusBadRequest)
	default:
		a.posts <- r.URL.Path + " [" + r.Header.Get("Authorization") + "] " + string(body)
	}
}

// await returns the first post that has all parts.
func (a *auditReceiver) await(t *testing.T, parts ...string) string {
	t.Helper()
	for deadline := time.After(time.Minute); ; {
		for post := range strings.Lines(a.seen) {
			hasAll := true
			for _, part := range parts {
				hasAll = hasAll && strings.Contains(post, part)
			}
			if hasAll {
				return post
			}
		}
		select {
		case post := <-a.posts:
			a.seen += post
		case <-deadline:
			t.Fatalf("no post has %q:\n%s", parts, a.seen)
		}
	}
}

func TestAuditWebhooksSurviveAnOutageAndGetNoSecret(t *testing.T) {
	receiver := &auditReceiver{posts: make(chan string, 1000)}
	hook := httptest.NewServer(receiver)
	defer hook.Close()
	bin, err := binary()
	require.NoError(t, err)
	log := &tail{}
	srv, err := harness.Start(t.Context(), harness.Options{
		Binary: bin, Dirs: harness.Dirs(t.TempDir(), 1), Log: log,
		Args: []string{"--tablets", "2", "--data-chains", "3", "--buckets", "photos", "--audit-webhook", hook.URL + "/own"},
		Env: []string{"CATENA_AUDIT_WEBHOOK_TOKEN=token1", "MINIO_AUDIT_WEBHOOK_ENABLE_x=on",
			"MINIO_AUDIT_WEBHOOK_ENDPOINT_x=" + hook.URL + "/minio", "MINIO_AUDIT_WEBHOOK_AUTH_TOKEN_x=token2"},
	})
	require.NoError(t, err, "%s", log)
	defer srv.Kill()
	c := console{t, srv}

	receiver.isAway.Store(true)
	c.putKeys("photos", "good", "bad")
	c.awaitOutput("status", `audit-webhook on .*answered 503.*records are waiting`)
	receiver.isAway.Store(false)
	receiver.await(t, "/own [Bearer token1]", `"name":"PutObject","bucket":"photos","object":"good"`, `"accessKey":"`+srv.AccessKey)
	receiver.await(t, "/minio [token2]", `"object":"good"`)
	receiver.await(t, "/minio", "AuditGap", `"lost":1`)
	require.NoError(t, srv.WaitMetric(t.Context(), "catena_s3_audit_webhook_lost_records_total", 2))
	require.NoError(t, srv.WaitMetric(t.Context(), "catena_s3_audit_webhook_failing", 0))
	c.awaitOutput("status", `MINIO_AUDIT_WEBHOOK_ENDPOINT_x on .*: 1 record lost`)

	req, err := http.NewRequest(http.MethodGet, srv.Endpoint()+"/photos/secrets?X-Amz-Signature=hush&X-Amz-Security-Token=hush&Signature=hush&LDAPPassword=hush", nil)
	require.NoError(t, err)
	for _, name := range []string{"Authorization", "Cookie", "Referer", "X-Amz-Security-Token", "X-Amz-Meta-Key",
		"X-Amz-Server-Side-Encryption-Customer-Key", "X-Amz-Copy-Source-Server-Side-Encryption-Customer-Key"} {
		req.Header.Set(name, "hush")
	}
	req.Header.Set("Range", "bytes=0-1")
	res, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	require.NoError(t, res.Body.Close())
	require.NotContains(t, receiver.await(t, res.Header.Get("X-Amz-Request-Id"), `"Range":"bytes=0-1"`), "hush")

	require.NoError(t, srv.Stop(40*time.Second), "%s", log)
	receiver.await(t, "/own", "AuditStop", `"lost":1`)
	require.NotRegexp(t, "token[12]", log.String())
}
