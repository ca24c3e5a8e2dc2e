package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
)

// TestBackInTime restores and clones a bucket with the real commands, undoes the restore, and checks the sizes.
func TestBackInTime(t *testing.T) {
	longtest.Skip(t)
	srv, ctx := serve(t, false), t.Context()
	s3, err := minio.New(srv.S3, &minio.Options{Creds: credentials.NewStaticV4(srv.AccessKey, srv.SecretKey, ""), Region: "us-east-1"})
	require.NoError(t, err)
	catena := func(args ...string) string {
		out, err := operate(t, srv, args...)
		require.NoError(t, err, out)
		return out
	}
	put := func(key string, size int) {
		_, err := s3.PutObject(ctx, "photos", key, bytes.NewReader(bytes.Repeat([]byte(key[:1]), size)), int64(size),
			minio.PutObjectOptions{PartSize: 5 << 20, UserMetadata: map[string]string{"Name": key}})
		require.NoError(t, err)
	}
	state := func(bucket string) map[string]string {
		all := map[string]string{}
		for l := range s3.ListObjects(ctx, bucket, minio.ListObjectsOptions{}) {
			require.NoError(t, l.Err)
			r, info, _, err := minio.Core{Client: s3}.GetObject(ctx, bucket, l.Key, minio.GetObjectOptions{})
			require.NoError(t, err)
			data, err := io.ReadAll(r)
			require.NoError(t, err)
			require.NoError(t, r.Close())
			require.EqualValues(t, l.Size, bytes.Count(data, []byte(l.Key[:1])))
			all[l.Key] = info.ETag + info.UserMetadata["Name"]
		}
		return all
	}
	require.NoError(t, s3.MakeBucket(ctx, "photos", minio.MakeBucketOptions{}))
	out, err := operate(t, srv, "bucket", "restore", "photos", "--at", "0s")
	require.Error(t, err)
	require.Contains(t, out, "never had versioning")

	require.NoError(t, s3.EnableVersioning(ctx, "photos"))
	put("inline", 10)
	put("chunk", 100_000)
	put("parts", 5<<20+10)
	at := time.Now().Format(time.RFC3339Nano)
	before := state("photos")
	put("added", 1)
	put("inline", 20)
	put("chunk", 30)
	require.NoError(t, s3.RemoveObject(ctx, "photos", "parts", minio.RemoveObjectOptions{}))
	after := state("photos")

	const counts = "3 restored (5.1MiB), 1 marked as deleted, 0 unchanged"
	require.Contains(t, catena("bucket", "restore", "photos", "--at", at, "--dry-run"), counts)
	require.Contains(t, catena("bucket", "clone", "photos", "earlier", "--at", at), "3 cloned")
	require.Equal(t, before, state("earlier"))
	require.Equal(t, after, state("photos"))
	out = catena("bucket", "restore", "photos", "--at", at)
	require.Contains(t, out, counts)
	require.Equal(t, before, state("photos"))

	const size = 5<<20 + 100_020
	var du adminapi.UsageResponse
	require.NoError(t, json.Unmarshal([]byte(catena("du", "--json")), &du))
	require.Equal(t, []adminapi.BucketUsage{
		{Name: "earlier", Account: "root", Uploads: &adminapi.UploadTally{}, Usage: &adminapi.Usage{Objects: 3, Bytes: size}},
		{Name: "photos", Account: "root", Uploads: &adminapi.UploadTally{}, Usage: &adminapi.Usage{Objects: 3, Bytes: size, Versions: 6, VersionBytes: size + 51, Markers: 2}},
	}, du.Buckets)
	scrapes, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	require.NoError(t, srv.WaitMetric(scrapes, `catena_s3_bucket_noncurrent_versions{bucket="photos"}`, 6))

	catena(strings.Fields(regexp.MustCompile("To undo this: catena (.*)").FindStringSubmatch(out)[1])...)
	require.Equal(t, after, state("photos"))
	noErrors(t, srv.Log.(*tail))
}
