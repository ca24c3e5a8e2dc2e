package server

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/wiring"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
)

func TestConfiguredBucketOfAnotherAccountIsReported(t *testing.T) {
	var log bytes.Buffer
	srv := &server{System: wiring.New(wiring.Config{})}
	srv.Log, srv.Config.Buckets = slog.New(slog.NewTextHandler(&log, nil)), []string{"taken", "mine"}
	srv.Backend, _ = clustertest.NewBackend(clustertest.Config{})
	for name, owner := range map[string]string{"taken": "other", "mine": srv.Keys.FirstAccount()} {
		_, err := srv.Backend.CreateBucket(t.Context(), objects.Bucket{Name: name, Owner: owner})
		require.NoError(t, err)
	}
	(&gateway{srv: srv}).makeBuckets(t.Context())
	require.Regexp(t, `^.*level=ERROR .*another account.*bucket=taken.*\n$`, log.String())
}
