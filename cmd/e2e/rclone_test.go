package e2e

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestRclone uploads and downloads a tree and lets rclone compare it. It uses the provider "Other",
// since rclone does not know Catena.
func TestRclone(t *testing.T) {
	t.Parallel()
	needClients(t, "rclone")
	eachFront(t, func(t *testing.T, f front) {
		env := append(f.env(t),
			"RCLONE_CONFIG_CAT_TYPE=s3", "RCLONE_CONFIG_CAT_PROVIDER=Other", "RCLONE_CONFIG_CAT_ENDPOINT="+f.endpoint,
			"RCLONE_CONFIG_CAT_ACCESS_KEY_ID="+f.srv.AccessKey, "RCLONE_CONFIG_CAT_SECRET_ACCESS_KEY="+f.srv.SecretKey,
			"RCLONE_CONFIG="+filepath.Join(t.TempDir(), "rclone.conf"))
		rclone := func(args ...string) string {
			t.Helper()
			if f.insecure {
				args = append(args, "--no-check-certificate")
			}
			return f.command(t, env, "rclone", args...)
		}
		tree := goSource(t, shortOrLong("encoding", "internal"))
		rclone("mkdir", "cat:rclone")
		rclone("sync", "--transfers", "8", tree, "cat:rclone/tree")
		rclone("check", "--download", tree, "cat:rclone/tree")
		rclone("sync", tree, "cat:rclone/tree") // nothing to do
		big := randomFile(t, shortOrLong[int64](22*mib, 220*mib))
		rclone("copyto", "--s3-upload-cutoff", shortOrLong("20Mi", "200Mi"), big, "cat:rclone/big") // the second is rclone's default
		rclone("copyto", "cat:rclone/big", "cat:rclone/big-copy")                                   // on the server
		down := filepath.Join(t.TempDir(), "big")
		rclone("copyto", "cat:rclone/big-copy", down)
		sameFile(t, big, down)
		rclone("purge", "cat:rclone")
		if !f.insecure {
			rcloneVersions(t, rclone)
		}
	})
}

// rcloneVersions reads the versions of an overwritten and deleted object, by their names and by time.
func rcloneVersions(t *testing.T, rclone func(...string) string) {
	rclone("mkdir", "cat:versions")
	rclone("backend", "versioning", "cat:versions", "Enabled")
	first, second, down := randomFile(t, 1000), randomFile(t, 300_000), t.TempDir()
	rclone("copyto", first, "cat:versions/file")
	between := time.Now().Format(time.RFC3339Nano)
	rclone("copyto", second, "cat:versions/file")
	names := strings.Fields(rclone("lsf", "--s3-versions", "cat:versions"))
	require.Len(t, names, 2)
	rclone("copy", "--s3-versions", "cat:versions", down)
	sameFile(t, second, filepath.Join(down, "file"))
	sameFile(t, first, filepath.Join(down, slices.Max(names))) // file-vTIME

	rclone("deletefile", "cat:versions/file")
	require.Empty(t, rclone("lsf", "cat:versions"))
	rclone("copy", "--s3-version-at", between, "cat:versions", down)
	sameFile(t, first, filepath.Join(down, "file"))
	rclone("backend", "cleanup-hidden", "cat:versions")
	rclone("rmdir", "cat:versions")
}
