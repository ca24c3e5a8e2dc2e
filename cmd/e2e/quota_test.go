package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/quota"
)

const quotaExceeded = "QuotaExceeded"

func TestQuotas(t *testing.T) {
	longtest.Skip(t)
	srv := newConsole(t, "--buckets", "other,leaked,every-write,overwritten,small,empty,tagged").srv
	for name, check := range map[string]func(*testing.T, console){
		"leaked URL": checkLeakedURLStaysWithinQuota, "every write": checkEveryWriteIsCharged, "overwrites": checkOverwritesAreLimited,
		"small overwrites": checkSmallOverwritesAreLimited, "account": checkAccountQuota, "mistakes": checkQuotaMistakes,
		"empty objects": checkEmptyObjectsAreCharged, "bucket tags": checkBucketTagsAreLimited,
	} {
		t.Run(name, func(t *testing.T) { check(t, console{t, srv}) })
	}
}

// Regression: the audit log did not name the account of a change that failed.
func TestAFailedQuotaChangeIsAuditedWithItsAccount(t *testing.T) {
	longtest.Skip(t)
	log := filepath.Join(t.TempDir(), "audit.log")
	c := newConsole(t, "--audit-log", log)
	c.fails(1, "quota remove --account root", "no such quota")
	c.fails(1, "quota set 1GiB --account nobody", "no account")
	var lines []byte
	require.Eventually(t, func() bool {
		lines, _ = os.ReadFile(log)
		return bytes.Contains(lines, []byte("quota:set")) && bytes.HasSuffix(lines, []byte("\n"))
	}, time.Minute, 20*time.Millisecond)
	require.Regexp(t, `"AdminQuotas".*"resource":"arn:aws:iam::\d{12}:root".*"status":404`, string(lines))
	require.Contains(t, string(lines), `"resource":"nobody"`)
}

// putZeros stores n bytes with a single PUT, and returns the code of the error, if any.
func putZeros(t *testing.T, c *minio.Client, bucket, key string, n int) string {
	_, err := c.PutObject(t.Context(), bucket, key, bytes.NewReader(make([]byte, n)), int64(n), minio.PutObjectOptions{DisableMultipart: true})
	return codeOrText(err)
}

// usedOf returns what `catena quota list` reports for a bucket.
func (c console) usedOf(bucket string) int64 {
	var out adminapi.QuotasResponse
	require.NoError(c.t, json.Unmarshal([]byte(c.run("quota list --json")), &out))
	for _, q := range out.Quotas {
		if q.Bucket == bucket {
			return *q.Used
		}
	}
	c.t.Fatalf("no quota for %s", bucket)
	return 0
}

// putTo sends a body of unknown length to a presigned URL. It returns the response, or "" if the connection was closed first.
func putTo(url string, body io.Reader) string {
	req, _ := http.NewRequest(http.MethodPut, url, io.MultiReader(body))
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return resp.Status + string(text)
}

// Regression: each use of a presigned URL added a version, so one URL could fill the disks of all buckets.
func checkLeakedURLStaysWithinQuota(t *testing.T, c console) {
	s3, ctx := clientOf(t, c.srv), t.Context()
	require.NoError(t, s3.EnableVersioning(ctx, "leaked"))
	c.run("quota set 8MiB --bucket leaked")
	url, err := s3.PresignedPutObject(ctx, "leaked", "key", time.Hour)
	require.NoError(t, err)
	require.NotContains(t, putTo(url.String(), bytes.NewReader(make([]byte, 20*mib))), "200 OK")
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for range 6 {
				putTo(url.String(), bytes.NewReader(make([]byte, mib)))
			}
		})
	}
	wg.Wait()
	for range 8 { // concurrent uploads can refuse each other
		putZeros(t, s3, "leaked", "key", mib)
	}
	require.EqualValues(t, 7*(mib+quota.RowBytes), c.usedOf("leaked"))
	require.Equal(t, quotaExceeded, putZeros(t, s3, "leaked", "key", mib))
	c.run("quota set 7MiB --bucket leaked")
	require.Contains(t, putTo(url.String(), strings.NewReader("small")), "403 Forbidden")
	require.Empty(t, putZeros(t, s3, "other", "key", 9*mib))

	c.run(fmt.Sprintf("quota set %dB --bucket leaked", quota.RowBytes))
	newest, err := s3.StatObject(ctx, "leaked", "key", minio.StatObjectOptions{})
	require.NoError(t, err)
	require.NoError(t, s3.RemoveObject(ctx, "leaked", "key", minio.RemoveObjectOptions{}))
	require.Equal(t, quotaExceeded, codeOrText(s3.RemoveObject(ctx, "leaked", "key", minio.RemoveObjectOptions{})), "a second marker")
	require.NoError(t, s3.RemoveObject(ctx, "leaked", "key", minio.RemoveObjectOptions{VersionID: newest.VersionID}))
	c.run("quota remove --bucket leaked")
	require.Empty(t, putZeros(t, s3, "leaked", "key", mib))
}

