package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
)

// mcHook is a webhook. Its stream has a line for each request: the path, the Authorization in quotes, and the body.
type mcHook struct {
	*liveStream
	url string
}

func newMCHook(t *testing.T) mcHook {
	lines := make(chan string, 1000)
	srv := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, err := io.ReadAll(r.Body); err == nil && len(body) > 0 {
			lines <- fmt.Sprintf("%s %q %s", r.URL.Path, r.Header.Get("Authorization"), body)
		}
	}))
	t.Cleanup(srv.Close)
	return mcHook{&liveStream{t: t, lines: lines}, srv.URL}
}

// variables returns those that make the webhook the target PRIMARY.
func (h mcHook) variables() []string {
	return []string{"MINIO_NOTIFY_WEBHOOK_ENABLE_PRIMARY=on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_PRIMARY=" + h.url + "/primary"}
}

const primaryARN = "arn:minio:sqs::PRIMARY:webhook"

func (s mcStore) side() s3Side {
	return s3Side{addr: strings.TrimPrefix(s.url, "http://"), access: s.root.access, secret: s.root.secret, region: "us-east-1"}
}

func (s mcStore) setAlias() mcStore {
	s.run("mc", "alias", "set", "s", s.url, s.root.access, s.root.secret)
	return s
}

func catenaWith(t *testing.T, variables ...string) (mcStore, *harness.Server) {
	bin, err := binary()
	require.NoError(t, err)
	srv := serveKillable(t, harness.Options{Binary: bin, Dirs: harness.Dirs(t.TempDir(), 1), Log: &tail{}, Env: variables})
	return newMCStore(t, srv.S3, printedPair{srv.AccessKey, srv.SecretKey}), srv
}

func minioWith(t *testing.T, root printedPair, variables ...string) mcStore {
	addr, err := harness.FreeAddr()
	require.NoError(t, err)
	s := newMCStore(t, addr, root)
	server := s.command(t.Context(), "minio", "server", t.TempDir(), "--address", addr)
	server.Env = append(server.Env, variables...)
	require.NoError(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() }) // the end of the context kills it
	require.Eventually(t, func() bool {
		status, _, _ := s.try(root, "GET /minio/admin/v3/groups")
		return status == 200
	}, time.Minute, 100*time.Millisecond)
	return s
}

func needMinIO(t *testing.T) {
	if os.Getenv("CATENA_E2E_MINIO") == "" {
		t.Skip("needs MinIO's server and mc: run `.ci/long mc`")
	}
}

// eventCauses returns requests that each have one event, in a plain bucket and in a locked one.
func (s s3Side) eventCauses(t *testing.T) []func() {
	const key = "plain/dir/a b+ä&=.txt"
	sdk, ctx, version := s.sdk(t), t.Context(), ""
	do := func(method, path, query, body string, headers ...string) func() {
		return func() { s.do(t, method, path, query, body, headers...) }
	}
	return []func(){
		do("PUT", key, "", "hello", "Content-Type", "text/plain", "X-Amz-Meta-Color-x", "red", "Cache-Control", "no-cache", "X-Amz-Tagging", "a=b"),
		do("PUT", "plain/empty", "", ""),
		do("PUT", "plain/copy", "", "", "X-Amz-Copy-Source", "/plain/empty"),
		do("GET", key, "", "", "Range", "bytes=1-2"),
		do("HEAD", key, "", ""),
		do("GET", key, "attributes", "", "X-Amz-Object-Attributes", "ETag"),
		do("PUT", key, "tagging", "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>"),
		do("DELETE", key, "tagging", ""),
		do("DELETE", key, "", ""),
		func() {
			upload, err := sdk.NewMultipartUpload(ctx, "plain", "parts", minio.PutObjectOptions{ContentType: "text/csv"})
			require.NoError(t, err)
			h, _ := s.do(t, "PUT", "plain/parts", "partNumber=1&uploadId="+upload, "a part")
			_, err = sdk.CompleteMultipartUpload(ctx, "plain", "parts", upload, []minio.CompletePart{{PartNumber: 1, ETag: h.Get("Etag")}}, minio.PutObjectOptions{})
			require.NoError(t, err)
		},
		func() {
			names := make(chan minio.ObjectInfo, 1)
			names <- minio.ObjectInfo{Key: "copy"}
			close(names)
			for failed := range sdk.RemoveObjects(ctx, "plain", names, minio.RemoveObjectsOptions{}) {
				require.NoError(t, failed.Err)
			}
		},
		func() { version = s.put(t, "locked/k", "first") },
		func() {
			require.NoError(t, sdk.PutObjectLegalHold(ctx, "locked", "k", minio.PutObjectLegalHoldOptions{Status: new(minio.LegalHoldDisabled)}))
		},
		do("GET", "locked/k", "legal-hold", ""),
		func() {
			until := time.Now().Add(time.Hour)
			require.NoError(t, sdk.PutObjectRetention(ctx, "locked", "k", minio.PutObjectRetentionOptions{Mode: new(minio.Governance), RetainUntilDate: &until}))
		},
		do("GET", "locked/k", "retention", ""),
		do("DELETE", "locked/k", "", ""),
		func() {
			s.do(t, "DELETE", "locked/k", "versionId="+version, "", "X-Amz-Bypass-Governance-Retention", "true")
		},
	}
}

