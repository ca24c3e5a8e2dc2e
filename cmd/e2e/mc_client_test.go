package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/tlsconf"
	"catena/cmd/internal/rig/process/harness"
)

// ownMCPath returns a PATH in which mc is a link to catena, as in the image.
func ownMCPath(t *testing.T) string {
	bin, err := binary()
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.Symlink(bin, filepath.Join(dir, "mc")))
	return dir + ":" + os.Getenv("PATH")
}

// shell returns a shell in the store's home, which finds mc in path.
func (s mcStore) shell(ctx context.Context, path string, args ...string) *exec.Cmd {
	cmd := s.command(ctx, "sh", args...)
	cmd.Env = append(cmd.Env, "PATH="+path, "URL="+s.url)
	return cmd
}

// script runs a script of testdata with the store's URL and keys, and returns its standard output.
func (s mcStore) script(path, name string, args ...string) string {
	script, err := filepath.Abs(filepath.Join("testdata", name))
	require.NoError(s.t, err)
	var trace strings.Builder
	cmd := s.shell(s.t.Context(), path, append([]string{script, s.url, s.root.access, s.root.secret}, args...)...)
	cmd.Stderr = &trace
	out, err := cmd.Output()
	require.NoError(s.t, err, "%s with %.40s:\n%s", name, path, trace.String()[max(trace.Len()-1500, 0):])
	return string(out)
}

// mcVarying matches the times and the random ids in mc's output.
var mcVarying = regexp.MustCompile(`\[\d{4}-[^]]*\]|Expiration: .*|"ID":"\w{20}"|"versionID":"\w+"|"url":"http[^"]*"`)

// mcEquivalents removes two differences without effect. Our minio-go lets a public prefix also be listed in parts,
// and our client prints a key's status for both commands that add one.
var mcEquivalents = strings.NewReplacer(`"StringLike":{"s3:prefix":["new*"]}`, `"StringEquals":{"s3:prefix":["new"]}`,
	`"old-key","accountStatus":"enabled",`, `"old-key",`)

func TestMCScriptsHaveTheSameEffectsWithOurClient(t *testing.T) {
	if os.Getenv("CATENA_E2E_MINIO") == "" {
		t.Skip("needs MinIO's mc: run `.ci/long mc`")
	}
	away, err := harness.FreeAddr()
	require.NoError(t, err)
	setUp := func(path, spelling string) (mcStore, string) {
		srv := serveDirs(t, harness.Dirs(t.TempDir(), 1), false)
		s := newMCStore(t, srv.S3, printedPair{srv.AccessKey, srv.SecretKey})
		// Without this file, MinIO's client would create one with aliases for public servers.
		require.NoError(t, os.CopyFS(filepath.Join(s.home, "other"), os.DirFS(newMCStore(t, srv.S3, s.root).home)))
		out := s.script(path, "mc-client.sh", "http://"+away, spelling)
		s.script(path, "mc-init.sh")
		s.script(path, "mc-init.sh") // init containers run at each start
		return s, out
	}
	theirs, want := setUp(os.Getenv("PATH"), "new")
	ours, got := setUp(ownMCPath(t), "old")
	same := func(what, want, got string) {
		want, got = mcVarying.ReplaceAllString(want, ""), mcVarying.ReplaceAllString(mcEquivalents.Replace(got), "")
		assert.Equal(t, facts(want), facts(got), "%s:\n%s\nours:\n%s", what, want, got)
	}
	same("mc-client.sh", want, got)
	// MinIO's client reads both stores, and the aliases that ours has saved.
	for _, line := range []string{
		"ls -r s", "stat s/one/a.txt s/one/attr s/two/attr", "version info s/two", "version info s/data", "retention info --default s/locked",
		"anonymous get-json s/one", "anonymous get-json s/two", "anonymous get-json s/public", "anonymous get-json s/inbox",
		"ilm export s/one", "ilm export s/two", "ilm export s/data", "quota info s/one", "quota info s/two", "quota info s/data", "quota info s/inbox",
		"admin user list s", "admin group list s", "admin group info s team", "admin group info s paused", "admin policy entities s", "admin policy info s home",
		"admin user svcacct list s app", "admin user svcacct list s member", "admin user svcacct info s key-full", "admin user svcacct info s key-narrow",
		"admin user svcacct info s key-edited", "admin user svcacct info s key-disabled", "admin user svcacct info s old-key",
	} {
		same(line, theirs.mc("--json "+line), ours.mc("--json "+line))
	}
}

