package cluster_test

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/s3api/cluster"
	"catena/s3api/objects"
	"catena/s3api/quota"
)

func defaultSizes(c *cluster.Config) { c.Inline, c.ChunkSize, c.ReadPiece = 0, 0, 0 }

func TestSmallEncryptedObjectsAllocateNoPackage(t *testing.T) {
	longtest.SkipRace(t) // in which a sync.Pool drops items
	const rounds = 200
	f := newFixture(t, defaultSizes)
	allocated := func(e objects.Encryption) int64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range rounds {
			f.putWith(e, "k", large[:100])
			f.sameWith(e, "k", large[:100])
		}
		runtime.ReadMemStats(&after)
		return int64(after.TotalAlloc-before.TotalAlloc) / rounds
	}
	require.Less(t, allocated(sseS3)-allocated(unencrypted), int64(tablet.PackageSize/2))
}

// readLog records the ranges that are read from chunks.
type readLog struct {
	cluster.Chunks
	reads, unaligned int
}

func (l *readLog) Read(ctx context.Context, e tablet.Extent, p []byte, off uint32) ([]byte, error) {
	const block = 64 << 10
	l.reads++
	if end := off + uint32(len(p)); off%block != 0 || end%block != 0 && end != e.Length {
		l.unaligned++
	}
	return l.Chunks.Read(ctx, e, p, off)
}

// A store allocates and copies a range that does not consist of whole blocks.
func TestCiphertextIsReadInWholeBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // in which every client is fast
		var logs [2]readLog
		for i, e := range []objects.Encryption{unencrypted, sseC} {
			f := newFixture(t, defaultSizes, func(c *cluster.Config) { logs[i].Chunks, c.Chunks = c.Chunks, &logs[i] })
			f.putWith(e, "k", fullPart)
			f.sameWith(e, "k", fullPart)
		}
		require.Equal(t, logs[0].reads, logs[1].reads)
		require.Zero(t, logs[1].unaligned)
	})
}

func TestQuotasCountPlaintext(t *testing.T) {
	for _, excess := range []int64{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Hour) // lets the last measurement end
			f := newFixture(t)
			quotas, err := quota.New(quota.Config{
				Backend: f.Cluster, ReleaseGrace: time.Hour, AccountName: func(owner string) string { return owner },
				Limits: func(_, _ string) (int64, int64) { return 0, int64(len(large)) + quota.RowBytes - excess },
			})
			require.NoError(t, err)
			claim := quotas.Begin("me", "b")
			defer claim.End()
			_, err = f.Put(quota.NewContext(ctx, claim), objects.Put{Bucket: "b", Key: "k", Meta: objects.Meta{Encryption: sseC}}, newBody(large))
			require.Equal(t, excess > 0, err != nil, "%v", err)
		})
	}
}

// watchedBody calls a function before each read.
type watchedBody struct {
	objects.Body
	before func()
}

func (b watchedBody) Read(p []byte) (int, error) {
	b.before()
	return b.Body.Read(p)
}

func TestAWaitingUploadIsChargedForItsPackage(t *testing.T) {
	f := newFixture(t)
	for _, data := range [][]byte{large[:1], large} {
		b := watchedBody{newBody(data), func() { require.GreaterOrEqual(t, f.HoldMemory(), int64(tablet.PackageSize)) }}
		_, err := f.Put(ctx, objects.Put{Bucket: "b", Key: "k", Meta: objects.Meta{Encryption: sseS3}}, b)
		require.NoError(t, err)
		require.Zero(t, f.HoldMemory())
	}
}
