package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/watch"
	"catena/cmd/internal/rig/fixture"
	"catena/cmd/internal/rig/process/harness"
)

func (c console) putKeys(bucket string, keys ...string) {
	c.t.Helper()
	for _, key := range keys {
		_, err := clientOf(c.t, c.srv).PutObject(c.t.Context(), bucket, key, strings.NewReader("data"), 4, minio.PutObjectOptions{})
		require.NoError(c.t, err)
	}
}

// awaitOutput repeats a command until its output matches a pattern.
func (c console) awaitOutput(command, pattern string) {
	c.t.Helper()
	require.EventuallyWithT(c.t, func(t *assert.CollectT) {
		out, _ := operate(c.t, c.srv, strings.Fields(command)...) // the output has the error
		assert.Regexp(t, pattern, out)
	}, time.Minute, 200*time.Millisecond)
}

// runWithInput runs a command that must succeed, with text as its standard input.
func (c console) runWithInput(command, text string) string {
	c.t.Helper()
	cmd := c.srv.Operator(c.t.Context(), strings.Fields(command)...)
	cmd.Stdin = strings.NewReader(text)
	out, err := cmd.CombinedOutput()
	require.NoError(c.t, err, "%s: %s", command, out)
	return string(out)
}

// eventsPageBlocks returns the blocks of one language below a heading of the page about events.
func eventsPageBlocks(t *testing.T, heading, language string) (blocks []string) {
	_, rest, _ := strings.Cut(readText(t, "../../docs/events.md"), "\n## "+heading+"\n")
	section, _, _ := strings.Cut(rest, "\n## ")
	for _, m := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, m[1])
	}
	require.NotEmpty(t, blocks, heading)
	return blocks
}

// runScript runs lines of the manual in a folder, with the server's addresses and keys.
func (c console) runScript(dir, script string) string {
	c.t.Helper()
	catena := c.srv.Operator(c.t.Context())
	// The flags keep a mistake on the page from reaching any other address.
	functions := `catena() { "$0" "$@" --admin ` + c.srv.Admin + `; }; aws() { command aws --endpoint-url ` + c.srv.Endpoint() + ` "$@"; }; `
	cmd := exec.CommandContext(c.t.Context(), "bash", "-euc", functions+script, catena.Path)
	cmd.Dir, cmd.Env = dir, append(catena.Env, front{srv: c.srv}.env(c.t)...)
	out, err := harness.Output(cmd)
	require.NoError(c.t, err, script)
	return out
}

func TestEventsPageSendsToAWebhook(t *testing.T) {
	needGate(t)
	c, hook, dir := newConsole(t, "--buckets", "photos"), fixture.NewWebhook(t), t.TempDir()
	blocks := eventsPageBlocks(t, "Send events to a webhook", "sh")
	for range 2 {
		c.runScript(dir, replaced(t, blocks[0], "http://127.0.0.1:8080/hook", hook.URL))
	}
	c.putKeys("photos", "notes.txt", "cat.jpg")
	hook.Await(t, "ObjectCreated:Put cat.jpg")
	require.Regexp(t, `^RULE.*\n.*thumbnails:webhook +created +\.jpg\n$`, c.run("events rules photos"))

	writeText(t, dir, "token.txt", "\ufeffhush-hush\r\n")
	require.Contains(t, c.runScript(dir, strings.Join(blocks[1:], "")), "has accepted a test")
	require.Equal(t, "Bearer hush-hush", hook.Authorization())
	require.NotContains(t, hook.Events(), "ObjectCreated:Put notes.txt")

	require.Contains(t, c.runScript(dir, eventsPageBlocks(t, "When a target is away", "sh")[0]), "changed")
	require.Contains(t, c.run("events list --json"), `"max_backlog": "10000000"`)
	c.run("events test thumbnails")
	require.Equal(t, "Bearer hush-hush", hook.Authorization(), "set keeps the other options")
}

func TestEventsPageReadsAQueue(t *testing.T) {
	longtest.Skip(t)
	needClients(t, "aws")
	c, dir := newConsole(t, "--buckets", "photos"), t.TempDir()
	writeText(t, dir, "cat.jpg", "meow")
	c.runScript(dir, replaced(t, eventsPageBlocks(t, "Read events from a queue", "sh")[0], "--endpoint-url http://127.0.0.1:9000", "--endpoint-url "+c.srv.Endpoint()))
	require.Contains(t, readText(t, filepath.Join(dir, "received.json")), "cat.jpg")
	c.awaitOutput("events list --json", `"backlog": 0,`)

	hook := fixture.NewWebhook(t)
	c.run("events add thumbnails " + hook.URL)
	c.runScript(dir, codeBlock.FindStringSubmatch(readText(t, "../../docs/reference/events.md"))[1])
	hook.Await(t, "s3:TestEvent")
	require.Regexp(t, `^RULE.*\n.*thumbnails:webhook +removed\n$`, c.run("events rules photos"))
}