// TestOurMC checks what differs from MinIO's client on purpose, and what the image needs. Later steps use the objects of earlier ones.
func TestOurMC(t *testing.T) {
	srv := serveDirs(t, harness.Dirs(t.TempDir(), 1), true)
	s := mcStore{t, "https://" + srv.S3, t.TempDir(), printedPair{srv.AccessKey, srv.SecretKey}, nil}
	path := ownMCPath(t)
	const setAlias = `mc alias set s "$URL" "$MINIO_ROOT_USER" "$MINIO_ROOT_PASSWORD"`
	const inImage = "unset MC_CONFIG_DIR; export MC_FALLBACK_DIR=$PWD/tmp; "
	for _, step := range []struct {
		script, prints string
		fails          bool
	}{
		{script: "CATENA_ADMIN=" + srv.Admin + " MC_CONFIG_DIR=/dev/null/none mc ready local", prints: "is ready"},
		{script: "mc alias list | wc -l", prints: "0"},
		{script: setAlias, fails: true, prints: "certs/CAs"},
		{script: "mkdir -p certs/CAs; cp " + filepath.Join(srv.Dirs[0], tlsconf.SelfSignedCert) + " certs/CAs; " + setAlias + "; ls -l config.json", prints: "-rw-------"},
		{script: "MC_HOST_local=$URL mc ready local", prints: "is ready"},
		{script: "mc mb s/data; mc policy set download s/data; mc anonymous get s/data", prints: "is `download`"},
		{script: "mc mb s/data", fails: true, prints: "already exists"},
		{script: "mc mb typo/data", fails: true, prints: `no alias "typo"`},
		{script: "mc cp config.json typo", fails: true, prints: "begins with an alias"},
		{script: "mc cp config.json typo/data", fails: true, prints: `no alias "typo"`},
		{script: "mc mirror s/data typo/data", fails: true, prints: `no alias "typo"`},
		{script: "mc config host rm local", prints: "Removed"},
		{script: "mc sql s/data --query q", fails: true, prints: `"sql" is not supported`},
		{script: "mc admin user add s app app-secret; mc admin policy set s readwrite user=app; mc admin user info s app", prints: "PolicyName: readwrite"},
		{script: `mc admin accesskey create s ""`, fails: true, prints: "name is empty"},

		// The variables are those of the image. The first home has mounted aliases, and the second cannot be written.
		{script: "mkdir -p root/.mc; cp -r config.json certs root/.mc; " + inImage + "HOME=$PWD/root mc ls s", prints: "data/"},
		{script: inImage + "export HOME=/dev/null MC_INSECURE=1; " + setAlias + "; mc ls s; ls tmp", prints: "config.json"},

		{script: "mc --debug ls s", prints: "--debug has no effect"},
		{script: "mc event rm s/data --force --prefix logs/", fails: true, prints: "need an ARN"},
		{script: "mc admin bucket quota s/data --hard 1GiB --clear", fails: true, prints: "[clear size]"},
		{script: "mc admin accesskey create s --expiry 2099-01-01 --expiry-duration 1h", fails: true, prints: "[expiry expiry-duration]"},
		{script: "mc admin accesskey list s app --self", fails: true, prints: "only one of"},
		{script: "echo 1 | mc pipe s/data/one; mc cp --attr k=v s/data/one .", fails: true, prints: "only to uploads"},

		{script: "mkdir d; echo 1 >d/a; mc cp -r d/ s/data/logs-old; mc rm -r --force s/data/logs", prints: "removed nothing"},
		{script: "mc rm -r --force --non-current s/data", fails: true, prints: "unknown flag"},
		{script: `mc rm -r --force --older-than "" s/data`, fails: true, prints: "--older-than"},
		{script: "mc rm -r --force --dangerous s//logs-old", fails: true, prints: "name in s//logs-old is empty"},
		{script: "mc mirror --remove s/data/logs-old s/data", fails: true, prints: "overlap"},
		{script: "mc mirror --remove missing s/data", fails: true, prints: "missing"},
		{script: "mkdir unmounted; mc mirror --remove unmounted s/data", fails: true, prints: "nothing was removed"},
		{script: "mkdir moved; echo 2 >moved/b; ln -s ../d moved/logs-old; mc mirror -a --remove moved s/data", prints: "skipped moved/logs-old"},
		{script: "mc cat s/data/logs-old/a", prints: "1"},
		{script: `echo '{"Rules":[{"Status":"Enabled","Filter":{"Prefixes":"a"},"Expiration":{"Days":1}}]}' | mc ilm import s/data`, fails: true, prints: "Prefixes"},
		{
			script: `echo '{"Rules":[{"ID":"r","Status":"Enabled","Filter":{"Prefix":"a","Tag":{"Key":"k","Value":"v"}},"Expiration":{"Days":1}}]}' | mc ilm import s/data; mc ilm export s/data`,
			prints: `{"And":{"Prefix":"a","Tags":[{"Key":"k","Value":"v"}]}}`,
		},

		{script: "mkdir -p out/in outside; ln -s ../../outside out/in/link; mc cp d/a s/data/x/link/a; mc cp -r s/data/x/ out/in", fails: true, prints: "escapes"},
		{script: "mc cp d/a s/data/y/../a; mc cp d/a s/data/y/b; mc mirror s/data/y out/in", fails: true, prints: "not a path below the target"},
		{script: "echo files: $(find out outside -type f) end", prints: "files: out/in/b end"},
	} {
		out, err := s.shell(t.Context(), path, "-ec", step.script).CombinedOutput()
		require.Equal(t, step.fails, err != nil, "%s: %v: %s", step.script, err, out)
		require.Contains(t, string(out), step.prints, step.script)
	}
}
