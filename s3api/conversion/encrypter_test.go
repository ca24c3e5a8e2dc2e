package conversion

import (
	"bytes"
	"context"
	"crypto/md5"
	"fmt"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/iam"
	"catena/s3api/kms"
	"catena/s3api/objects"
)

const versions = 100

var (
	content  = bytes.Repeat([]byte("plain"), 100)
	ownKey   = kms.Key{Account: iam.AccountID("me"), Name: "own"}
	underOwn = objects.Encryption{Mode: objects.SSEKMS, KeyName: ownKey.Name}
)

type contentBody struct{ *bytes.Reader }

func (b contentBody) Finish() (objects.Digests, error) {
	return objects.Digests{Size: b.Size(), MD5: md5.Sum(content)}, nil
}

// jobFixture has a bucket "b" with unencrypted versions, a delete marker and a new job.
type jobFixture struct {
	*testing.T
	store *cluster.Cluster
	mem   *clustertest.Memory
}

func withJob(t *testing.T, test func(*jobFixture)) {
	synctest.Test(t, func(t *testing.T) {
		f, ctx := &jobFixture{T: t}, t.Context()
		f.store, f.mem = clustertest.NewBackend(clustertest.Config{}, func(c *cluster.Config) { c.Inline = 1 })
		_, err := f.store.CreateBucket(ctx, objects.Bucket{Name: "b", Owner: "me"})
		require.NoError(t, err)
		require.NoError(t, f.store.SetVersioning(ctx, "b", objects.VersioningEnabled))
		for i := range versions {
			_, err := f.store.Put(ctx, objects.Put{Bucket: "b", Key: fmt.Sprint(i % 7)}, contentBody{bytes.NewReader(content)})
			require.NoError(t, err)
		}
		_, err = f.store.Delete(ctx, objects.Delete{Bucket: "b", Key: "3"})
		require.NoError(t, err)
		_, err = f.mem.Keys.Create(ctx, ownKey)
		require.NoError(t, err)
		_, err = StartEncryption(ctx, f.store, "b", underOwn)
		require.NoError(t, err)
		test(f)
	})
}

// run runs new Encrypters for some time, each at about a version a second. They end without storing anything, as in a crash.
func (f *jobFixture) run(gateways int, d time.Duration) EncryptionJob {
	ctx, cancel := context.WithTimeout(f.Context(), d)
	defer cancel()
	var wg sync.WaitGroup
	for range gateways {
		wg.Go(func() { NewEncrypter(EncrypterConfig{Store: f.store, BytesPerSecond: stepBytes}).Run(ctx) })
	}
	wg.Wait()
	job, err := loadJob(f.Context(), f.store, "b")
	require.NoError(f, err)
	return job.EncryptionJob
}

// encrypted reads the encrypted versions, and returns their number.
func (f *jobFixture) encrypted() (n int) {
	page, err := f.store.ListVersions(f.Context(), objects.ListVersions{Bucket: "b", Max: passPage})
	require.NoError(f, err)
	for _, v := range page.Versions {
		if v.IsMarker {
			continue
		}
		o, err := f.store.Get(f.Context(), "b", v.Key, v.VersionID)
		require.NoError(f, err)
		if o.Info().Meta.Encryption.KeyName == ownKey.Name {
			n++
			r, err := o.Range(f.Context(), 0, v.Size)
			require.NoError(f, err)
			got, err := io.ReadAll(r)
			require.NoError(f, err)
			require.Equal(f, content, got)
			require.NoError(f, r.Close())
		}
		require.NoError(f, o.Close())
	}
	return n
}

func TestJobContinuesAfterCrashes(t *testing.T) {
	withJob(t, func(f *jobFixture) {
		job := f.run(1, settleTime)
		require.Zero(f, f.encrypted())
		for job.Finished.IsZero() {
			again, err := StartEncryption(f.Context(), f.store, "b", underOwn)
			require.NoError(f, err)
			require.Equal(f, job, again)
			job = f.run(2, 50*time.Second)
			require.Greater(f, job.Checked, again.Checked)
		}
		require.Equal(f, versions, f.encrypted())
		require.Equal(f, []int64{versions, versions, job.Bytes, 0}, []int64{job.Versions, job.Checked, job.CheckedBytes, job.Failed})
	})
}

func TestOneGatewayRunsAJob(t *testing.T) {
	withJob(t, func(f *jobFixture) {
		require.EqualValues(f, versions, f.run(3, 5*time.Minute).Encrypted)
		require.Equal(f, versions, f.mem.Arrived("Convert"))
	})
}

func TestJobWaitsForItsKeyAndPassesDamage(t *testing.T) {
	withJob(t, func(f *jobFixture) {
		f.mem.RemoveChunk(f.mem.ChunkIDs()[0])
		_, err := f.mem.Keys.SetDisabled(f.Context(), ownKey, true)
		require.NoError(f, err)
		_, err = StartEncryption(f.Context(), f.store, "b", underOwn)
		require.Equal(f, objects.KindKeyDisabled, objects.KindOf(err))
		job := f.run(1, time.Minute)
		require.Contains(f, job.Error, "disabled")
		require.Zero(f, job.Checked)

		_, err = f.mem.Keys.SetDisabled(f.Context(), ownKey, false)
		require.NoError(f, err)
		job = f.run(1, 5*time.Minute)
		require.Empty(f, job.Error)
		require.NotZero(f, job.Finished)
		require.EqualValues(f, 1, job.Failed)
		require.Equal(f, versions-1, f.encrypted())
	})
}

func TestStoppedJobStaysStopped(t *testing.T) {
	withJob(t, func(f *jobFixture) {
		stopped := make(chan error, 1)
		time.AfterFunc(40*time.Second, func() { stopped <- StopEncryption(f.Context(), f.store, "b") })
		require.Zero(f, f.run(2, 5*time.Minute))
		require.NoError(f, <-stopped)
		require.InDelta(f, 25, f.encrypted(), 15)
	})
}