func TestEventCommandsRefuseMistakesAndHideSecrets(t *testing.T) {
	needGate(t)
	log := filepath.Join(t.TempDir(), "audit")
	c, hook := newConsole(t, "--buckets", "photos", "--audit-log", log), fixture.NewWebhook(t)
	closed, err := harness.FreeAddr()
	require.NoError(t, err)
	shown := c.runWithInput("events add hook "+hook.URL+"?key=hush1 auth-token-file=- --json", "hush2\n")
	c.run("events add hook queue --form minio")
	c.run("account add team")
	c.run("bucket create theirs --account team")
	for _, m := range []struct {
		code          int
		command, want string
	}{
		{2, "events add x mqtt broker=b", "not a supported kind"},
		{2, "events add x webhook", "endpoint"},
		{2, "events add x " + hook.URL + " hush3", "OPTION=VALUE"},
		{2, "events add x amqp://ann:hush4@" + closed, "or a kind"},
		{2, "events add x " + hook.URL + " auth_token_file=-", "empty"},
		{2, "events subscribe photos hook --when made", `unknown event "made"`},
		{1, "events add x http://ann:hush5@" + closed + "/hush6", "--no-test"},
		{1, "events add x queue --account nobody", "nobody"},
		{1, "events add hook " + hook.URL, "--replace"},
		{2, "events skip hook:webhook photos", "a bucket and a key"},
		{1, "events skip hook:webhook photos/a", `no event of "photos/a" waits`},
		{1, "events skip hook:queue photos/a", "let a consumer"},
		{1, "events test x", `no target "x"`},
		{1, "events set hook:webhook connections=0", "connections"},
		{1, "events subscribe photos hook", "hook:KIND"},
		{1, "events subscribe theirs hook:queue", "closed to the account"},
		{1, "events subscribe absent hook:queue", "bucket"},
		{1, "events subscribe photos hook:queue --when s3:Made:*", "no event"},
	} {
		c.fails(m.code, m.command, m.want)
		out, _ := operate(t, c.srv, strings.Fields(m.command)...)
		shown += out
	}
	c.run("events subscribe photos hook:webhook --id mine --json")
	c.fails(1, "events subscribe photos hook:queue --id mine", "another rule")
	c.run("events subscribe photos hook:queue --prefix jobs/")
	require.Contains(t, c.run("events subscribe photos hook:webhook --suffix 1"), "rule-2", "rules may overlap")
	c.putKeys("photos", "jobs/1")
	hook.Await(t, "ObjectCreated:Put jobs/1")
	require.Equal(t, "Bearer hush2", hook.Authorization())

	hook.IsAway.Store(true)
	c.putKeys("photos", "dir/stuck")
	require.Contains(t, c.run("events skip hook:webhook photos/dir/stuck"), "set aside 1 event")
	require.Regexp(t, "photos/dir/stuck .*skipped", c.run("events set-aside hook:webhook"))

	c.fails(1, "events remove hook:queue", "its backlog of 1 event and its rules in photos")
	require.Contains(t, c.run("events rules photos"), "hook:queue")
	require.Contains(t, c.runWithInput("events remove hook:queue", "yes\n"), "removed hook:queue, with its backlog of 1 event")
	require.Contains(t, c.run("events unsubscribe photos hook"), "sends no events")
	require.Eventually(t, func() bool {
		lines, _ := os.ReadFile(log)
		return strings.Contains(string(lines), "events:remove-rule")
	}, time.Minute, 20*time.Millisecond)
	require.NotContains(t, shown+c.run("events list")+c.run("events list --json")+c.run("status --json")+readText(t, log), "hush")
}