var (
	// varyingFields have values that differ between any two servers.
	varyingFields = regexp.MustCompile(`\.(eventTime|sequencer|versionId|x-amz-id-2|x-amz-request-id|x-minio-deployment-id)$`)
	// omittedFields are in MinIO's messages only. docs/reference/minio.md lists them.
	omittedFields = regexp.MustCompile(`responseElements\.content-length$|userMetadata\.x-amz-object-lock-`)
)

// fieldsOf returns the values of a message by their paths, in a form that can be compared between servers.
func (s mcStore) fieldsOf(message string) map[string]any {
	var document any
	require.NoError(s.t, json.Unmarshal([]byte(strings.ReplaceAll(message, s.url, "URL")), &document), message)
	fields := map[string]any{}
	var walk func(path string, v any)
	walk = func(path string, v any) {
		switch v := v.(type) {
		case map[string]any:
			for name, member := range v {
				walk(path+"."+name, member)
			}
		case []any:
			for i, item := range v {
				walk(fmt.Sprint(path, ".", i), item)
			}
		default:
			fields[path] = v
			if varyingFields.MatchString(path) && v != "" {
				fields[path] = fmt.Sprintf("a %T", v)
			}
		}
	}
	walk("", document)
	maps.DeleteFunc(fields, func(path string, _ any) bool { return omittedFields.MatchString(path) })
	return fields
}

// messagesOf returns the fields of what the webhook and a listener get for each cause, as a user of the store.
func (s mcStore) messagesOf(hook mcHook) (all []map[string]any) {
	s.setAlias()
	s.mc("mb s/plain")
	s.mc("mb --with-lock s/locked")
	s.mc("event add s/plain " + primaryARN)
	s.mc("event add s/locked " + primaryARN)
	s.mc("admin user add s app app-secret")
	s.mc("admin policy attach s readwrite --user app")
	s.mc("admin user svcacct add s app --access-key key-of-app --secret-key key-secret")
	stream := s.side().listen(s.t, "", writeEvents+"&events=s3:ObjectAccessed:*&events=s3:BucketCreated:*&events=s3:BucketRemoved:*")
	for _, cause := range s.side().with(printedPair{"key-of-app", "key-secret"}).eventCauses(s.t) {
		cause()
		all = append(all, s.fieldsOf(strings.TrimPrefix(hook.next(), `/primary "" `)), s.fieldsOf(stream.next()))
	}
	for _, method := range []string{"PUT", "DELETE"} {
		s.side().do(s.t, method, "brief", "", "")
		all = append(all, s.fieldsOf(stream.next()))
	}
	return all
}

func TestMCEventsHaveMinIOsFields(t *testing.T) {
	needMinIO(t)
	ourHook, theirHook := newMCHook(t), newMCHook(t)
	ours, _ := catenaWith(t, ourHook.variables()...)
	want := minioWith(t, ours.root, theirHook.variables()...).messagesOf(theirHook)
	for i, got := range ours.messagesOf(ourHook) {
		assert.Equal(t, want[i], got, "message %d", i)
	}
}

// setUpEvents runs the script twice, and checks that its rule works.
func (s mcStore) setUpEvents(path string) (printed string) {
	hook := newMCHook(s.t)
	s.script(path, "mc-events.sh", hook.url)
	printed = s.script(path, "mc-events.sh", hook.url)
	s.side().put(s.t, "uploads/photos/a.png", "x")
	s.side().put(s.t, "uploads/photos/a.jpg", "x")
	require.Regexp(s.t, `^/thumbs "Basic dGh1bWJzOg==" .*"Key":"uploads/photos/a.jpg"`, hook.next())
	return printed
}

func TestMCEventsScriptHasTheSameEffects(t *testing.T) {
	needMinIO(t)
	withTheirClient, _ := catenaWith(t)
	withOurClient, _ := catenaWith(t)
	want := facts(minioWith(t, withOurClient.root).setUpEvents(os.Getenv("PATH")))
	assert.Equal(t, want, facts(withTheirClient.setUpEvents(os.Getenv("PATH"))))
	assert.Equal(t, want, facts(withOurClient.setUpEvents(ownMCPath(t))))
	// Without --json, MinIO's client needs a terminal, whatever the server is.
	withTheirClient.run("script", "-qec", "mc admin service restart s </dev/tty", os.DevNull)
	assert.Contains(t, withTheirClient.mc("admin config set s notify_webhook"), "auth_token")
}

