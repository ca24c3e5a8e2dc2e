package objects_test

import (
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/manage/adminapi"
)

func TestEncryptedObjects(t *testing.T) {
	s, ctx := consoletest.Start(t), t.Context()
	require.NoError(t, s.S3.MakeBucket(ctx, "vault", minio.MakeBucketOptions{ObjectLocking: true}))
	_, err := adminapi.OpKMS.Call(ctx, s.Admin, adminapi.KMSRequest{Action: adminapi.KMSCreate, Name: "payroll"})
	require.NoError(t, err)
	named, err := encrypt.NewSSEKMS("payroll", nil)
	require.NoError(t, err)
	own, err := encrypt.NewSSEC([]byte(strings.Repeat("k", 32)))
	require.NoError(t, err)
	for key, mode := range map[string]encrypt.ServerSide{"SSE-S3": encrypt.NewSSE(), "SSE-KMS": named, "SSE-C": own} {
		_, err := s.S3.PutObject(ctx, "vault", key, strings.NewReader("salaries"), 8, minio.PutObjectOptions{ServerSideEncryption: mode})
		require.NoError(t, err)
	}
	b := s.SignIn(t, consoletest.Root)

	for _, key := range []string{"SSE-S3", "SSE-KMS"} {
		before, err := s.S3.StatObject(ctx, "vault", key, minio.StatObjectOptions{})
		require.NoError(t, err)
		page := b.Post("version-restore?bucket=vault&key=" + key + "&version=" + before.VersionID)
		require.Contains(t, page.Body, "<dt>Encryption</dt><dd>"+key)
		require.Contains(t, page.Body, "salaries")
		after, err := s.S3.StatObject(ctx, "vault", key, minio.StatObjectOptions{})
		require.NoError(t, err)
		require.NotEqual(t, before.VersionID, after.VersionID)
		require.Equal(t, before.Metadata, after.Metadata, "a copy keeps its encryption")
	}

	_, err = adminapi.OpKMS.Call(ctx, s.Admin, adminapi.KMSRequest{Action: adminapi.KMSDisable, Name: "payroll"})
	require.NoError(t, err)
	require.Contains(t, b.Get("object?bucket=vault&key=SSE-KMS").Body, "catena kms enable")
	require.Contains(t, b.Get("object?bucket=vault&key=SSE-C").Body, "Only a client with its key")
	archive := b.Get("zip?bucket=vault").Body
	for _, want := range []string{"salaries", "SSE-C: InvalidRequest", "SSE-KMS: KMS.DisabledException"} {
		require.Contains(t, archive, want)
	}
}