func checkEveryWriteIsCharged(t *testing.T, c console) {
	const bucket, size = "every-write", 100 << 10
	s3, ctx := minio.Core{Client: clientOf(t, c.srv)}, t.Context()
	require.Empty(t, putZeros(t, s3.Client, "other", "source", 1))
	upload, err := s3.NewMultipartUpload(ctx, bucket, "key", minio.PutObjectOptions{})
	require.NoError(t, err)
	putPart := func(n int) error {
		_, err := s3.PutObjectPart(ctx, bucket, "key", upload, n, bytes.NewReader(make([]byte, size)), size, minio.PutObjectPartOptions{})
		return err
	}
	require.NoError(t, putPart(1))
	c.run(fmt.Sprintf("quota set %dB --bucket %s", size+2*quota.RowBytes, bucket))
	require.EqualValues(t, size+2*quota.RowBytes, c.usedOf(bucket), "an unfinished upload counts")
	require.Contains(t, c.run("quota list"), "including 148.0KiB of unfinished uploads")

	_, createErr := s3.NewMultipartUpload(ctx, bucket, "key", minio.PutObjectOptions{})
	_, copyErr := s3.Client.CopyObject(ctx, minio.CopyDestOptions{Bucket: bucket, Object: "key"}, minio.CopySrcOptions{Bucket: "other", Object: "source"})
	_, copyPartErr := s3.CopyObjectPart(ctx, "other", "source", bucket, "key", upload, 2, 0, -1, nil)
	for i, err := range []error{createErr, copyErr, copyPartErr, putPart(2)} {
		require.Equal(t, quotaExceeded, codeOrText(err), i)
	}
	require.Equal(t, quotaExceeded, putZeros(t, s3.Client, bucket, "empty", 0))
	require.NoError(t, s3.AbortMultipartUpload(ctx, bucket, "key", upload))
	require.Empty(t, putZeros(t, s3.Client, bucket, "key", size))
}

// Regression: a cluster keeps replaced chunks for --release-grace, so one URL could fill the disks with a single key.
func checkOverwritesAreLimited(t *testing.T, c console) {
	c.run("quota set 80MiB --bucket overwritten")
	s3 := clientOf(t, c.srv)
	for range 8 {
		require.Empty(t, putZeros(t, s3, "overwritten", "key", 32*mib-quota.RowBytes))
	}
	url, err := s3.PresignedPutObject(t.Context(), "overwritten", "key", time.Hour)
	require.NoError(t, err)
	require.Contains(t, putTo(url.String(), bytes.NewReader(make([]byte, 9*quota.RowBytes))), "limits how fast data may be replaced")
	require.Empty(t, putZeros(t, s3, "overwritten", "small", 1))
	_, err = s3.CopyObject(t.Context(), minio.CopyDestOptions{Bucket: "overwritten", Object: "clone"}, minio.CopySrcOptions{Bucket: "overwritten", Object: "key"})
	require.NoError(t, err, "a clone writes no bytes")
}

// Regression: overwrites of small objects filled the disks with dead records faster than compaction freed them.
// Each client has its own key, because a nearly full disk also limits the rate of each key.
func checkSmallOverwritesAreLimited(t *testing.T, c console) {
	c.run("quota set 8MiB --bucket small")
	s3 := clientOf(t, c.srv)
	var refused atomic.Bool
	var wg sync.WaitGroup
	for key := range 32 {
		url, err := s3.PresignedPutObject(t.Context(), "small", fmt.Sprint(key), time.Hour)
		require.NoError(t, err)
		wg.Go(func() {
			for i := 0; i < 1000 && !refused.Load(); i++ {
				if strings.Contains(putTo(url.String(), bytes.NewReader(make([]byte, 64<<10))), "limits how fast data may be replaced") {
					refused.Store(true)
				}
			}
		})
	}
	wg.Wait()
	require.True(t, refused.Load())
}

