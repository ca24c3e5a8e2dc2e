package cluster_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/manage/adminapi"
)

// refusingTarget returns the URL of a proxy for the server, which refuses the key "refused".
func refusingTarget(t *testing.T, s *consoletest.Server) string {
	forward := httputil.NewSingleHostReverseProxy(s.S3.EndpointURL())
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/refused") {
			http.Error(w, "<Error><Code>InvalidArgument</Code><Message>this key is unwelcome</Message></Error>", http.StatusBadRequest)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL
}

func awaitCopy(t *testing.T, s *consoletest.Server, holds func(adminapi.ReplicationStatus) bool) (report adminapi.ReplicationStatus) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		all, err := adminapi.OpReplications.Call(t.Context(), s.Admin, adminapi.ReplicationsRequest{Bucket: "data"})
		require.NoError(c, err)
		report = all.Replications[0]
		require.True(c, holds(report), "%+v", report)
	}, time.Minute, 20*time.Millisecond)
	return report
}

func TestACopyIsPausedResumedAndCompared(t *testing.T) {
	s := consoletest.Start(t)
	root := s.SignIn(t, consoletest.Root)
	require.Contains(t, root.Get("replication").Body, "Nothing is copied")
	require.NoError(t, s.S3.MakeBucket(t.Context(), "data", minio.MakeBucketOptions{}))
	added, err := adminapi.OpAddReplication.Call(t.Context(), s.Admin, adminapi.AddReplication{
		Bucket: "data", To: refusingTarget(t, s) + "/copy", AccessKey: s.Admin.Access, SecretKey: s.Admin.Secret, Rules: []adminapi.ReplicationRule{{}},
	})
	require.NoError(t, err)
	form := "replication?bucket=data&target=" + added.ID
	awaitCopy(t, s, func(r adminapi.ReplicationStatus) bool { return !r.CompleteUpTo.IsZero() })

	paused := root.Post(form, "action", "pause").Body
	require.Contains(t, paused, "is paused")
	require.Contains(t, paused, `value="resume"`)
	require.NotContains(t, paused, s.Admin.Secret)
	for _, key := range []string{"accepted", "refused"} {
		s.Call(t, http.MethodPut, "data/"+key, "x")
	}
	complete := awaitCopy(t, s, func(r adminapi.ReplicationStatus) bool { return r.Pending == 2 }).CompleteUpTo
	require.Regexp(t, `<td[^>]*><time datetime="`+complete.UTC().Format(time.RFC3339)+`".*</td>\s*<td[^>]*>2</td>\s*<td[^>]*>0</td>`, root.Get("replication").Body)

	require.Contains(t, root.Post(form, "action", "resume").Body, `value="pause"`)
	awaitCopy(t, s, func(r adminapi.ReplicationStatus) bool { return r.Pending == 0 && r.Failed == 1 })
	require.Regexp(t, `<td[^>]*>0</td>\s*<td[^>]*><a href="[^"]*replication\?failed=data">1</a>`, root.Get("replication").Body)
	failures := root.Get("replication?failed=data").Body
	require.Contains(t, failures, "Not copied to "+added.Target)
	require.Regexp(t, `<td[^>]*>refused</td><td[^>]*>[^<]*this key is unwelcome`, failures)
	require.NotContains(t, failures, ">accepted<")

	require.Contains(t, root.Post(form, "action", "resync").Body, "being compared again")
	require.Equal(t, http.StatusBadRequest, root.Post(form, "action", "remove").Status)
}

func TestOnlyTheFirstRootAddsACopy(t *testing.T) {
	s := consoletest.Start(t)
	root, manager := s.SignIn(t, consoletest.Root), s.SignIn(t, s.AddUser(t, "manager", allow(`"catena:*","s3:*"`)))
	owner := s.SignIn(t, s.AddUser(t, "owner", allow(`"s3:*"`)))
	s.Call(t, http.MethodPut, "data", "")
	s.Call(t, http.MethodPut, "data/in/key", "x")
	require.Contains(t, root.Get("bucket?bucket=data").Body, "is not copied")
	require.NotContains(t, owner.Get("bucket?bucket=data").Body, "another site")
	target := refusingTarget(t, s)
	form := []string{"bucket", "data", "to", target + "/copy", "access-key", s.Admin.Access, "secret-key", s.Admin.Secret + " "}

	require.Equal(t, http.StatusForbidden, manager.Post("replication-add", form...).Status)
	for field, want := range map[string]string{"bandwidth": "a second: want a size", "target-ca": "no certificate in PEM"} {
		refused := root.Post("replication-add", append(form, field, "many")...)
		require.Equal(t, http.StatusBadRequest, refused.Status)
		require.Regexp(t, `data-refusal>.*`+want, refused.Body)
		require.NotContains(t, refused.Body, s.Admin.Secret)
	}
	require.Contains(t, root.Post("replication-add", append(form, "prefix", "in/")...).Body, "Saved the copy of data")
	awaitCopy(t, s, func(r adminapi.ReplicationStatus) bool { return r.State == adminapi.ReplicationCurrent })
	require.Equal(t, "x", s.Call(t, http.MethodGet, "copy/in/key", ""))
	require.Regexp(t, `"badge ok">current.*`+target, root.Get("bucket?bucket=data").Body)
	page := owner.Get("bucket?bucket=data").Body
	require.Contains(t, page, "copy it to another site")
	require.NotContains(t, page, target)

	require.Contains(t, root.Post("replication-add", append(form, "bandwidth", "10MiB")...).Body, "Changed")
	report := awaitCopy(t, s, func(r adminapi.ReplicationStatus) bool { return r.Bandwidth == 10<<20 })
	require.Equal(t, "in/", report.Rules[0].Prefix, "an empty field keeps its setting")
	require.Regexp(t, `Warning: .*/in/.*matches no`, root.Post("replication-add", append(form, "prefix", "/in/")...).Body)
}
