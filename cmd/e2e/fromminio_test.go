package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/transport/retry"
	"catena/cmd/internal/rig/process/harness"
)

// minioPage runs the commands of docs/from-minio.md with other ports and directories.
type minioPage struct {
	t *testing.T
	// public has the address that clients use. beside has the other server.
	public, beside mcStore
	minioDir       string
	local          *strings.Replacer
	env            []string
}

const (
	startCatena = "2. Start Catena beside MinIO"
	dryRunStep  = "3. See what would move"
	followStep  = "4. Copy while clients work"
	finishStep  = "5. Stop the writers and finish"
	minioKMS    = "MINIO_KMS_SECRET_KEY=main-key:MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="
)

func newMinIOPage(t *testing.T) *minioPage {
	if os.Getenv("CATENA_E2E_MINIO") == "" {
		t.Skip("needs MinIO's server and mc: run `.ci/long migrate`")
	}
	bin, err := binary()
	require.NoError(t, err)
	var addrs [3]string
	for i := range addrs {
		addrs[i], err = harness.FreeAddr()
		require.NoError(t, err)
	}
	root, minioDir := printedPair{"admin", "change-this-now"}, t.TempDir()
	return &minioPage{
		t: t, public: newMCStore(t, addrs[0], root), beside: newMCStore(t, addrs[1], root), minioDir: minioDir,
		local: strings.NewReplacer("127.0.0.1:9000", addrs[0], "127.0.0.1:9100", addrs[1], "127.0.0.1:9101", addrs[2], "/srv/catena", t.TempDir(), "/srv/minio", minioDir),
		env:   []string{"HOME=" + t.TempDir(), "PATH=" + filepath.Dir(bin) + ":" + filepath.Join(clients, "bin") + ":" + os.Getenv("PATH")},
	}
}

// shell returns a command that has the page's variables.
func (p *minioPage) shell(script string) *exec.Cmd {
	cmd := exec.CommandContext(p.t.Context(), "sh", "-ec", p.local.Replace(p.step("1. Set the variables")+script))
	cmd.Env = p.env
	return cmd
}

func (p *minioPage) step(heading string) string {
	return documented(p.t, "docs/from-minio.md", heading)
}

func (p *minioPage) run(script string) string {
	p.t.Helper()
	out, err := p.shell(script).CombinedOutput()
	require.NoError(p.t, err, "%s%s", script, out)
	require.NotRegexp(p.t, "-secret|change-this-now", string(out))
	return string(out)
}

// background starts a command, and waits until isReady accepts its output. It returns a function that stops it.
func (p *minioPage) background(cmd *exec.Cmd, isReady func(output string) bool) (stop func()) {
	p.t.Helper()
	log, ended := &tail{}, make(chan error, 1)
	cmd.Stdout, cmd.Stderr = log, log
	require.NoError(p.t, cmd.Start())
	go func() { ended <- cmd.Wait() }()
	stop = sync.OnceFunc(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // it may have ended
		<-ended
	})
	p.t.Cleanup(func() {
		if stop(); p.t.Failed() {
			p.t.Logf("%q:\n%s", cmd.Args, last(log.String()))
		}
		require.NotRegexp(p.t, `\w-secret\b[^-]|change-this-now`, log.String())
	})
	p.await(func() bool { return isReady(log.String()) || len(ended) > 0 })
	require.Empty(p.t, ended)
	return stop
}

func (p *minioPage) await(condition func() bool) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), 2*time.Minute)
	defer cancel()
	for !condition() {
		require.True(p.t, retry.Pause(ctx, 200*time.Millisecond), "timed out")
	}
}

func (s mcStore) accepts(keys printedPair, probe string) bool {
	status, _, _ := s.try(keys, probe)
	return status == 200
}

func (p *minioPage) startMinIO(at mcStore, env ...string) (stop func()) {
	cmd := at.command(p.t.Context(), "minio", "server", p.minioDir, "--quiet", "--address", strings.TrimPrefix(at.url, "http://"))
	cmd.Env = append(append(cmd.Env, minioKMS), env...)
	stop = p.background(cmd, func(string) bool { return at.accepts(at.root, "GET /minio/admin/v3/groups") })
	at.run("mc", "alias", "set", "s", at.url, at.root.access, at.root.secret)
	return stop
}

func (p *minioPage) startCatena(heading string) (stop func()) {
	return p.background(p.shell("exec env "+minioKMS+" "+p.step(heading)), func(string) bool { return p.shell("catena healthcheck").Run() == nil })
}

func (p *minioPage) follow() (stop func()) {
	return p.background(p.shell("exec "+p.step(followStep)), func(out string) bool { return strings.Contains(out, "caught up") })
}