func checkAccountQuota(t *testing.T, c console) {
	s3, ctx := c.client(c.pair("account add tenant")), t.Context()
	require.NoError(t, s3.MakeBucket(ctx, "tenant-a", minio.MakeBucketOptions{}))
	c.run("quota set 4MiB --account tenant")
	c.run("quota set 1MiB --bucket tenant-a")
	require.NoError(t, s3.RemoveBucket(ctx, "tenant-a"))
	require.Contains(t, c.run("quota list"), "the quota applies if it creates one")
	require.NoError(t, s3.MakeBucket(ctx, "tenant-a", minio.MakeBucketOptions{}))
	require.Equal(t, quotaExceeded, putZeros(t, s3, "tenant-a", "key", mib), "the quota has outlived the first bucket")

	require.NoError(t, s3.MakeBucket(ctx, "tenant-b", minio.MakeBucketOptions{}))
	require.Empty(t, putZeros(t, s3, "tenant-b", "key", 3*mib/2))
	require.Equal(t, quotaExceeded, putZeros(t, s3, "tenant-a", "key", mib/2))
	require.Equal(t, quotaExceeded, codeOrText(s3.MakeBucket(ctx, "tenant-c", minio.MakeBucketOptions{})))
	require.NoError(t, s3.MakeBucket(ctx, "tenant-b", minio.MakeBucketOptions{}), "it exists already")

	c.run("key add --root --account tenant") // rewrites the record with the quotas
	require.Contains(t, strings.Join(strings.Fields(c.run("quota list")), " "), "tenant (all) 4.0MiB 3.5MiB (88 %) tenant tenant-a 1.0MiB 0B (0 %)")
	c.run("quota remove --account tenant")
	require.Empty(t, putZeros(t, s3, "tenant-a", "key", mib/2))
}

func checkQuotaMistakes(_ *testing.T, c console) {
	c.fails(2, "quota set 1GiB", "either a bucket or an account")
	c.fails(2, "quota set 1GiB --bucket other --account root", "either a bucket or an account")
	c.fails(2, "quota set 500 --bucket other", "want a size with its unit")
	c.fails(2, "quota set 1,5G --bucket other", "want a size")
	c.fails(2, "quota set 0B --bucket other", "remove the quota")
	c.fails(1, "quota set 1GiB --bucket missing", "no bucket missing")
	c.fails(1, "quota set 1GiB --account nobody", "no account")
	c.fails(1, "quota remove --bucket other", "no such quota")
}

// Regression: empty objects with large metadata took twelve times their quota on disk. So each object counts as the
// largest row, even without metadata. TestRowBytesCoverTheLargestRow in s3api checks that size.
func checkEmptyObjectsAreCharged(t *testing.T, c console) {
	const rowSize = 20_000 // the attack's key, headers and tags
	c.run("quota set 1MiB --bucket empty")
	s3, n := clientOf(t, c.srv), 0
	for putZeros(t, s3, "empty", fmt.Sprint(n), 0) == "" {
		n++
		require.LessOrEqual(t, n*rowSize, mib, "tags can be added later without room in the quota")
	}
	require.Equal(t, mib/quota.RowBytes, n)
}

// Regression: bucket tags could be rewritten without limit.
func checkBucketTagsAreLimited(t *testing.T, c console) {
	c.run("quota set 1MiB --bucket tagged")
	target, err := clientOf(t, c.srv).Presign(t.Context(), http.MethodPut, "tagged", "", time.Hour, map[string][]string{"tagging": {""}})
	require.NoError(t, err)
	// With larger tags, the caller's own rate would slow the requests down before they reach the quota's limit.
	tags := "<Tag><Key>key</Key><Value>" + strings.Repeat("漢", 256) + "</Value></Tag>"
	response := "204"
	for i := 0; i < 5000 && strings.HasPrefix(response, "204"); i++ {
		response = putTo(target.String(), strings.NewReader("<Tagging><TagSet>"+tags+"</TagSet></Tagging>"))
	}
	require.Contains(t, response, "limits how fast data may be replaced")
}
