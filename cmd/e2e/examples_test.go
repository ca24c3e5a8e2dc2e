package e2e

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
)

var codeBlock = regexp.MustCompile("(?s)```\\w+\n(.*?)```")

// documented returns the code blocks under a third-level heading of a page.
func documented(t *testing.T, page, heading string) (code string) {
	t.Helper()
	_, rest, _ := strings.Cut(readText(t, "../../"+page), "\n### "+heading+"\n")
	section, _, _ := strings.Cut(rest, "\n##")
	for _, block := range codeBlock.FindAllStringSubmatch(section, -1) {
		code += block[1]
	}
	require.NotEmpty(t, code, "%s has no code under %q", page, heading)
	return code
}

// clientLines returns a client's lines in the manual. The common clients are in docs/clients.md, and the others in the reference.
func clientLines(t *testing.T, heading string) string {
	t.Helper()
	page := "docs/clients.md"
	if !strings.Contains(readText(t, "../../"+page), "\n### "+heading+"\n") {
		page = "docs/reference/clients.md"
	}
	return documented(t, page, heading)
}

// example returns a client's lines in the manual, with the port of the server.
func (f front) example(t *testing.T, heading string) string {
	t.Helper()
	_, port, err := net.SplitHostPort(f.srv.S3)
	require.NoError(t, err)
	return strings.ReplaceAll(clientLines(t, heading), "9000", port)
}

// replaced replaces a part that the text must have.
func replaced(t *testing.T, text, old, with string) string {
	t.Helper()
	require.Contains(t, text, old)
	return strings.ReplaceAll(text, old, with)
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

// writeText creates a file that every user can read, and returns its path.
func writeText(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	return path
}

// TestExamplesRun runs the examples in docs/clients.md that are complete programs. The first one fills the bucket for the others.
func TestExamplesRun(t *testing.T) {
	longtest.Skip(t)
	needClients(t, "aws", "python-boto3", "rclone", "s3cmd", "restic")
	f, page := plainFront(t), readText(t, "../../docs/clients.md")
	env := append(f.env(t), "AWS_ENDPOINT_URL="+f.endpoint,
		"RESTIC_PASSWORD=only for this test", "KOPIA_PASSWORD=only for this test", "KOPIA_CHECK_FOR_UPDATES=false")
	shell := func(t *testing.T, script string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "bash", "-euc", script)
		cmd.Dir, cmd.Env = "../..", env
		out, err := harness.Output(cmd)
		require.NoError(t, err)
		return out
	}
	require.Contains(t, shell(t, f.example(t, "aws CLI")), page)
	f.command(t, env, "python-boto3", "-c", f.example(t, "boto3"))
	require.Equal(t, "hello", f.aws(t, "s3", "cp", "s3://first/hello", "-"))
	require.Contains(t, shell(t, f.example(t, "rclone")), page)
	require.Contains(t, shell(t, f.example(t, "s3cmd")), "s3://first/hello")
	shell(t, f.example(t, "restic"))
	require.Equal(t, page, f.command(t, env, "restic", "-r", "s3:"+f.endpoint+"/backups", "dump", "latest", "/docs/clients.md"))
	t.Run("kopia", func(t *testing.T) {
		needOptionalClients(t, "kopia")
		shell(t, f.example(t, "kopia"))
		require.Contains(t, f.aws(t, "s3", "ls", "s3://kopia"), "kopia.repository")
	})
}

// TestExamplesAreQuotes checks the examples for clients that are parts of a test's source.
func TestExamplesAreQuotes(t *testing.T) {
	words := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	for heading, file := range map[string]string{
		"minio-go":                "factor_test.go",
		"PyIceberg":               "testdata/iceberg_session.py",
		"OpenTofu":                "testdata/state.tf",
		"OpenTofu's AWS provider": "testdata/provider.tf",
	} {
		require.Contains(t, words(readText(t, file)), words(clientLines(t, heading)), file)
	}
}
