package e2e

import (
	"bytes"
	"context"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/siege"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// TestUploadsThatSendLittleFillNoDisk attacks a small disk with uploads that announce much.
// All PUTs got 507 then, those of empty objects too.
func TestUploadsThatSendLittleFillNoDisk(t *testing.T) {
	longtest.Skip(t)
	srv, c, log := serveOnDisk(t, 1<<30)
	target, err := siege.Prepare(t.Context(), srv.S3, srv.Admin, srv.AccessKey, srv.SecretKey)
	require.NoError(t, err)
	attack, err := siege.Find("greedy-upload")
	require.NoError(t, err)
	attack.Connections = 100 // with a chunk of 8 MiB for each, three times the disk

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	attacked := make(chan siege.Report, 1)
	pause := time.NewTicker(100 * time.Millisecond)
	defer pause.Stop()
	go func() { attacked <- attack.Run(ctx, target.From("127.0.0.2")) }()
	for range 100 { // few, as replaced objects take space until the grace is over
		for _, size := range []int64{0, 100_000} {
			_, err := c.PutObject(t.Context(), "bucket", "key", bytes.NewReader(make([]byte, size)), size, minio.PutObjectOptions{DisableMultipart: true})
			require.NoError(t, err, "%s", log)
		}
		<-pause.C
	}
	cancel()
	require.NoError(t, attack.CheckTested(<-attacked))
}
