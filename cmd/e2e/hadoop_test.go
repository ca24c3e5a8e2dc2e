package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// checkHadoop writes a directory with S3A, renames it as a job does when it commits, and reads it back.
func (f front) checkHadoop(t *testing.T) {
	needClients(t, "hadoop-fs")
	c, dir := clientOf(t, f.srv), t.TempDir()
	require.NoError(t, c.MakeBucket(t.Context(), "hadoop", minio.MakeBucketOptions{}))
	site := writeText(t, dir, "core-site.xml", f.example(t, "Hadoop S3A"))
	fs := func(args ...string) string {
		t.Helper()
		return f.command(t, f.env(t), "hadoop-fs", append([]string{"-conf", site, "-D", "hadoop.tmp.dir=" + dir}, args...)...)
	}
	tree := oddTree(t, 130*mib) // S3A copies in parts above 128 MiB
	fs("-put", tree, "s3a://hadoop/_temporary")
	fs("-mkdir", "s3a://hadoop/_temporary/no files")
	fs("-mv", "s3a://hadoop/_temporary", "s3a://hadoop/output")
	f.holdsTree(t, "hadoop", "output/", tree)

	require.NoError(t, os.Mkdir(filepath.Join(tree, "no files"), 0o755))
	want := strings.ReplaceAll(output(t, "find", tree), tree, "s3a://hadoop/output")
	require.ElementsMatch(t, strings.Split(want, "\n"), strings.Split(fs("-ls", "-C", "-R", "s3a://hadoop/"), "\n"))
	fs("-get", "s3a://hadoop/output", filepath.Join(dir, "down"))
	sameTree(t, tree, filepath.Join(dir, "down"))

	fs("-rm", "-r", "s3a://hadoop/output")
	require.NoError(t, c.RemoveBucket(t.Context(), "hadoop"))
}