func TestOurMCSetsUpEvents(t *testing.T) {
	hook := newMCHook(t)
	s, _ := catenaWith(t, hook.variables()...)
	path := ownMCPath(t)
	s.script(path, "mc-events.sh", hook.url)
	s.side().put(t, "uploads/photos/a.jpg", "x")
	require.Regexp(t, `^/thumbs "Basic dGh1bWJzOg==" .*"Key":"uploads/photos/a.jpg"`, hook.next())
	for _, step := range []struct {
		script, prints string
		fails          bool
	}{
		{script: "mc admin service restart s", prints: "needs no restart"},
		{script: "mc admin config get s notify_webhook", prints: "notify_webhook:PRIMARY"},
		{script: "mc admin config set s notify_webhook:PRIMARY comment=other", fails: true, prints: "environment"},
		{script: "mc admin config set s notify_mqtt:a broker=tcp://broker:1883", fails: true, prints: `"mqtt"`},
		{script: "mc admin config set s notify_webhook:thumbs endpoint=http://127.0.0.1:1/", fails: true, prints: "set its auth_token too"},
		{script: "mc admin config reset s notify_webhook:thumbs", fails: true, prints: "mc event rm"},
		{script: "mc event add s/uploads " + primaryARN + " --event get", prints: "Successfully added"},
	} {
		out, err := s.shell(t.Context(), path, "-ec", step.script).CombinedOutput()
		require.Equal(t, step.fails, err != nil, "%s: %s", step.script, out)
		require.Contains(t, string(out), step.prints, step.script)
		require.NotContains(t, string(out), "dGh1bWJz")
	}
	// MinIO's client leaves it to the server to find a repeated rule.
	rule := "<QueueConfiguration><Queue>" + primaryARN + "</Queue><Event>s3:ObjectCreated:*</Event></QueueConfiguration>"
	_, _, err := s.side().try("PUT", "other", "notification", "<NotificationConfiguration>"+rule+rule+"</NotificationConfiguration>")
	require.ErrorContains(t, err, "overlapping prefixes")

	s.side().do(t, "GET", "uploads/photos/a.jpg", "", "")
	require.Regexp(t, `^/primary .*s3:ObjectAccessed:Get`, hook.next())
}

// background runs a command of mc until the test ends.
func (s mcStore) background(path, line string) *harness.Log {
	out := new(harness.Log)
	cmd := s.shell(s.t.Context(), path, "-c", "exec mc "+line)
	cmd.Stdout, cmd.Stderr = out, out
	require.NoError(s.t, cmd.Start())
	s.t.Cleanup(func() { _ = cmd.Wait() }) // the end of the context kills it
	return out
}

func TestMCEventsReachWatchAndMirror(t *testing.T) {
	needMinIO(t)
	s, _ := catenaWith(t)
	s.setAlias().mc("mb s/data")
	s.side().put(t, "data/old", "old")
	outputs := []*harness.Log{s.background(os.Getenv("PATH"), "watch s/data"), s.background(ownMCPath(t), "watch s/data"), s.background(os.Getenv("PATH"), "watch s")}
	mirrored := s.background(os.Getenv("PATH"), "mirror --watch --remove --quiet s/data copy")
	has := func(name, want string) bool {
		content, _ := os.ReadFile(filepath.Join(s.home, "copy", name))
		return string(content) == want
	}
	require.Eventually(t, func() bool { return has("old", "old") }, time.Minute, 50*time.Millisecond, "%s", mirrored)
	require.Eventually(t, func() bool { // the clients do not tell when they listen
		_, _, _ = s.side().try("PUT", "data/dir/a b+c", "", "new")
		return has("dir/a b+c", "new") && !slices.ContainsFunc(outputs, func(out *harness.Log) bool { return !out.Matches(`s3:ObjectCreated:Put .*/data/dir/a b\+c`) })
	}, time.Minute, 200*time.Millisecond, "%s %s", outputs, mirrored)
	s.side().do(t, "DELETE", "data/old", "", "")
	require.Eventually(t, func() bool { return has("old", "") }, time.Minute, 50*time.Millisecond, "%s", mirrored)
}

// moveEvents migrates a store that mc-events.sh has set up, and checks that only later writes have events.
func moveEvents(t *testing.T, from mcStore, hook mcHook) {
	from.side().put(t, "uploads/photos/before.jpg", "x")
	require.Contains(t, hook.next(), "before.jpg")
	m := newMoveRig(t, from.side(), serveKillable(t, harness.Options{}))
	out := m.run(t, "FROM", 0, "added the event target thumbs:webhook at "+hook.url, "added the event target PRIMARY:webhook")
	require.NotContains(t, out, "dGh1bWJz")
	m.run(t, "finish", 0)
	m.to.put(t, "uploads/photos/after.jpg", "x")
	require.Regexp(t, `^/thumbs "Basic dGh1bWJzOg==" .*"Key":"uploads/photos/after.jpg"`, hook.next())
	require.Empty(t, hook.lines)
}

func TestMigrateEventsOfCatena(t *testing.T) {
	longtest.Skip(t)
	hook := newMCHook(t)
	from, _ := catenaWith(t, hook.variables()...)
	from.script(ownMCPath(t), "mc-events.sh", hook.url)
	moveEvents(t, from, hook)
}

func TestMigrateEventsOfMinIO(t *testing.T) {
	needMinIO(t)
	hook := newMCHook(t)
	from := minioWith(t, printedPair{"source-root", "source-secret"}, hook.variables()...)
	from.script(os.Getenv("PATH"), "mc-events.sh", hook.url)
	moveEvents(t, from, hook)
}
