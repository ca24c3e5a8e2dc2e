package cluster_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/objectd/expiry"
	"catena/s3api"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/s3test"
)

// TestContract runs the complete contract tests over HTTP, on a backend with chains in memory.
func TestContract(t *testing.T) {
	longtest.Skip(t)
	b, mem := clustertest.NewBackend(clustertest.Config{})
	target := s3test.Serve(t, s3test.Options{Backend: b})
	target.Small = longtest.Short()
	s3test.Run(t, target)
	if n := mem.Open(); n != 0 {
		t.Errorf("%d chunks are still open", n)
	}
}

// TestRandomContractWithEncryption runs their random sequences with SSE-S3 for every object.
func TestRandomContractWithEncryption(t *testing.T) {
	longtest.Skip(t)
	b, _ := clustertest.NewBackend(clustertest.Config{})
	target := s3test.Serve(t, s3test.Options{Backend: b, API: func(c *s3api.Config) { c.EncryptAll = true }})
	s3test.RunRandom(t, target, 1)
}

// TestRandomExpiryOverHTTP runs the random sequences of the contract tests with lifecycle rules, which the real worker applies.
func TestRandomExpiryOverHTTP(t *testing.T) {
	longtest.Skip(t)
	for seed := range uint64(3) {
		e := &manualExpiry{}
		b, mem := clustertest.NewBackend(clustertest.Config{Now: e.Now})
		var err error
		e.worker, err = expiry.New(expiry.Config{Index: mem, Tablets: mem.Tablets, Now: e.Now})
		require.NoError(t, err)
		target := s3test.Serve(t, s3test.Options{Backend: b})
		target.Expiry = e
		s3test.RunRandom(t, target, seed)
		t.Cleanup(func() { require.Positive(t, removals(e.worker), "seed %d: nothing expired", seed) })
	}
}

// manualExpiry implements s3test.Expiry.
type manualExpiry struct {
	days   atomic.Int64
	worker *expiry.Worker
}

// Now starts at noon. Each day has an extra minute, so that no request arrives exactly at the end of a default retention.
func (e *manualExpiry) Now() time.Time {
	return time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC).Add(time.Duration(e.days.Load()) * (day + time.Minute))
}

func (e *manualExpiry) NextDay(t testing.TB) {
	e.days.Add(1)
	// A pass can make more due, for example a marker without versions.
	for last := int64(-1); last != removals(e.worker); {
		last = removals(e.worker)
		require.NoError(t, e.worker.Pass(ctx))
	}
}

func removals(w *expiry.Worker) int64 {
	s := w.Status()
	return s.Objects + s.Versions + s.Markers + s.Uploads
}
