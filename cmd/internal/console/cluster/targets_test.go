package cluster_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/assert"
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

	// Many receivers share a host, and the redacted addresses of two paths are equal.
	require.Equal(t, http.StatusForbidden, manager.Post(editor, "option-endpoint", hook.URL+"/mine").Status)

	manager.Post(editor, "option-endpoint", other.URL, "option-auth_token", "new")
	require.Equal(t, "Bearer new", tokenAt(other))
	root.Post(editor, "option-endpoint", hook.URL)
	require.Equal(t, "Bearer new", tokenAt(hook))
	require.NotContains(t, root.Post(editor, "remove", "auth_token").Body, "auth_token")
	require.Empty(t, tokenAt(hook))
}

func TestOnlyTheFirstRootChangesHowAStoredSecretTravels(t *testing.T) {
	s, broker := consoletest.Start(t), strings.Split(fixture.NewWebhook(t).URL, "/")[2] // nothing connects to it
	root, manager := s.SignIn(t, consoletest.Root), s.SignIn(t, s.AddUser(t, "manager", allow(`"catena:*"`)))
	stored := []string{
		"skip-test", "on", "option-brokers", broker, "option-topic", "t", "option-tls", "on", "option-cert_authority", "/ca.pem",
		"option-sasl", "on", "option-sasl_username", "u", "option-sasl_mechanism", "sha512",
	}
	root.Post("target-add?kind=kafka", append(stored, "target", "log", "option-sasl_password", "hush")...)
	edit := func(b *consoletest.Browser, changes ...string) consoletest.Page {
		return b.Post("target-edit?kind=kafka&target=log:kafka", append(changes, stored...)...) // the first value of a field counts
	}
	for name, value := range map[string]string{
		"brokers": broker + "," + broker, "tls": "", "tls_skip_verify": "on", "cert_authority": "", "sasl_mechanism": "plain",
	} {
		refused := edit(manager, "option-"+name, value)
		assert.Equal(t, http.StatusForbidden, refused.Status, name)
		assert.NotContains(t, refused.Body, "hush")
	}
	require.Contains(t, edit(manager, "option-topic", "other").Body, "Saved the target")
	require.Contains(t, edit(root, "option-tls_skip_verify", "on").Body, "Saved the target")
	require.Contains(t, edit(manager, "option-tls", "off", "option-sasl_password", "their own").Body, "Saved the target")
}
