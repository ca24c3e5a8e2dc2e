package cluster_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/s3api/checksum"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// The ciphertext of such a part ends in a chunk of 4 KiB.
func TestEncryptedPartsOfAWholeChunkAreCodedAndCloned(t *testing.T) {
	f, part := newFixture(t, withCoding(true), defaultSizes), noise(1, chain.MaxChunk)
	f.putWith(sseS3, "k", part, part)
	written := f.mem.Written()
	_, err := f.Copy(ctx, copyOf("k", sseS3, "twin", sseS3))
	require.NoError(t, err)
	require.Equal(t, written, f.mem.Written())
	require.Empty(t, f.unconverted())
	f.stored("twin", ia, chain.DefaultCode)
	f.sameWith(sseS3, "twin", part, part)
}

// Sealed checksums and data keys give manifests their largest size. The object is imported, because its parts may then be small.
func TestCopiesOfCopiesOfManyEncryptedParts(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	const partSize = 200
	for _, n := range []int{tablet.MaxRowParts + 1, tablet.MaxParts} {
		f, data := newFixture(t, func(c *cluster.Config) { c.Inline, c.ChunkSize = 1, 5*partSize }), noise(1, n*partSize)
		require.NoError(t, f.SetVersioning(ctx, "b", objects.VersioningEnabled))
		run, err := f.BeginMigration(ctx, cluster.NewMigration{Bucket: "b", Owner: "me"})
		require.NoError(t, err)
		importing := objects.WithImport(ctx, objects.Import{Run: run})
		u, err := f.CreateUpload(importing, objects.CreateUpload{Bucket: "b", Key: "k", Meta: objects.Meta{Encryption: sseKMS}, Algorithm: checksum.SHA512})
		require.NoError(t, err)
		q := objects.Complete{Bucket: "b", Key: "k", UploadID: u.ID, Size: -1}
		for part := range slices.Chunk(data, partSize) {
			b := newBody(part)
			b.alg = checksum.SHA512
			p, err := f.PutPart(importing, objects.PutPart{Bucket: "b", Key: "k", UploadID: u.ID, Number: len(q.Parts) + 1}, b)
			require.NoError(t, err)
			q.Parts = append(q.Parts, objects.CompletePart{Number: p.Number, ETag: p.ETag})
		}
		version := &objects.ImportedVersion{ID: "v", Modified: time.Unix(1, 0), ETag: "e"}
		_, err = f.Complete(objects.WithImport(ctx, objects.Import{Run: run, Version: version}), q)
		require.NoError(t, err)
		require.NoError(t, f.FinishMigration(ctx, "b", run))
		want := f.parts("k")
		require.Len(t, want, n)
		for _, e := range []objects.Encryption{sseKMS, sseKMS, sseS3} {
			_, err = f.Copy(ctx, copyOf("k", sseKMS, "k", e))
			require.NoError(t, err)
			require.NoError(t, f.Revive(ctx, objects.Revive{Bucket: "b", Key: "k"}))
			f.sameWith(e, "k", data)
			require.Equal(t, want, f.parts("k"))
		}
	}
}
