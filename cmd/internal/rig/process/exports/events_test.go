package exports

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/minio/minio-go/v7/pkg/notification"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/harness"
)

// Events that wait name deleted and overwritten objects. An export neither takes them for objects nor for damage.
func TestABacklogOfEventsIsLeftOut(t *testing.T) {
	webhook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }))
	defer webhook.Close()
	h := newHost(t, 1)
	h.start("bucket")
	_, err := harness.Output(h.Operator(t.Context(), "events", "add", "hook", "webhook", "endpoint="+webhook.URL, "--form", "minio"))
	require.NoError(t, err)
	rule := notification.NewConfig(notification.NewArn("minio", "sqs", "", "hook", "webhook"))
	rule.AddEvents(notification.ObjectCreatedAll, notification.ObjectRemovedAll)
	var rules notification.Configuration
	rules.AddQueue(rule)
	require.NoError(t, h.s3.SetBucketNotification(t.Context(), "bucket", rules))
	h.put("bucket/large", 2*mib, plain)
	h.put("bucket/overwritten", 100, plain)
	h.put("bucket/overwritten", 200, plain)
	h.put("bucket/deleted", 100, plain)
	h.remove("bucket/deleted")
	require.NoError(t, h.WaitMetric(t.Context(), "catena_s3_events_backlog", 5))
	h.kill()

	r := exportNew(t, h.opts.Dirs...).require(0, h.stored)
	require.Empty(t, r.gaps)
	require.Len(t, r.entries, len(h.stored))
}
