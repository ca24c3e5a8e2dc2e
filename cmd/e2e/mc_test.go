package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/harness"
)

// mcStore is MinIO or Catena, with a home for mc that knows no other server.
type mcStore struct {
	t         *testing.T
	url, home string
	root      printedPair
	// sessions has temporary keys under names, which probes use in place of an access key.
	sessions map[string]credentials.Value
}

func newMCStore(t *testing.T, addr string, root printedPair) mcStore {
	s := mcStore{t, "http://" + addr, t.TempDir(), root, map[string]credentials.Value{}}
	require.NoError(t, os.WriteFile(filepath.Join(s.home, "config.json"), []byte(`{"version": "10", "aliases": {}}`), 0o600))
	return s
}

func (s mcStore) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.WaitDelay = s.home, time.Second
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + s.home, "MC_CONFIG_DIR=" + s.home, "MC_UPDATE=off",
		"MINIO_UPDATE=off", "MINIO_CI_CD=1", "MINIO_BROWSER=off", "MINIO_ROOT_USER=" + s.root.access, "MINIO_ROOT_PASSWORD=" + s.root.secret,
	}
	return cmd
}

func (s mcStore) run(program string, args ...string) string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 10*time.Minute)
	defer cancel()
	out, err := s.command(ctx, program, args...).CombinedOutput()
	require.NoError(s.t, err, "%q: %s", args, out[max(len(out)-1000, 0):])
	return string(out)
}

func (s mcStore) mc(line string) string { return s.run("mc", strings.Fields(line)...) }

// startBoth starts both servers with the same root. The step mc of .ci/long installs MinIO's programs, and sets the variable.
func startBoth(t *testing.T) (theirs, ours mcStore) {
	if os.Getenv("CATENA_E2E_MINIO") == "" {
		t.Skip("needs MinIO's server and mc: run `.ci/long mc`")
	}
	srv := serveDirs(t, harness.Dirs(t.TempDir(), 1), false)
	root := printedPair{srv.AccessKey, srv.SecretKey}
	return startMinIOWith(t, root), newMCStore(t, srv.S3, root)
}

func startMinIOWith(t *testing.T, root printedPair, env ...string) mcStore {
	addr, err := harness.FreeAddr()
	require.NoError(t, err)
	theirs := newMCStore(t, addr, root)
	server := theirs.command(t.Context(), "minio", "server", t.TempDir(), "--address", addr)
	server.Env = append(server.Env, env...)
	require.NoError(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() }) // the end of the context kills it
	require.Eventually(t, func() bool {
		status, _, _ := theirs.try(root, "GET /minio/admin/v3/groups")
		return status == 200
	}, time.Minute, 100*time.Millisecond)
	return theirs
}

