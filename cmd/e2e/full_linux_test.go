package e2e

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

// TestFullDiskIsReported fills a small disk. PUTs are refused with 507, and status, log and metrics
// report the full disk. Deletes free space again.
func TestFullDiskIsReported(t *testing.T) {
	longtest.Skip(t)
	// Each store keeps one free segment after the deletes. The disk must have room for an upload beside these three.
	srv, c, log := serveOnDisk(t, 860<<20, "--release-grace", "1s")
	body := bytes.Repeat([]byte("catena fills"), 4<<20/12)
	put := func(i int) error {
		_, err := c.PutObject(t.Context(), "bucket", fmt.Sprint(i), bytes.NewReader(body), int64(len(body)), minio.PutObjectOptions{DisableMultipart: true})
		return err
	}
	// A store can find room for one more upload after its first refusal. The log must not have a warning for each of these.
	n := 0
	for refusals := 0; refusals < 60; {
		if err := put(n); err != nil {
			require.Equal(t, 507, minio.ToErrorResponse(err).StatusCode, "%v", err)
			refusals++
			continue
		}
		n, refusals = n+1, 0
		require.Less(t, n, 200, "the disk is never full")
	}

	until := time.Now().Add(time.Minute)
	for status(t, srv).Full == 0 {
		require.True(t, time.Now().Before(until), "status does not report the full disk\n%s", log)
		time.Sleep(100 * time.Millisecond)
	}
	out, err := operate(t, srv, "status", "--verbose")
	require.NoError(t, err)
	for _, want := range []string{" full. Files can be read, but uploads can fail", "delete files from buckets", "full 45"} {
		require.Contains(t, out, want)
	}
	out, err = operate(t, srv, "status")
	require.NoError(t, err)
	require.Regexp(t, `^Disks? .* full\. .*Files can be read, but uploads can fail\.\n(?s:.*)  Next: `, out)
	for _, s := range status(t, srv).Stores {
		require.LessOrEqual(t, s.Space.Used+s.Space.Free+s.Space.Kept, s.Space.Total)
	}
	full, err := srv.Metric(t.Context(), "catena_master_chains_full")
	require.NoError(t, err)
	require.EqualValues(t, 45, full)
	require.Contains(t, log.String(), `"level":"WARN","msg":"store full`)
	require.Less(t, strings.Count(log.String(), `"status":507`), 30, "at most one line per second")

	for i := range n {
		require.NoError(t, c.RemoveObject(t.Context(), "bucket", fmt.Sprint(i), minio.RemoveObjectOptions{}), "deletes work on a full disk")
	}
	until = time.Now().Add(time.Minute)
	for put(n) != nil {
		require.True(t, time.Now().Before(until), "deletes free no space\n%s", log)
		time.Sleep(200 * time.Millisecond)
	}
}