func TestStatusFollowsATargetThroughLossAndRefusal(t *testing.T) {
	longtest.Skip(t)
	c, hook := newConsole(t, "--buckets", "photos"), fixture.NewWebhook(t)
	c.run("events add hook " + hook.URL + " max_backlog=4")
	c.run("events subscribe photos hook")
	hook.IsAway.Store(true)
	c.fails(1, "events test hook", "503")
	c.putKeys("photos", "1", "2")
	c.awaitOutput("status --verbose", `(?s)hook:webhook needs attention.*2 events waiting.*50% of its bound.*Next: Bring the target back.*It fails: .*503`)
	c.putKeys("photos", "3", "4", "5")
	c.awaitOutput("events list", `(?s)has lost 1 event.*NEW EVENTS ARE LOST`)
	hook.IsAway.Store(false)
	c.awaitOutput("events list", "Next: .*events acknowledge hook:webhook")
	require.Contains(t, c.run("events acknowledge hook"), "1 event")
	require.Regexp(t, `hook:webhook +ok `, c.run("status --verbose"))

	setAside := func(key string) {
		hook.IsPicky.Store(true)
		c.putKeys("photos", key, "good")
		c.awaitOutput("events set-aside hook", "photos/"+key+" .*422")
	}
	setAside("bad1")
	c.awaitOutput("status --verbose", "has refused 1 event")
	hook.IsPicky.Store(false)
	require.Contains(t, c.run("events retry hook"), "1 event")
	hook.Await(t, "ObjectCreated:Put bad1")
	setAside("bad2")
	c.fails(1, "events discard hook", "deletes 1 event")
	require.Contains(t, c.run("events discard hook --yes --json"), `"events": 1`)
	c.awaitOutput("status --verbose", `hook:webhook +ok `)
	require.NotContains(t, hook.Events(), "ObjectCreated:Put bad2")
}

func TestProvisionedEvents(t *testing.T) {
	needGate(t)
	hook, dir := fixture.NewWebhook(t), t.TempDir()
	example := replaced(t, eventsPageBlocks(t, "Declare them in a file", "yaml")[0], "http://127.0.0.1:8080/hook", hook.URL)
	writeText(t, dir, "token.txt", "first\n")
	file := writeText(t, dir, "store.yaml", example)
	c := newConsole(t, "--provision", file)
	c.putKeys("photos", "cat.jpg")
	hook.Await(t, "ObjectCreated:Put cat.jpg")
	c.run("events subscribe photos thumbnails --when removed --id by-hand")
	require.Equal(t, unchanged, c.run("apply "+file))

	writeText(t, dir, "token.txt", "second\n")
	writeText(t, dir, "store.yaml", strings.NewReplacer(".jpg", ".png", "targets:\n", "targets:\n  - {name: jobs, kind: queue}\n").Replace(example)+"  - {name: more, events: jobs}\n")
	planned := strings.TrimSuffix(c.preview(file), "dry run: nothing was changed\n")
	require.Equal(t, "target jobs: create\ntarget thumbnails: set its options, form or accounts\nbucket photos: set the rules for events\n"+
		"bucket more: create\nbucket more: set the rules for events\n", planned)
	require.Equal(t, planned+"done\n", c.run("apply "+file))
	require.Equal(t, unchanged, c.preview(file))
	c.run("events test thumbnails")
	require.Equal(t, "Bearer second", hook.Authorization())

	c.fails(2, "apply "+declaration(t, "targets:\n- {name: a, kind: kafka}"), "store.yaml:2: target a: ")
	c.fails(1, "apply "+declaration(t, "buckets: [fresh, {name: photos, events: nobody}]"), "nothing was changed")
	c.run("apply " + declaration(t, "buckets: {name: photos, events: []}"))
	require.Regexp(t, `^RULE.*\nby-hand .*\n$`, c.run("events rules photos"))
}

func TestWatchPrintsChanges(t *testing.T) {
	needGate(t)
	c := newConsole(t, "--buckets", "photos,other")
	c.fails(1, "watch absent", "NoSuchBucket")
	start := func(args ...string) (cmd *exec.Cmd, stdout *harness.Log) {
		cmd, stdout = c.srv.Operator(t.Context(), append([]string{"watch"}, args...)...), &harness.Log{}
		stderr := &harness.Log{}
		cmd.Stdout, cmd.Stderr = stdout, stderr
		require.NoError(t, cmd.Start())
		require.Eventually(t, func() bool { return stderr.Matches("watching") }, time.Minute, 10*time.Millisecond)
		return cmd, stdout
	}
	all, text := start()
	some, lines := start("photos", "--when", "created", "--prefix", "a b+", "--json")
	const key = "a b+\x1b[2J%41"
	c.putKeys("other", key)
	c.putKeys("photos", "unwanted", key)
	require.Eventually(t, func() bool { return strings.Count(text.String(), "\n") == 3 && lines.Matches("\n") }, time.Minute, 10*time.Millisecond)
	for _, cmd := range []*exec.Cmd{all, some} {
		require.NoError(t, cmd.Process.Signal(os.Interrupt))
		require.NoError(t, cmd.Wait())
	}
	require.Regexp(t, `ObjectCreated:Put +4B  other/a b\+\?\[2J%41\n`, text.String())
	var change watch.Change
	require.NoError(t, json.Unmarshal([]byte(lines.String()), &change))
	require.Equal(t, []any{"s3:ObjectCreated:Put", "photos", key, int64(4)}, []any{change.Event, change.Bucket, change.Key, change.Size})
}
