package standby

import (
	"bytes"
	"io"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/objects"
)

// large is stored in a chunk, so its row can outlive it.
var large = bytes.Repeat([]byte("large"), 40<<10)

// fillLarge writes large objects to "data", and two versions in the mode Compliance to the new bucket "locked".
func (s *site) fillLarge() {
	t, ctx := s.t, s.t.Context()
	put := func(bucket string, o minio.PutObjectOptions) {
		o.SendContentMd5 = true
		_, err := s.s3.PutObject(ctx, bucket, "large", bytes.NewReader(large), int64(len(large)), o)
		require.NoError(t, err)
	}
	put("data", minio.PutObjectOptions{})
	require.NoError(t, s.s3.MakeBucket(ctx, "locked", minio.MakeBucketOptions{ObjectLocking: true}))
	for range 2 {
		put("locked", minio.PutObjectOptions{Mode: minio.Compliance, RetainUntilDate: time.Now().Add(time.Hour)})
	}
	s.put("locked", "large") // this version is small, and must stay the newest
}

func (s *site) removeChunks() (chains []chain.ChainID) {
	for _, bucket := range []string{"data", "locked"} {
		for it, err := range s.cfg.Backend.VersionRows(s.t.Context(), bucket) {
			require.NoError(s.t, err)
			for _, e := range it.Row.Layout.Extents {
				s.memory.RemoveChunk(e.Chunk)
				chains = append(chains, e.Chain)
			}
		}
	}
	require.NotEmpty(s.t, chains)
	return chains
}

// giveUpChunks has the effect of `catena lost accept` for all data chains.
func (s *site) giveUpChunks() {
	var losses chain.Losses
	for _, id := range s.removeChunks() {
		losses = append(losses, chain.Loss{Chain: id, Kind: chain.KindData, AtMs: time.Now().UnixMilli()})
	}
	s.losses.Store(&losses)
}

// readable returns the id, the lock and the size that can be read of each version, in the order of a listing.
func (s *site) readable(bucket string) (all [][3]any) {
	s.t.Helper()
	page, err := s.cfg.Backend.ListVersions(s.t.Context(), objects.ListVersions{Bucket: bucket, Max: tablet.MaxPage})
	require.NoError(s.t, err)
	for _, v := range page.Versions {
		o, err := s.cfg.Backend.Get(s.t.Context(), bucket, v.Key, v.VersionID)
		require.NoError(s.t, err)
		body, err := o.Range(s.t.Context(), 0, o.Info().Size)
		require.NoError(s.t, err, "%s/%s", bucket, v.Key)
		n, err := io.Copy(io.Discard, body)
		require.NoError(s.t, err)
		all = append(all, [3]any{v.VersionID, o.Info().Meta.Lock.Retention.Mode, n})
		require.NoError(s.t, body.Close())
		require.NoError(s.t, o.Close())
	}
	return all
}

func (s *site) requireReadableLike(source *site) {
	s.t.Helper()
	for _, bucket := range []string{"data", "locked"} {
		require.Equal(s.t, source.readable(bucket), s.readable(bucket))
	}
}

func (s *site) verifyData(bucket string) adminapi.ReplicationJob {
	s.t.Helper()
	return s.runJob(adminapi.ReplicationJobRequest{Action: adminapi.VerifyReplication, Bucket: bucket, Data: true})
}

// runJob starts a job, and follows it to its end.
func (s *site) runJob(in adminapi.ReplicationJobRequest) adminapi.ReplicationJob {
	s.t.Helper()
	for {
		job, err := s.cfg.Replications.Job(s.t.Context(), in)
		require.NoError(s.t, err)
		if job.IsDone {
			return job
		}
		in.Action, in.Job = adminapi.FollowJob, job.Job
	}
}

func newLargePair(t *testing.T) (a, b *site) {
	a, b = newPair(t, "small")
	a.fillLarge()
	b.awaitCopy(a)
	return a, b
}

func TestAStandbyGetsTheDataAgainThatItHasGivenUp(t *testing.T) {
	a, b := newLargePair(t)
	b.giveUpChunks()
	require.Zero(t, b.status().Standby.CompleteUpTo)
	b.awaitCopy(a)
	b.requireReadableLike(a)
}

func TestGoingBackReplacesTheDataThatTheOldSiteHasGivenUp(t *testing.T) {
	a, b := newLargePair(t)
	a.giveUpChunks()
	b.promote(adminapi.PromoteRequest{})
	a.goBack(b)
	a.requireReadableLike(b)
}

func TestDataThatBothSitesHaveGivenUpHasFailed(t *testing.T) {
	a, b := newLargePair(t)
	a.giveUpChunks()
	b.giveUpChunks()
	a.sendUntil(func() bool { return b.status().Standby.Except != nil })
	require.Equal(t, a.keys("locked"), b.keys("locked"), "a lost disk may return")
	require.Error(t, a.ChangeSource(t.Context(), adminapi.ChangeSource{Action: adminapi.HandOver}))
}

func TestVerifyingDataReplacesADamagedCopy(t *testing.T) {
	a, b := newLargePair(t)
	b.removeChunks()
	job := a.verifyData("data")
	require.Equal(t, []adminapi.ReplicationFinding{{Key: "large", Reason: "its copy is damaged"}}, job.Findings)
	require.Equal(t, a.readable("data"), b.readable("data"))
}

func TestALossDoesNotUnlockAnIntactCopy(t *testing.T) {
	a, b := newLargePair(t)
	b.giveUpChunks()
	b.awaitCopy(a)
	rec, err := b.cfg.Backend.BucketRecord(t.Context(), "locked")
	require.NoError(t, err)
	id := b.readable("locked")[1][0].(string)
	err = b.cfg.Backend.RemoveLost(inRun(t.Context(), rec.Migration.Run), "locked", "large", id)
	require.Equal(t, objects.KindLocked, objects.KindOf(err))
}
