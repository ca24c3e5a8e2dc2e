package cluster_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/rig/fixture"
)

func TestTargetsAreAddedTestedAndRemoved(t *testing.T) {
	s, hook := consoletest.Start(t), fixture.NewWebhook(t)
	require.NoError(t, s.S3.MakeBucket(t.Context(), "data", minio.MakeBucketOptions{}))
	root := s.SignIn(t, consoletest.Root)
	form := []string{"target", "hook", "option-endpoint", hook.URL + "?key=hush", "option-auth_token", "hush", "option-comment", "<b>"}

	refused := root.Post("target-add?kind=webhook", append(form, "option-connections", "many")...)
	require.Equal(t, http.StatusConflict, refused.Status)
	require.Contains(t, refused.Body, `value="many"`)
	added := root.Post("target-add?kind=webhook", form...)
	require.Contains(t, added.Body, "&lt;b&gt;")
	require.Contains(t, root.Post(added.URL, "action", "test").Body, "has accepted a test")
	require.Equal(t, "Bearer hush", hook.Authorization())
	hook.IsAway.Store(true)
	failed := root.Post(added.URL, "action", "test")
	require.Contains(t, failed.Body, "503")
	require.NotContains(t, refused.Body+added.Body+failed.Body+root.Get("targets").Body, "hush")

	root.Post("notification?bucket=data", "target", "arn:minio:sqs::hook:webhook", "event", "s3:ObjectCreated:*")
	_, err := s.S3.PutObject(t.Context(), "data", "key", strings.NewReader("x"), 1, minio.PutObjectOptions{})
	require.NoError(t, err)
	require.Contains(t, root.Post(added.URL, "action", "remove").Body, "its backlog of 1 event and its rules in data")
	require.Equal(t, http.StatusOK, root.Get(added.URL).Status)
	require.Contains(t, root.Post(added.URL, "action", "remove", "confirmed", "").Body, "No targets yet")
}

func TestTheFormOfATargetWarnsAndRefusesLikeTheCommand(t *testing.T) {
	root := consoletest.Start(t).SignIn(t, consoletest.Root)
	added := root.Post("target-add?kind=kafka", "target", "log", "option-brokers", "127.0.0.1:1", "option-topic", "t", "skip-test", "on")
	require.Contains(t, added.Body, "flush.messages=1")
	require.Contains(t, root.Post("target-add?kind=queue", "target", "jobs.v2").Body, "SQS allows no dots")
}

func TestAnEditKeepsSecretsUnlessItReplacesThem(t *testing.T) {
	s, hook, other := consoletest.Start(t), fixture.NewWebhook(t), fixture.NewWebhook(t)
	root, manager := s.SignIn(t, consoletest.Root), s.SignIn(t, s.AddUser(t, "manager", allow(`"catena:*"`)))
	root.Post("target-add?kind=webhook", "target", "hook", "option-endpoint", hook.URL+"/hush", "option-auth_token", "hush", "option-comment", "first")
	const editor = "target-edit?kind=webhook&target=hook:webhook"
	tokenAt := func(receiver *fixture.Webhook) string {
		require.Contains(t, root.Post("target?target=hook:webhook", "action", "test").Body, "has accepted a test")
		return receiver.Authorization()
	}
	form := root.Get(editor).Body
	require.Contains(t, form, `value="first"`)
	require.NotContains(t, form, "hush")

	saved := manager.Post(editor, "option-endpoint", "", "option-auth_token", "", "option-comment", "second").Body
	require.Regexp(t, "(?s)second.*Saved the target", saved)
	require.Equal(t, "Bearer hush", tokenAt(hook))

	refused := manager.Post(editor, "option-endpoint", other.URL+"/quiet", "option-auth_token", "")
	require.Equal(t, http.StatusForbidden, refused.Status)
	require.Contains(t, refused.Body, "Enter it again")
	require.NotRegexp(t, "hush|/quiet", refused.Body)
	require.Empty(t, tokenAt(other), "the stored secret must not reach another address")

	manager.Post(editor, "option-endpoint", other.URL, "option-auth_token", "new")
	require.Equal(t, "Bearer new", tokenAt(other))
	root.Post(editor, "option-endpoint", hook.URL)
	require.Equal(t, "Bearer new", tokenAt(hook))
	require.NotContains(t, root.Post(editor, "remove", "auth_token").Body, "auth_token")
	require.Empty(t, tokenAt(hook))
}