func TestComingFromMinIO(t *testing.T) {
	p := newMinIOPage(t)
	needClients(t, "aws", "rclone", "restic")
	stopMinIO := p.startMinIO(p.public)
	apps := fillMinIO(t, p.public)
	stopCatena := p.startCatena(startCatena)
	require.Contains(t, p.run(p.step(dryRunStep)), "It fits")
	_, buckets := p.beside.send(p.beside.root, "GET /")
	require.NotContains(t, buckets, "<Name>")

	p.follow()()
	p.run(p.step("Before you finish"))
	require.False(t, p.beside.accepts(p.beside.root, "GET /photos"))

	stopWriter := apps.keepWriting()
	p.follow()
	apps.work()
	require.True(t, p.beside.accepts(pairOf("leaked"), "GET /photos"))
	p.public.mc("admin user svcacct remove s leaked")
	p.await(func() bool { return !p.beside.accepts(pairOf("leaked"), "GET /photos") })
	stopWriter()
	apps.changeAttributes()
	before, start := apps.describe(), time.Now()
	require.Contains(t, p.run(p.step(finishStep)), "You may switch off the source.")
	t.Logf("finish took %v for %d versions", time.Since(start), len(before))
	p.run(p.step("6. Compare the bytes, if you like"))

	stopMinIO()
	stopCatena()
	p.startCatena("7. Give Catena the address")
	require.Equal(t, before, apps.describe())
	apps.check()

	p.startMinIO(p.beside)
	p.env = append(append(p.env, rcloneRemote("catena", p.public.url, pairOf("app"))...), rcloneRemote("minio", p.beside.url, pairOf("app"))...)
	require.True(t, p.public.accepts(pairOf("app"), "PUT /photos/later x"))
	p.run(p.step("After the switch"))
	require.True(t, p.beside.accepts(pairOf("app"), "GET /photos/later"))
}

// The rights that a migration brings may differ from MinIO's only as those that the same script sets up here, and in
// anonymous multipart uploads.
func TestRightsFromMinIO(t *testing.T) {
	p := newMinIOPage(t)
	theirs, ours := p.public, p.beside
	p.startMinIO(theirs)
	script, err := filepath.Abs("testdata/mc-init.sh")
	require.NoError(t, err)
	theirs.run("sh", script, theirs.url, theirs.root.access, theirs.root.secret)
	status, body := theirs.send(theirs.root, `PUT /data?policy {"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Principal":"*","Action":["s3:PutObject","s3:ListBucket"],"Resource":["arn:aws:s3:::data","arn:aws:s3:::data/*"]},
		{"Effect":"Allow","Principal":{"AWS":["arn:aws:iam:::user/readonly"]},"Action":"s3:DeleteObject","Resource":"arn:aws:s3:::data/*"},
		{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::data/home/*"}]}`)
	require.Equal(t, 204, status, body)
	p.startCatena(startCatena)
	require.Contains(t, p.run("catena migrate --from "+theirs.url), "You may switch off the source.")
	compareScriptRights(theirs, ours, "testdata/from-minio.differences")
}

func TestPublicEncryptedObjectsFromMinIO(t *testing.T) {
	p := newMinIOPage(t)
	p.startMinIO(p.public, "MINIO_KMS_AUTO_ENCRYPTION=on")
	side := func(s mcStore) s3Side {
		return s3Side{addr: strings.TrimPrefix(s.url, "http://"), access: s.root.access, secret: s.root.secret, region: "us-east-1"}
	}
	theirs, ours := side(p.public), side(p.beside)
	theirs.put(t, "site", "")
	theirs.put(t, "site/private", "x")
	theirs.put(t, "site/public/small", "x")
	theirs.putParts(t, "site/public/parts")
	p.env = append(p.env, "MINIO_KMS_AUTO_ENCRYPTION=on")
	stop := p.startCatena(startCatena)
	p.follow()()
	p.public.mc("encrypt set sse-s3 s/site")
	p.public.mc("anonymous set download s/site/public") // after the objects have moved
	require.Contains(t, p.run(p.step(finishStep)), switchOffAdvice)
	require.Equal(t, theirs.describe(t, "site", false), ours.describe(t, "site", false))

	stop()
	p.env = append(p.env, "MINIO_KMS_AUTO_ENCRYPTION=off") // the bucket's own default must remain
	p.startCatena(startCatena)
	ours.put(t, "site/public/new", "x", "X-Amz-Acl", "public-read")
	anonymous := s3Side{addr: ours.addr}
	for key, want := range map[string]string{"small": "aws:kms", "parts": "aws:kms", "new": "AES256"} {
		h, _ := anonymous.do(t, "GET", "site/public/"+key, "", "")
		require.Equal(t, want, h.Get("X-Amz-Server-Side-Encryption"))
	}
	_, _, err := anonymous.try("GET", "site/private", "", "")
	require.ErrorContains(t, err, "AccessDenied")
}

func TestLeftoversFromMinIO(t *testing.T) {
	p := newMinIOPage(t)
	p.startMinIO(p.public, "MINIO_SITE_REGION=eu-1", "MINIO_IDENTITY_TLS_ENABLE=on")
	for _, line := range []string{
		"mb s/photos --region eu-1", "version enable s/photos --excluded-prefixes tmp/", "ilm rule add s/photos --expire-days 9 --expire-all-object-versions",
		"admin user add s app app-secret", "admin user add s APP app-secret", "admin policy attach s readwrite --user app",
	} {
		p.public.mc(line)
	}
	p.startCatena(startCatena)
	migrate := "catena migrate --from " + p.public.url
	for _, command := range []string{p.step(dryRunStep), migrate, p.step(finishStep), "catena migrate finish --accept-leftovers"} {
		out := p.run("! " + command)
		for _, want := range []string{"tmp/", "ExpiredObjectAllVersions", `user "app"`, "identity_tls", `region "eu-1"`} {
			require.Contains(t, out, want, command)
		}
		require.NotContains(t, out, "may switch off")
		require.Equal(t, strings.Contains(command, "accept"), p.beside.accepts(p.beside.root, "PUT /photos/k x"))
	}
	require.Contains(t, p.run("! CATENA_SOURCE_ACCESS_KEY=app CATENA_SOURCE_SECRET_KEY=app-secret catena migrate verify"), "use the keys of its root")
}
