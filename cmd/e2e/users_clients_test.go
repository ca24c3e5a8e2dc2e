package e2e

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

// Each client creates its bucket, uploads a file in parts, and deletes it again.
func TestReadWriteSufficesForRealClients(t *testing.T) {
	longtest.Skip(t)
	needClients(t, "aws", "rclone", "restic")
	c := newConsole(t)
	p := c.pair("user add backup --policy readwrite --bucket aws --bucket rclone --bucket restic")
	f := front{endpoint: c.srv.Endpoint(), srv: p.at(c.srv)}
	env := append(f.env(t), "AWS_ENDPOINT_URL="+f.endpoint, "RESTIC_REPOSITORY=s3:"+f.endpoint+"/restic", "RESTIC_PASSWORD=only for this test",
		"RCLONE_S3_PROVIDER=Other", "RCLONE_S3_ENDPOINT="+f.endpoint, "RCLONE_S3_ENV_AUTH=true", "RCLONE_S3_UPLOAD_CUTOFF=5M", "RCLONE_S3_ACL=private")
	paths := strings.NewReplacer("TREE", filepath.Dir(randomFile(t, 9*mib)), "EMPTY", t.TempDir())
	for _, command := range []string{
		"aws s3 mb s3://aws", "aws s3 sync TREE s3://aws/a", "aws s3 sync s3://aws/a s3://aws/b", "aws s3 sync --delete EMPTY s3://aws",
		"rclone sync TREE :s3:rclone/a", "rclone move :s3:rclone/a :s3:rclone/b", "rclone check --download TREE :s3:rclone/b", "rclone sync EMPTY :s3:rclone",
		"restic init", "restic backup TREE", "restic forget latest --prune",
	} {
		words := strings.Fields(paths.Replace(command))
		f.command(t, env, words[0], words[1:]...)
	}
}

func TestReadWriteSufficesForS3cmd(t *testing.T) {
	longtest.Skip(t)
	needClients(t, "s3cmd")
	c := newConsole(t, "--buckets", "one")
	p := c.pair("user add backup --policy readwrite --bucket one")
	require.Empty(t, c.write(p, "one"))
	f := front{endpoint: c.srv.Endpoint(), srv: p.at(c.srv)}
	for _, command := range []string{"info s3://one s3://one/key", "cp s3://one/key s3://one/copy", "mv s3://one/copy s3://one/moved"} {
		f.command(t, f.env(t), "s3cmd", append(strings.Fields(command), "--no-ssl", "--host="+c.srv.S3, "--host-bucket="+c.srv.S3)...)
	}
}

// TestUsersGuide runs the commands in docs/access.md, and then those in docs/reference/access.md, which build on them.
func TestUsersGuide(t *testing.T) {
	longtest.Skip(t)
	needClients(t, "aws")
	for _, name := range []string{"bash", "curl", "jq"} {
		requireProgram(t, name)
	}
	guide := readText(t, "../../docs/access.md") + readText(t, "../../docs/reference/access.md")
	script := `catena() { "$binary" "$@"; }` + "\n"
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(guide, -1) {
		script += block[1]
	}
	cmd := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir = t.TempDir()
	log := filepath.Join(cmd.Dir, "audit.log")
	srv := newConsole(t, "--audit-log", log).srv
	cmd.Env = append(front{srv: srv}.env(t), "binary="+srv.Binary, "audit_log="+log, "CATENA_ADMIN="+srv.Admin, "AWS_ENDPOINT_URL="+srv.Endpoint())
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	require.NoError(t, err)
	require.Contains(t, string(out), `"account:remove"`)
}
