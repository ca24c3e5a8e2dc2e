package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// aws runs the AWS CLI and returns its output.
func (f front) aws(t *testing.T, args ...string) string {
	t.Helper()
	all := []string{"--endpoint-url", f.endpoint}
	if f.insecure {
		all = append(all, "--no-verify-ssl")
	}
	return f.command(t, f.env(t), "aws", append(all, args...)...)
}

// TestAWSCLI runs the first session from the README and compares every byte.
func TestAWSCLI(t *testing.T) {
	t.Parallel()
	needClients(t, "aws")
	eachFront(t, func(t *testing.T, f front) {
		f.aws(t, "s3", "mb", "s3://first")
		small := randomFile(t, 12345)
		f.aws(t, "s3", "cp", small, "s3://first/dir/small.bin")
		back := filepath.Join(t.TempDir(), "back")
		f.aws(t, "s3", "cp", "s3://first/dir/small.bin", back)
		sameFile(t, small, back)

		tree := goSource(t, "encoding")
		if f.name == "http" {
			tree = goSource(t, shortOrLong("encoding", "crypto")) // crypto has more files than the default page of a listing
		}
		f.aws(t, "s3", "sync", "--only-show-errors", tree, "s3://first/tree")
		listing := f.aws(t, "s3", "ls", "--recursive", "--page-size", shortOrLong("50", "1000"), "s3://first/tree/")
		require.Equal(t, countFiles(t, tree), strings.Count(listing, "\n"))
		down := filepath.Join(t.TempDir(), "down")
		f.aws(t, "s3", "sync", "--only-show-errors", "s3://first/tree", down)
		sameTree(t, tree, down)

		url := strings.TrimSpace(f.aws(t, "s3", "presign", "s3://first/dir/small.bin"))
		viaCurl := filepath.Join(t.TempDir(), "curl")
		out, err := exec.Command("curl", "-sSfk", "-o", viaCurl, url).CombinedOutput()
		require.NoError(t, err, "%s", out)
		sameFile(t, small, viaCurl)

		f.aws(t, "s3", "rm", "--recursive", "--only-show-errors", "s3://first")
		require.Empty(t, f.aws(t, "s3", "ls", "--recursive", "s3://first"))
		f.aws(t, "s3", "rb", "s3://first")
	})
}

// TestAWSCLIMultipart uploads a large file in parts, copies it on the server, and compares every byte.
func TestAWSCLIMultipart(t *testing.T) {
	t.Parallel()
	needClients(t, "aws")
	f := plainFront(t)
	f.aws(t, "s3", "mb", "s3://big")
	big := randomFile(t, shortOrLong[int64](140*mib, 1<<30)) // both have more parts than a row can list
	f.aws(t, "s3", "cp", "--only-show-errors", big, "s3://big/one")
	f.aws(t, "s3", "cp", "--only-show-errors", "s3://big/one", "s3://big/two")
	back := filepath.Join(t.TempDir(), "back")
	f.aws(t, "s3", "cp", "--only-show-errors", "s3://big/two", back)
	sameFile(t, big, back)
	f.aws(t, "s3", "rb", "--force", "s3://big")
}

func countFiles(t *testing.T, dir string) int {
	t.Helper()
	n := 0
	require.NoError(t, filepath.Walk(dir, func(_ string, info os.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			n++
		}
		return err
	}))
	return n
}

// TestAWSCLIVersions brings back an overwritten and deleted object, and empties the bucket the way scripts do.
func TestAWSCLIVersions(t *testing.T) {
	t.Parallel()
	needClients(t, "aws")
	f := plainFront(t)
	api := func(op string, args ...string) string {
		t.Helper()
		return strings.TrimSpace(f.aws(t, append([]string{"s3api", op, "--bucket", "kept"}, args...)...))
	}
	api("create-bucket", "--object-lock-enabled-for-bucket")
	first := randomFile(t, 12345)
	id := api("put-object", "--key", "file", "--body", first, "--tagging", "a=b%20c", "--object-lock-mode", "GOVERNANCE",
		"--object-lock-retain-until-date", "2100-01-01", "--query", "VersionId", "--output", "text")
	f.aws(t, "s3", "cp", randomFile(t, 9*mib), "s3://kept/file")
	f.aws(t, "s3", "rm", "s3://kept/file")
	api("copy-object", "--key", "file", "--copy-source", "kept/file?versionId="+id)
	back := filepath.Join(t.TempDir(), "back")
	require.Equal(t, "1", api("get-object", "--key", "file", back, "--query", "TagCount"))
	sameFile(t, first, back)
	all := api("list-object-versions", "--page-size", "1", "--query", "{Objects: [Versions, DeleteMarkers][].{Key: Key, VersionId: VersionId}}")
	require.Equal(t, "4", api("delete-objects", "--delete", all, "--bypass-governance-retention", "--query", "length(Deleted)"))
	api("delete-bucket")
}
