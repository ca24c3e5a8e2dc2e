package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

// TestRestic backs up a tree twice, checks the repository with all its data, and restores the tree.
func TestRestic(t *testing.T) {
	t.Parallel()
	needClients(t, "restic")
	eachFront(t, func(t *testing.T, f front) {
		tree := goSource(t, shortOrLong("net", "crypto"))
		env := append(f.env(t), "RESTIC_REPOSITORY=s3:"+f.endpoint+"/restic-repo", "RESTIC_PASSWORD=only for this test", "RESTIC_CACHE_DIR="+t.TempDir())
		restic := func(args ...string) {
			t.Helper()
			if f.insecure {
				args = append([]string{"--insecure-tls"}, args...)
			}
			f.command(t, env, "restic", append([]string{"--quiet"}, args...)...)
		}
		restic("init")
		restic("backup", tree)
		restic("backup", tree)
		restic("check", "--read-data")
		target := t.TempDir()
		restic("restore", "latest", "--target", target)
		sameTree(t, tree, filepath.Join(target, tree))
		restic("forget", "--keep-last", "1", "--prune")
		restic("check", "--read-data")
		entries, err := os.ReadDir(target)
		require.NoError(t, err)
		require.NotEmpty(t, entries)
	})
}

// TestResticWithRetention prunes a snapshot in a locked bucket, and then deletes everything. Without the delete markers, even the
// pruned snapshot is back.
func TestResticWithRetention(t *testing.T) {
	longtest.Skip(t)
	needClients(t, "restic")
	f := plainFront(t)
	bucket := f.newLockedBucket(t, "restic-repo")
	env := append(f.env(t), "RESTIC_REPOSITORY=s3:"+f.endpoint+"/restic-repo", "RESTIC_PASSWORD=only for this test")
	restic := func(args ...string) {
		t.Helper()
		f.command(t, env, "restic", append([]string{"--quiet", "--no-cache"}, args...)...)
	}
	pruned, kept := randomFile(t, 3*mib), randomFile(t, mib)
	restic("init")
	restic("backup", pruned)
	restic("backup", kept)
	restic("forget", "--group-by", "", "--keep-last", "1", "--prune")
	require.NotEmpty(t, bucket.markers("data/"), "prune has removed no pack")
	restic("check", "--read-data")

	bucket.attack()
	bucket.undelete()
	for _, file := range []string{pruned, kept} {
		target := t.TempDir()
		restic("restore", "--no-lock", "latest", "--path", file, "--target", target) // the old locks are back too
		sameFile(t, file, filepath.Join(target, file))
	}
}

// addBucketUser creates a bucket and a user with the same name, and returns an environment with the user's keys.
func (f front) addBucketUser(t *testing.T, name string) []string {
	t.Helper()
	require.NoError(t, clientOf(t, f.srv).MakeBucket(t.Context(), name, minio.MakeBucketOptions{}))
	out, err := operate(t, f.srv, "user", "add", name, "--policy", "readwrite", "--bucket", name)
	require.NoError(t, err, "%s", out)
	keys := regexp.MustCompile(`AWS_\w*ACCESS_KEY\w*=\S+`).FindAllString(out, -1)
	require.Len(t, keys, 2, "%s", out)
	return append(f.env(t), keys...)
}

// TestResticUsersAreIsolated creates a repository for each of two users. The passwords are equal, so only the server separates them.
func TestResticUsersAreIsolated(t *testing.T) {
	longtest.Skip(t)
	needClients(t, "restic")
	f := plainFront(t)
	envs := map[string][]string{}
	restic := func(user, repository string, args ...string) error {
		env := append(envs[user], "RESTIC_REPOSITORY=s3:"+f.endpoint+"/"+repository, "RESTIC_PASSWORD=only for this test")
		_, err := runClient(env, "restic", append([]string{"--quiet", "--no-cache"}, args...)...)
		return err
	}
	for _, user := range []string{"ann", "bob"} {
		envs[user] = f.addBucketUser(t, user)
		file, target := randomFile(t, mib), t.TempDir()
		for _, args := range [][]string{{"init"}, {"backup", file}, {"restore", "latest", "--target", target}} {
			require.NoError(t, restic(user, user, args...))
		}
		sameFile(t, file, filepath.Join(target, file))
	}
	for user, other := range map[string]string{"ann": "bob", "bob": "ann"} {
		require.ErrorContains(t, restic(user, other, "snapshots", "--no-lock"), "Access Denied")
		require.ErrorContains(t, restic(user, other+"/nested", "init"), "Access Denied")
	}
}
