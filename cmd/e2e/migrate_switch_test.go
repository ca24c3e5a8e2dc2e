package e2e

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/minio/minio-go/v7/pkg/sse"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

func TestMigrateRefusesItsOwnCopyAsSource(t *testing.T) {
	longtest.Skip(t)
	m := betweenCatenas(t)
	m.from.put(t, "bucket", "")
	m.from.put(t, "bucket/first", "x")
	m.catchUp(t, "")
	m.from.put(t, "bucket/last", "x")
	newMoveRig(t, m.to, m.srv).run(t, "finish FROM", 1, "Catena itself")
	m.requireClosed(t, "bucket")
	m.run(t, "finish", 0, switchOffAdvice)
	m.requireSame(t, "bucket")
}

func TestMigrateBucketByBucket(t *testing.T) {
	longtest.Skip(t)
	m := betweenCatenas(t)
	for _, bucket := range []string{"one", "two", "three"} {
		m.from.put(t, bucket, "")
	}
	m.run(t, "FROM one", 0, "two has not been migrated")
	var hasRevisited atomic.Bool
	m.inject(t, func(res *http.Response) {
		if strings.HasPrefix(res.Request.URL.Path, "/one") {
			hasRevisited.Store(true)
		}
	})
	require.NotContains(t, m.run(t, "FROM two", 0, "three has not been migrated"), switchOffAdvice)
	assert.False(t, hasRevisited.Load(), "only the last command lists the finished buckets")
	m.from.put(t, "one/forgotten", "x")
	require.NotContains(t, m.run(t, "FROM three", 0, "one has leftovers"), switchOffAdvice)
	m.from.do(t, "DELETE", "one/forgotten", "", "")
	m.from.do(t, "DELETE", "one", "", "")
	m.run(t, "finish", 0, switchOffAdvice)
}

func TestMigrateEncryptedBucketsOfMinIO(t *testing.T) {
	s := newForeignStore(t, "minio")
	s.env = []string{"MINIO_UPDATE=off", "MINIO_CI_CD=1", "MINIO_BROWSER=off", "MINIO_ROOT_USER=" + s.access, "MINIO_ROOT_PASSWORD=" + s.secret,
		"MINIO_KMS_SECRET_KEY=old-key:" + strings.Repeat("A", 43) + "="}
	s.start("server data --address " + s.addr)
	m := s.rig()
	s.put(t, "busy", "")
	s.startUpload(t, "busy/half") // it must not keep the other buckets closed
	for bucket, config := range map[string]*sse.Configuration{"sse": sse.NewConfigurationSSES3(), "kms": sse.NewConfigurationSSEKMS("old-key")} {
		s.put(t, bucket, "")
		s.put(t, bucket+"/plain", "x")
		s.putParts(t, bucket+"/plain-parts")
		require.NoError(t, s.sdk(t).SetBucketEncryption(t.Context(), bucket, config))
		s.put(t, bucket+"/folder/", "")
		m.run(t, "FROM "+bucket, 0)
		for _, key := range []string{"plain", "plain-parts", "folder/"} {
			h, _ := m.to.do(t, "HEAD", bucket+"/"+key, "", "")
			require.Equal(t, config.Rules[0].Apply.SSEAlgorithm, h.Get("X-Amz-Server-Side-Encryption"), key)
		}
	}
	m.run(t, "verify --data", 0, "the same")
	m.run(t, "FROM busy", 1, `upload "half"`)
}
