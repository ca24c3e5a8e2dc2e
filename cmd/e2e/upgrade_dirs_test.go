package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"catena/chain"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/harness"
	"catena/cmd/internal/identity"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/tags"
	"github.com/stretchr/testify/require"
)

// The object "tagged" is written with someTags before the upgrade.
const taggedSize = 500

var someTags = map[string]string{"from": "before"}

// isMarked reports whether the identity of a directory has the incompatible bit for versions.
func isMarked(t *testing.T, dir string) bool {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(dir, identity.FileName))
	require.NoError(t, err)
	bits, err := strconv.Atoi(string(regexp.MustCompile(`"incompatible":(\d+)`).FindSubmatch(b)[1]))
	require.NoError(t, err)
	return bits&2 != 0
}

func (h dirsHost) requireMarked(want bool, dirs ...string) {
	h.t.Helper()
	for _, d := range dirs {
		require.Equal(h.t, want, isMarked(h.t, filepath.Join(h.root, d)), d)
	}
}

// TestUpgradeOfOldDirectories uses directories from before versions, first at their level and then upgraded. One is absent
// during the upgrade, and one is added later.
func TestUpgradeOfOldDirectories(t *testing.T) {
	bin, err := binary()
	require.NoError(t, err)
	h, all := unpackOldArchive(t), []string{"d1", "d2", "d3", "d4"}
	readOld := func(_ *harness.Server, c *minio.Client) {
		for key, size := range oldObjects {
			requirePatterned(t, c, key, "", size)
		}
		requirePatterned(t, c, "tagged", "", taggedSize)
	}
	h.run(bin, all[:3], func(srv *harness.Server, c *minio.Client) {
		useOldLevel(t, srv, c)
		readOld(srv, c)
	})
	h.requireMarked(false, all[:3]...)
	if oldBinary != "" {
		h.run(oldBinary, all[:3], readOld)
	}

	h.run(bin, all[:2], func(srv *harness.Server, c *minio.Client) {
		out, err := operate(t, srv, "upgrade")
		require.NoError(t, err, out)
		h.requireMarked(true, all[:2]...)
		require.NoError(t, c.EnableVersioning(t.Context(), "bucket"))
	})
	h.requireMarked(false, "d3")
	require.NoError(t, os.Mkdir(filepath.Join(h.root, "d4"), 0o700))
	h.run(bin, all, func(srv *harness.Server, c *minio.Client) {
		h.requireMarked(true, all...)
		require.GreaterOrEqual(t, status(t, srv).Feature, uint32(chain.FeatureVersions))
		readOld(srv, c)
		useNullVersions(t, srv, c)
		out, err := operate(t, srv, "account", "disable-keys", "root")
		require.NoError(t, err, out)
	})
	if oldBinary != "" {
		before, o := h.hashes(), h.options(oldBinary, all)
		_, err := harness.Start(t.Context(), o)
		require.ErrorIs(t, err, harness.ErrEnded)
		require.Contains(t, o.Log.(*tail).String(), "written by a newer release")
		require.Equal(t, before, h.hashes())
	}
}

// useOldLevel writes what the old release can read, and checks that the rest is refused.
func useOldLevel(t *testing.T, srv *harness.Server, c *minio.Client) {
	for _, size := range []int{1000, 300_000, minPart + 1} {
		putPatterned(t, c, "temporary", size, nil)
	}
	require.NoError(t, c.RemoveObject(t.Context(), "bucket", "temporary", minio.RemoveObjectOptions{VersionID: "null"}))
	require.Len(t, versionsOf(t, c), len(oldObjects))
	putPatterned(t, c, "tagged", taggedSize, someTags)
	set, err := tags.MapToBucketTags(someTags)
	require.NoError(t, err)
	for _, err := range []error{
		c.EnableVersioning(t.Context(), "bucket"),
		c.MakeBucket(t.Context(), "locked", minio.MakeBucketOptions{ObjectLocking: true}),
		c.SetBucketTagging(t.Context(), "bucket", set),
		c.PutObjectTagging(t.Context(), "bucket", "inline", set, minio.PutObjectTaggingOptions{}),
	} {
		require.ErrorContains(t, err, "catena upgrade")
	}
	require.EqualValues(t, chain.FeatureNodes, status(t, srv).Feature)
	out, err := operate(t, srv, "status")
	require.NoError(t, err, out)
	require.Contains(t, out, "`catena upgrade` raises it")
	out, err = operate(t, srv, "account", "disable-keys", "root")
	require.Error(t, err)
	require.Contains(t, out, "needs feature level 12")
}

// versionsOf returns the version ids of each key, newest first.
func versionsOf(t *testing.T, c *minio.Client) map[string][]string {
	ids := map[string][]string{}
	for o := range c.ListObjects(t.Context(), "bucket", minio.ListObjectsOptions{WithVersions: true, Recursive: true}) {
		require.NoError(t, o.Err)
		ids[o.Key] = append(ids[o.Key], o.VersionID)
	}
	return ids
}

// useNullVersions overwrites the old objects, which must remain as null versions, and completes the old upload.
func useNullVersions(t *testing.T, srv *harness.Server, c *minio.Client) {
	want := map[string][]string{"unfinished": {completeOldUpload(t, c)}, "tagged": {"null"}}
	requirePatterned(t, c, "unfinished", want["unfinished"][0], unfinishedSize)
	set, err := c.GetObjectTagging(t.Context(), "bucket", "tagged", minio.GetObjectTaggingOptions{})
	require.NoError(t, err)
	require.Equal(t, someTags, set.ToMap())
	usage := admin.Usage{Objects: 2, Bytes: unfinishedSize + taggedSize}
	for key, size := range oldObjects {
		want[key] = []string{putPatterned(t, c, key, 10, nil).VersionID, "null"}
		require.NoError(t, c.PutObjectTagging(t.Context(), "bucket", key, set, minio.PutObjectTaggingOptions{VersionID: "null"}))
		got, err := c.GetObjectTagging(t.Context(), "bucket", key, minio.GetObjectTaggingOptions{VersionID: "null"})
		require.NoError(t, err)
		require.Equal(t, someTags, got.ToMap())
		requirePatterned(t, c, key, "", 10)
		requirePatterned(t, c, key, "null", size)
		usage.Objects, usage.Bytes = usage.Objects+1, usage.Bytes+10
		usage.Versions, usage.VersionBytes = usage.Versions+1, usage.VersionBytes+int64(size)
	}
	require.Equal(t, want, versionsOf(t, c))

	out, err := operate(t, srv, "du", "--json", "bucket")
	require.NoError(t, err, out)
	var du admin.UsageResponse
	require.NoError(t, json.Unmarshal([]byte(out), &du), out)
	require.Equal(t, &usage, du.Buckets[0].Usage)
}

// completeOldUpload returns the id of the new version.
func completeOldUpload(t *testing.T, c *minio.Client) string {
	core := minio.Core{Client: c}
	uploads, err := core.ListMultipartUploads(t.Context(), "bucket", "", "", "", "", 10)
	require.NoError(t, err)
	require.Len(t, uploads.Uploads, 1)
	id := uploads.Uploads[0].UploadID
	parts, err := core.ListObjectParts(t.Context(), "bucket", "unfinished", id, 0, 10)
	require.NoError(t, err)
	require.Len(t, parts.ObjectParts, 1)
	info, err := core.CompleteMultipartUpload(t.Context(), "bucket", "unfinished", id, []minio.CompletePart{{PartNumber: 1, ETag: parts.ObjectParts[0].ETag}}, minio.PutObjectOptions{})
	require.NoError(t, err)
	return info.VersionID
}