// facts returns the words of mc's output in order and without dates, since MinIO lists in random order.
func facts(out string) []string {
	out = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z`).ReplaceAllString(out, "")
	return slices.Sorted(slices.Values(regexp.MustCompile(`[\w*/-]+`).FindAllString(out, -1)))
}

func TestMCScriptGivesTheSameRightsAsAtMinIO(t *testing.T) {
	theirs, ours := startBoth(t)
	script, err := filepath.Abs("testdata/mc-init.sh")
	require.NoError(t, err)
	setUp := func(s mcStore) { s.run("sh", script, s.url, s.root.access, s.root.secret) }
	setUp(theirs)
	setUp(ours)
	if !testing.Short() {
		setUp(ours) // init containers run at each start
	}
	for _, line := range []string{
		"admin user info s member", "admin user info s disabled", "admin group list s", "admin group info s team", "admin policy list s",
		"admin policy info s home", "admin policy entities s --user member --group team --policy app", "admin user svcacct list s app",
		"admin user svcacct info s key-narrow", "quota info s/data", "quota info s/inbox", "version info s/data",
	} {
		want, got := theirs.mc("--json "+line), ours.mc("--json "+line)
		assert.True(t, slices.Equal(facts(want), facts(got)), "%s:\n%s%s", line, want, got)
	}
	for _, line := range []string{"admin user list s", "anonymous get s/public"} {
		assert.Equal(t, facts(theirs.mc(line)), facts(ours.mc(line)))
	}
	assert.Contains(t, ours.mc("admin accesskey list s"), "key-of-root")
	assert.Contains(t, ours.mc("admin accesskey info s key-full"), "for builds") // this MinIO lacks the route
	assert.Contains(t, ours.mc("admin info s"), "1 drive online")
	out, err := ours.command(t.Context(), "mc", "admin", "config", "get", "s", "region").CombinedOutput()
	assert.Error(t, err)
	assert.Contains(t, string(out), "Catena does not support")
	compareScriptRights(theirs, ours)
}

// compareScriptRights compares the rights of the keys of mc-init.sh. The files list more known differences.
func compareScriptRights(theirs, ours mcStore, files ...string) {
	c := newComparison(theirs, ours)
	probes := slices.Concat(s3Probes, otherBucketProbes, adminProbes)
	c.compare("anonymous", printedPair{}, probes)
	c.compare("root", ours.root, probes)
	c.compare("new secret", printedPair{"rotated", "another-secret"}, probes)
	for name := range strings.FieldsSeq(`readonly writeonly readwrite diagnostics consoleAdmin app home helpdesk keeper deputy member former disabled
		removed rotated key-full key-narrow key-wide key-of-root key-home key-of-disabled key-of-removed key-edited key-disabled key-removed
		key-expiring key-own`) {
		c.compare(name, printedPair{name, name + "-secret"}, probes)
	}
	c.check(append(files, "testdata/mc-script.differences")...)
}

func TestMCPoliciesAllowNoMoreThanAtMinIO(t *testing.T) {
	theirs, ours := startBoth(t)
	for _, s := range []mcStore{theirs, ours} {
		s.run("mc", "alias", "set", "s", s.url, s.root.access, s.root.secret)
		s.mc("mb --with-versioning s/data")
		s.mc("admin user add s home home-secret")
		s.putPolicy(`{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::*"}`)
		s.mc("admin policy attach s tested --user home")
	}
	var cases []string
	for action := range strings.FieldsSeq(`* Get* Put* List* Delete* *Object GetObject GetObjectVersion GetObjectAttributes PutObject DeleteObject
		DeleteObjectVersion GetObjectTagging GetObjectVersionTagging PutObjectTagging PutObjectVersionTagging DeleteObjectTagging ListBucket
		ListBucketVersions ListBucketMultipartUploads ListAllMyBuckets HeadBucket GetBucketLocation GetBucketPolicy PutBucketPolicy
		DeleteBucketPolicy GetBucketVersioning PutBucketVersioning GetBucketTagging GetLifecycleConfiguration CreateBucket DeleteBucket`) {
		cases = append(cases, `"Action":"s3:`+action+`","Resource":"arn:aws:s3:::*"`)
	}
	for resource := range strings.FieldsSeq(`data data/ data/* data* d*/* *ta/* */* data/home data/home/* data/home* data/${aws:username}/* other/*`) {
		cases = append(cases, `"Action":"s3:*","Resource":"arn:aws:s3:::`+resource+`"`)
	}
	for _, condition := range []string{
		`"IpAddress":{"aws:SourceIp":"127.0.0.0/8"}`, `"Bool":{"aws:SecureTransport":"true"}`, `"StringEquals":{"aws:username":"home"}`,
		`"StringLike":{"s3:prefix":"home/*"}`, `"StringNotLike":{"s3:prefix":"home/*"}`, `"StringEquals":{"s3:prefix":""}`,
	} {
		cases = append(cases, `"Action":"s3:ListBucket","Resource":"arn:aws:s3:::*","Condition":{`+condition+`}`)
	}
	c := newComparison(theirs, ours)
	for _, members := range append(cases, `"NotAction":"s3:DeleteObject","Resource":"arn:aws:s3:::*"`, `"Action":"*","Resource":"arn:aws:s3:::*"`) {
		for effect, others := range map[string]string{"Allow": "", "Deny": `,{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::*"}`} {
			statements := `{"Effect":"` + effect + `",` + members + `}` + others
			theirs.putPolicy(statements)
			ours.putPolicy(statements)
			name := strings.NewReplacer(`,"Resource":"arn:aws:s3:::*"`, "", `"Action":`, "", `"`, "", "arn:aws:s3:::", "").Replace(members)
			c.compare(effect+" "+name, printedPair{"home", "home-secret"}, append(s3Probes, "GET /minio/admin/v3/groups"))
		}
	}
	c.check("testdata/mc-policies.differences")
}

func (s mcStore) putPolicy(statements string) {
	status, body := s.send(s.root, `PUT /minio/admin/v3/add-canned-policy?name=tested {"Version":"2012-10-17","Statement":[`+statements+`]}`)
	assert.Equal(s.t, 200, status, "%s: %s", statements, body)
}
