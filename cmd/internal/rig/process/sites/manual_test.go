package sites

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"
)

var commandBlock = regexp.MustCompile("(?s)```sh\n# at ([AB])\n(.*?)```")

// manual runs the commands of docs/replication.md on two sites.
type manual struct {
	t    *testing.T
	a, b *site
	// dir has the files that an operator takes from one site to the other.
	dir string
}

// section returns a function for each block below a heading. It takes pairs of a placeholder and its value, and returns the output.
func (m manual) section(heading string, count int) (steps []func(replacements ...string) string) {
	root, err := harness.Root()
	require.NoError(m.t, err)
	page, err := os.ReadFile(filepath.Join(root, "docs/replication.md"))
	require.NoError(m.t, err)
	_, rest, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	text, _, _ := strings.Cut(rest, "\n## ")
	for _, block := range commandBlock.FindAllStringSubmatch(text, -1) {
		at := map[string]*site{"A": m.a, "B": m.b}[block[1]]
		steps = append(steps, func(replacements ...string) string { return m.run(at, block[2], replacements) })
	}
	require.Len(m.t, steps, count, heading)
	require.Equal(m.t, 2*count, strings.Count(text, "```"), "a block of %q is not run", heading)
	return steps
}

func (m manual) run(at *site, script string, replacements []string) string {
	dir := m.dir
	for name, s := range map[string]*site{"a": m.a, "b": m.b} {
		require.NoError(m.t, os.WriteFile(filepath.Join(dir, name+".access"), []byte(s.AccessKey+"\n"), 0o600))
		require.NoError(m.t, os.WriteFile(filepath.Join(dir, name+".secret"), []byte(s.SecretKey+"\n"), 0o600))
		host := "https://" + name + ".example.com"
		replacements = append(replacements, host+":9001", "http://"+s.Admin, host+":9000", s.Endpoint())
	}
	script = strings.NewReplacer(replacements...).Replace(script)
	require.NotContains(m.t, script, "https://", "the page names an address that is not a site's")
	catena := at.Operator(m.t.Context())
	cmd := exec.CommandContext(m.t.Context(), "bash", "-euc", `catena() { "$0" "$@" --admin `+at.Admin+"; }\n"+script, catena.Path)
	cmd.Dir, cmd.Env = dir, catena.Env
	out, err := cmd.CombinedOutput()
	require.NoError(m.t, err, "%s\n%s", script, out)
	at.adoptAdmin(string(out))
	return string(out)
}

func (s *site) awaitText(what, pattern string, read func() string) {
	s.t.Helper()
	wanted := regexp.MustCompile(pattern)
	s.await(what, func(context.Context) error {
		if text := read(); !wanted.MatchString(text) {
			return fmt.Errorf("no %s in %s", pattern, text)
		}
		return nil
	})
}

func (s *site) awaitStatus(pattern string) {
	s.t.Helper()
	s.awaitText("the status", pattern, func() string {
		out, _ := s.try("status --chains") // the output has the error
		return out
	})
}

func (s *site) awaitMetric(pattern string) {
	s.t.Helper()
	s.awaitText("the metrics", `(?m)^`+pattern+`$`, func() string {
		res, err := http.Get("http://" + s.Admin + "/metrics")
		require.NoError(s.t, err)
		defer res.Body.Close()
		text, err := io.ReadAll(res.Body)
		require.NoError(s.t, err)
		return string(text)
	})
}

func printed(t *testing.T, output string) keys {
	found := printedKeys.FindStringSubmatch(output)
	require.NotNil(t, found, output)
	return keys{found[1], found[2]}
}

func TestTheManualLeadsThroughAFailoverAndABreakIn(t *testing.T) {
	longtest.Skip(t)
	a, b := newSite(t, "a"), newSite(t, "b")
	m := manual{t, a, b, t.TempDir()}
	a.client(a.admin()).makeBucket("backups", false)
	backup := a.newKeys("user add backup --policy readwrite --bucket backups")
	a.client(backup).put("backups", "first", "at A")

	pair := m.section("Pair two sites", 2)
	pair[0]()
	pair[1]()
	b.awaitCopy()
	b.awaitStatus("read-only standby, and is complete up to")
	a.awaitStatus("The standby at .* is complete up to")
	b.awaitMetric(`catena_s3_standby 1`)
	b.awaitMetric(`catena_s3_standby_complete_timestamp_seconds 1\.\d+e\+09`)

	b.Kill()
	a.client(backup).put("backups", "stranded", "never left")
	a.awaitStatus("cannot bring its standby up to date")
	a.awaitMetric(`catena_s3_site_failing 1`)
	a.Kill()
	b.restart()
	require.Contains(t, m.section("Fail over", 1)[0](), "complete up to")
	b.client(backup).put("backups", "second", "at B")
	a.restart()
	a.awaitStatus("read-only, because its standby has been promoted")
	a.awaitMetric(`catena_s3_site_switching 1`)

	back := m.section("Go back", 3)
	back[0]()
	back[1]()
	back[2]()
	require.Equal(t, "never left", a.client(backup).get("backups", "stranded"))
	require.Equal(t, "at B", a.client(backup).get("backups", "second"))
	a.client(backup).put("backups", "third", "at A again")
	b.awaitCopy()

	before := moment()
	a.client(backup).put("backups", "first", "ransom note")
	a.client(backup).remove("backups", "third", "")
	b.awaitCopy()
	out := m.section("Return to the moment before a break-in", 1)[0]("2027-03-01T12:00:00Z", before, "root-ID", copiedRoot(b))
	atB := b.client(printed(t, out))
	require.Equal(t, "at A", atB.get("backups", "first"))
	require.Equal(t, "at A again", atB.get("backups", "third"))
	requireCode(t, "InvalidAccessKeyId", b.client(backup).tryPut("backups", "first", "again"))
}

func TestTheManualSwitchesSites(t *testing.T) {
	longtest.Skip(t)
	a, b := newSite(t, "a"), newSite(t, "b")
	m, clients := manual{t, a, b, t.TempDir()}, a.admin()
	a.client(clients).makeBucket("data", false)
	for _, step := range append(m.section("Pair two sites", 2), m.section("Switch sites", 2)...) {
		step()
	}
	requireRoles(clients, b, a)

	root := b.newKeys("key add --root --account " + copiedRoot(b))
	_, err := gatewayAt(b.S3, root).CallIAM(t.Context(), "CreateUser", "UserName", "newcomer")
	require.NoError(t, err)
	b.run("key remove " + clients.access)
	a.awaitCopy()
	a.requireUnknown(clients)
	b.requireUnknown(clients)
}

func TestTheManualCopiesOneBucket(t *testing.T) {
	longtest.Skip(t)
	a, b := newSite(t, "a"), newSite(t, "b")
	a.client(a.admin()).makeBucket("photos", false)
	a.client(a.admin()).put("photos", "cat.jpg", "meow")
	steps := manual{t, a, b, t.TempDir()}.section("Copy one bucket", 2)
	steps[0]()
	a.awaitStatus(`photos +\S+/photos-copy +current +\d{4}-`)
	steps[1]()
	require.Equal(t, "meow", b.client(b.admin()).get("photos-copy", "cat.jpg"))

	a.run("replicate pause photos")
	a.awaitStatus("Next: `catena replicate resume photos")
	var st adminapi.Status
	require.NoError(t, json.Unmarshal([]byte(a.run("status --json")), &st))
	require.Equal(t, adminapi.ReplicationPaused, st.Replication.Buckets[0].State)
}
