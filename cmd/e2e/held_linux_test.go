package e2e

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/siege"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// TestHeldUploadsDoNotKeepADiskFull fills a small disk with uploads that send all but their last
// bytes. All PUTs got 507 then, until the attackers gave up.
func TestHeldUploadsDoNotKeepADiskFull(t *testing.T) {
	longtest.Skip(t)
	srv, c, log := serveOnDisk(t, 1<<30, "--body-timeout", "10m") // so that no timeout frees the space
	target, err := siege.Prepare(t.Context(), srv.S3, srv.Admin, srv.AccessKey, srv.SecretKey)
	require.NoError(t, err)
	attack, err := siege.Find("held-upload")
	require.NoError(t, err)
	attack.Connections, attack.PerSecond = 80, 12 // enough to fill the disk soon
	attack.Pause = time.Hour                      // an upload that ended is not replaced, so the disk is not filled again

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	attacked := make(chan siege.Report, 1)
	go func() { attacked <- attack.Run(ctx, target.From("127.0.0.2")) }()
	put := func(key string, size int64) error {
		_, err := c.PutObject(t.Context(), "bucket", key, bytes.NewReader(make([]byte, size)), size, minio.PutObjectOptions{DisableMultipart: true})
		return err
	}
	pause := time.NewTicker(100 * time.Millisecond)
	defer pause.Stop()
	for put("small", 100_000) == nil {
		<-pause.C
	}
	full := time.Now()
	// With three copies, these take a seventh of the disk. The logs and reserves of three stores, and
	// the unused ends of their segments, can take more than half.
	for i := range 3 {
		for err := put(fmt.Sprint(i), 16*mib); err != nil; err = put(fmt.Sprint(i), 16*mib) {
			require.Contains(t, []int{503, 507}, minio.ToErrorResponse(err).StatusCode, "%v", err)
			require.Less(t, time.Since(full), 2*time.Minute, "%d PUTs have succeeded\n%s", i, log)
			<-pause.C
		}
		t.Logf("PUT %d has succeeded after %s", i, time.Since(full))
	}
	cancel()
	t.Log(<-attacked)
}
