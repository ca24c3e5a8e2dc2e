package widening

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
	"catena/s3api/objects"
)

const versionSize = 4 << 20

func contentOf(n int) []byte { return load.Content{Seed: uint64(n + 1), Size: versionSize}.Bytes() }

// write runs a client until stop is called.
func (s *server) write(l *load.Load) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var client sync.WaitGroup
	client.Go(func() { l.Run(ctx, s.gateway()) })
	return func() {
		cancel()
		client.Wait()
	}
}

// beginUpload stores the only part of an upload, and returns a function that completes it.
func (s *server) beginUpload(bucket, key string, part []byte) (complete func()) {
	ctx := s.t.Context()
	c, err := minio.NewCore(s.opts.S3, &minio.Options{Creds: credentials.NewStaticV4(s.opts.AccessKey, s.opts.SecretKey, ""), Region: "us-east-1"})
	require.NoError(s.t, err)
	id, err := c.NewMultipartUpload(ctx, bucket, key, minio.PutObjectOptions{})
	require.NoError(s.t, err)
	stored, err := c.PutObjectPart(ctx, bucket, key, id, 1, bytes.NewReader(part), int64(len(part)), minio.PutObjectPartOptions{})
	require.NoError(s.t, err)
	return func() {
		_, err := c.CompleteMultipartUpload(ctx, bucket, key, id, []minio.CompletePart{{PartNumber: 1, ETag: stored.ETag}}, minio.PutObjectOptions{})
		require.NoError(s.t, err)
	}
}

// addStores adds directories, and waits until the masters use them.
func (s *server) addStores(dirs []string) {
	for _, dir := range dirs {
		s.run("store add " + dir)
		s.opts.Dirs = append(s.opts.Dirs, dir)
	}
	s.await("the new stores serve", func(st adminapi.Status) bool {
		return len(st.Stores) == len(s.opts.Dirs) && !slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return !s.Serves() || s.Space == nil })
	})
}

// awaitConverted waits until nothing is left to convert, and the chunks take at most this many bytes for each coded one.
func (s *server) awaitConverted(overhead float64) {
	s.t.Helper()
	st := s.await("the conversion has ended", func(st adminapi.Status) bool {
		o := st.Coding.Objects
		return o != nil && o.ToCode.Objects == 0 && st.Coding.MarkingBuckets == 0
	})
	// A kill leaves a few orphans, and one bucket keeps its copies.
	limit := int64(overhead*float64(st.Coding.Objects.Coded.Bytes)) + 6*versionSize
	st = s.await("the old chunks are gone", func(st adminapi.Status) bool { return chunkBytes(st) < limit && st.Below == 0 })
	s.t.Logf("%d MiB of chunks for %d MiB of coded objects", chunkBytes(st)>>20, st.Coding.Objects.Coded.Bytes>>20)
}

func chunkBytes(st adminapi.Status) (sum int64) {
	for _, s := range st.Stores {
		if s.Space != nil {
			sum += s.Space.ChunkBytes
		}
	}
	return sum
}

// A mirror grows to four disks with 2+2, and then to six with 4+2.
func TestAServerWidensItsCodeWhileItServes(t *testing.T) {
	dirs, ctx := harness.Dirs(t.TempDir(), 6), t.Context()
	s := newServer(t, harness.Options{Dirs: dirs[:2:2], Args: []string{"--tablets=2", "--release-grace=2s", "--conversion-rate=12MiB"}})
	for _, bucket := range []string{"versions", "busy", "scratch"} {
		require.NoError(t, s.gateway().MakeBucket(ctx, bucket))
	}
	versions := s.gateway().Versions()
	require.NoError(t, versions.SetVersioning(ctx, "versions", objects.VersioningEnabled))
	var ids []string
	for n := range 30 {
		id, err := versions.Put(ctx, "versions", fmt.Sprint("key", n/3), contentOf(n), objects.Lock{})
		require.NoError(t, err)
		ids = append(ids, id)
	}
	require.NoError(t, s.gateway().Put(ctx, "scratch/key", contentOf(0)))
	complete := s.beginUpload("versions", "early", contentOf(99))
	s.refuses("coding enable --convert", "no code holds more than copies")
	s.refuses("coding enable --convert --default=false", "default")
	require.NotContains(t, s.run("status"), "layout apply")

	s.addStores(dirs[2:4])
	require.Contains(t, s.run("coding enable --convert --dry-run"), "the index get 3 copies")
	st := s.await("a status", func(adminapi.Status) bool { return true })
	require.Nil(t, st.Coding)
	require.Equal(t, 2, st.Factor)

	l := load.New(load.Config{Buckets: []string{"busy"}, Seed: 74, Clients: []load.Client{{
		Mix: load.Mix{load.Put: 3, load.Get: 1}, OwnKeys: 4, Timeout: time.Minute,
		Size:  func(*rand.Rand) int64 { return chain.MinCoded },
		Pause: func(*rand.Rand, time.Duration) time.Duration { return 200 * time.Millisecond },
	}}})
	stop := s.write(l)
	t.Log(s.run("coding enable --convert"))
	s.await("the conversion waits for the upload", func(st adminapi.Status) bool { return len(st.Coding.Waits) > 0 })
	require.Contains(t, s.run("coding"), "1 unfinished upload in bucket versions")
	s.refuses("coding convert versions --to STANDARD", "still being converted to 2+2")
	complete()
	s.awaitConverted(2)
	stop()
	require.Zero(t, l.Verdict().Failed, l.Verdict().LastFailure)

	s.run("coding bucket scratch --default replicated")
	s.addStores(dirs[4:])
	require.Contains(t, s.run("status --verbose --wait 5m"), "catena layout apply", "a healthy server has the note")
	stop = s.write(l)
	require.Contains(t, s.run("coding enable --convert"), "stay as they are: scratch")
	s.Kill() // before any version is marked
	s.start()
	s.await("versions wait", func(st adminapi.Status) bool { return st.Coding.Objects != nil && st.Coding.Objects.ToCode.Objects > 0 })
	require.NoError(t, s.Poll(ctx, "some are converted", patience, func(ctx context.Context) error {
		n, err := s.Metric(ctx, "catena_store_conversion_versions_total")
		if err == nil && n < 3 {
			err = fmt.Errorf("only %v", n)
		}
		return err
	}))
	s.Kill()
	s.start()
	s.awaitConverted(1.5)
	stop()
	require.Contains(t, s.run("object versions early"), "4+2")
	require.Contains(t, s.run("object scratch key"), "2+2")
	require.Contains(t, s.run("coding enable --convert"), "The code 4+2 is already enabled")
	require.NotContains(t, s.run("status --wait 5m"), "layout apply")

	require.NoError(t, s.Stop(time.Minute))
	for _, dir := range []string{dirs[0], dirs[5]} {
		require.NoError(t, os.RemoveAll(dir))
	}
	s.start()
	for n, id := range ids {
		got, err := versions.Get(ctx, "versions", fmt.Sprint("key", n/3), id)
		require.NoError(t, err)
		require.True(t, bytes.Equal(contentOf(n), got.Body), "version %d", n)
	}
	got, err := s.gateway().Get(ctx, "versions/early")
	require.NoError(t, err)
	require.True(t, bytes.Equal(contentOf(99), got))
	require.NoError(t, l.Check(ctx, s.gateway()))
}
