package buckets_test

import (
	"bufio"
	"net/http"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
)

func addTarget(t *testing.T, s *consoletest.Server, spec adminapi.TargetSpec) (arn string) {
	_, err := adminapi.OpAddTarget.Call(t.Context(), s.Admin, adminapi.AddTargetRequest{TargetSpec: spec})
	require.NoError(t, err)
	return "arn:minio:sqs::" + spec.Name + ":" + spec.Kind
}

func TestAUserSendsEventsOnlyToTheTargetsOfItsAccount(t *testing.T) {
	s, _ := start(t, "data")
	hook := fixture.NewWebhook(t)
	_, err := adminapi.OpAccounts.Call(t.Context(), s.Admin, adminapi.AccountsRequest{Action: adminapi.AddAccount, Account: "team"})
	require.NoError(t, err)
	own := addTarget(t, s, adminapi.TargetSpec{Name: "hook", Kind: "webhook", Options: map[string]string{"endpoint": hook.URL}})
	foreign := addTarget(t, s, adminapi.TargetSpec{Name: "foreign", Kind: "queue", Accounts: []string{"team"}})
	user := s.SignIn(t, s.AddUser(t, "ann", `{"Effect":"Allow","Action":"s3:*BucketNotification","Resource":"*"}`))

	form := user.Get("notification?bucket=data").Body
	require.Contains(t, form, own)
	require.NotContains(t, form, "foreign")
	require.NotContains(t, form, strings.Split(hook.URL, "/")[2], "a user sees no address")
	require.Equal(t, 4, user.Post("notification?bucket=data", "target", foreign, "event", "s3:ObjectCreated:*").Status/100)
	require.Contains(t, user.Post("notification?bucket=data", "target", own).Body, "needs a target and an event")

	settings := user.Post("notification?bucket=data", "target", own, "event", "s3:ObjectCreated:Put", "suffix", "<b>")
	require.Contains(t, settings.Body, "*&lt;b&gt;")
	require.Contains(t, user.Get(link(t, settings, "notification?bucket=data&rule=")).Body, `value="s3:ObjectCreated:Put" checked`)
	_, err = s.S3.PutObject(t.Context(), "data", "a<b>", strings.NewReader("x"), 1, minio.PutObjectOptions{})
	require.NoError(t, err)
	hook.Await(t, "ObjectCreated:Put a%3Cb%3E")
	require.Contains(t, user.Post(link(t, settings, "notification-delete"), "confirmed", "").Body, "Deleted the rule")
	stored, err := s.S3.GetBucketNotification(t.Context(), "data")
	require.NoError(t, err)
	require.Empty(t, stored.QueueConfigs)
}

func TestTheLiveViewStreamsChanges(t *testing.T) {
	s, root := start(t, "data")
	require.Equal(t, http.StatusForbidden, s.SignIn(t, s.AddUser(t, "nobody", "")).Get("changes?bucket=data").Status)
	res, err := root.Client.Post(root.Base+"changes?bucket=data&suffix=.jpg", "", nil)
	require.NoError(t, err)
	defer res.Body.Close()
	for _, key := range []string{"notes.txt", "cat\u202e.jpg"} {
		_, err = s.S3.PutObject(t.Context(), "data", key, strings.NewReader("x"), 1, minio.PutObjectOptions{})
		require.NoError(t, err)
	}
	lines := bufio.NewScanner(res.Body)
	for lines.Scan() && lines.Text() == "" {
	}
	require.Contains(t, lines.Text(), `"event":"s3:ObjectCreated:Put","key":"cat\\u202e.jpg","size":"1 B"`)
}
