package e2e

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/signer"
	"github.com/stretchr/testify/require"
)

// TestDocumentsTakeLittleMemory sends 60 concurrent DeleteObjects requests of 4 MB, first with
// 380,000 attributes on one element, then with the maximum number of keys.
func TestDocumentsTakeLittleMemory(t *testing.T) {
	longtest.Skip(t)
	srv := serve(t, false)
	require.NoError(t, clientOf(t, srv).MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}))
	checkLeaderStayed := watchLeader(t, srv)
	idle, err := srv.Metric(t.Context(), "process_resident_memory_bytes")
	require.NoError(t, err)
	for _, c := range []struct {
		name, body string
		want       int
		most       float64 // bytes of memory
	}{
		{"attributes", "<Delete><Object " + strings.Repeat(`aa="" b="" `, 380_000) + "></Object></Delete>", http.StatusBadRequest, 100 * mib},
		{"keys", manyKeys(), http.StatusOK, 512 * mib},
	} {
		c.body = c.body[:min(len(c.body), 4<<20)]
		began := time.Now()
		peak := peakMemory(t, srv, func() {
			var wg sync.WaitGroup
			var answered, ended atomic.Int64
			for range 60 {
				wg.Go(func() {
					status, err := deleteObjects(t.Context(), srv, c.body)
					switch {
					case err == nil && status == c.want:
						answered.Add(1)
					case err != nil || status == http.StatusBadRequest:
						// On a busy machine, this process may send its request or read its response too
						// slowly. The server then ends the request in favor of others.
						ended.Add(1)
					case status != http.StatusServiceUnavailable: // SlowDown
						t.Errorf("%s: %d", c.name, status)
					}
				})
			}
			wg.Wait()
			t.Logf("%s: %d of 60 answered %d", c.name, answered.Load(), c.want)
			if answered.Load() == 0 || ended.Load() > 10 {
				t.Errorf("%s: %d of 60 answered %d, %d ended", c.name, answered.Load(), c.want, ended.Load())
			}
		})
		t.Logf("%s: %s, %.0f MiB above the %.0f of the idle server", c.name, time.Since(began).Round(time.Millisecond), (peak-idle)/mib, idle/mib)
		require.Less(t, peak-idle, c.most, c.name)
	}
	checkLeaderStayed()
	noErrors(t, srv.Log.(*tail))
}

// watchLeader returns a function that checks that the current leader has not stepped down.
func watchLeader(t *testing.T, srv *harness.Server) (check func()) {
	log := srv.Log.(*tail)
	require.Eventually(t, func() bool { return log.Elections() > 0 }, time.Minute, 10*time.Millisecond)
	before := log.Elections()
	return func() {
		require.NotEmpty(t, status(t, srv).Leader)
		require.Equal(t, before, log.Elections(), "the leader has stepped down")
	}
}

// manyKeys returns a document with 1,000 keys of 1 KiB. Escaping makes them longer in the response.
func manyKeys() string {
	var b strings.Builder
	b.WriteString("<Delete>")
	for i := range 1000 {
		fmt.Fprintf(&b, "<Object><Key>%04d%s</Key></Object>", i, strings.Repeat("'", 1020))
	}
	b.WriteString("</Delete>")
	return b.String()
}

func deleteObjects(ctx context.Context, srv *harness.Server, doc string) (int, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, srv.Endpoint()+"/bucket?delete=", strings.NewReader(doc))
	if err != nil {
		return 0, err
	}
	sum, hash := md5.Sum([]byte(doc)), sha256.Sum256([]byte(doc))
	req.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	req.Header.Set("X-Amz-Content-Sha256", hex.EncodeToString(hash[:]))
	resp, err := http.DefaultClient.Do(signer.SignV4(*req, srv.AccessKey, srv.SecretKey, "", "us-east-1"))
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	_, err = io.Copy(&bytes.Buffer{}, resp.Body)
	return resp.StatusCode, err
}

// peakMemory returns the peak memory of the server while work runs.
func peakMemory(t *testing.T, srv *harness.Server, work func()) (peak float64) {
	t.Helper()
	done := make(chan struct{})
	go func() { defer close(done); work() }()
	for {
		if now, err := srv.Metric(t.Context(), "process_resident_memory_bytes"); err == nil {
			peak = max(peak, now)
		}
		select {
		case <-done:
			return peak
		case <-time.After(20 * time.Millisecond):
		}
	}
}
