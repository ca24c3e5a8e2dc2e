package cluster_test

import (
	"context"
	"crypto/sha512"
	"encoding/base64"
	"io"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/s3api/checksum"
	"catena/s3api/cluster"
	"catena/s3api/objects"
	"catena/s3api/s3test"
)

// paddingIndex enlarges each part to size bytes. It puts extents of a missing chunk before the bytes that were uploaded.
type paddingIndex struct {
	cluster.Index
	size int64
}

func (x *paddingIndex) Do(ctx context.Context, owner []byte, cmd tablet.Command) (tablet.Answer, error) {
	if a, ok := cmd.Action.(*tablet.PutPart); ok {
		padded, missing := *a, x.size-a.Part.Size
		extent := func(n int64) tablet.Extent {
			return tablet.Extent{Chain: 1, Chunk: chain.ChunkID{Blob: chain.BlobID{1}}, Length: uint32(n)}
		}
		padded.Part.Size = x.size
		padded.Part.Layout.Extents = append([]tablet.Extent{extent(missing / 2), extent(missing - missing/2)}, a.Part.Layout.Extents...)
		cmd.Action = &padded
	}
	return x.Index.Do(ctx, owner, cmd)
}

// serve returns a client for an endpoint with the fixture as its backend.
func (f *fixture) serve() *minio.Core {
	target := s3test.Serve(f.t, s3test.Options{Backend: f.Cluster})
	client, err := minio.NewCore(strings.TrimPrefix(target.Endpoint, "http://"), &minio.Options{
		Creds: credentials.NewStaticV4(target.AccessKey, target.SecretKey, ""), Region: "us-east-1", MaxRetries: 1,
	})
	require.NoError(f.t, err)
	return client
}

// TestLargestObject completes and reads an object of 10,000 parts of 5 GiB with the longest checksum. So the XML, the command
// and the manifest have their largest sizes.
func TestLargestObject(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	const partSize, size = 5 << 30, int64(tablet.MaxParts) * (5 << 30)
	index := &paddingIndex{size: partSize}
	f := newFixture(t, func(c *cluster.Config) { index.Index, c.Index, c.Inline = c.Index, index, 1 })
	client := f.serve()
	require.NoError(t, client.MakeBucket(ctx, "big", minio.MakeBucketOptions{}))
	u, err := f.CreateUpload(ctx, objects.CreateUpload{Bucket: "big", Key: "k", Algorithm: checksum.SHA512})
	require.NoError(t, err)
	parts, sums := make([]minio.CompletePart, tablet.MaxParts), make([]byte, tablet.MaxParts*sha512.Size)
	putPart := func(n int) {
		b := newBody(noise(uint64(n), 8))
		b.alg = checksum.SHA512
		p, err := f.PutPart(ctx, objects.PutPart{Bucket: "big", Key: "k", UploadID: u.ID, Number: n}, b)
		require.NoError(t, err)
		parts[n-1] = minio.CompletePart{PartNumber: n, ETag: `"` + p.ETag + `"`, ChecksumSHA512: p.Checksum.Base64()}
		copy(sums[(n-1)*sha512.Size:], p.Checksum.Sum)
	}
	for n := 1; n < tablet.MaxParts; n++ {
		putPart(n)
	}
	index.size = partSize + 1
	putPart(tablet.MaxParts)
	_, err = client.CompleteMultipartUpload(ctx, "big", "k", u.ID, parts, minio.PutObjectOptions{})
	require.Equal(t, "EntityTooLarge", minio.ToErrorResponse(err).Code, "%v", err)
	index.size = partSize
	putPart(tablet.MaxParts)
	composite := sha512.Sum512(sums)
	for range 2 { // a repeated completion reads the manifest
		done, err := client.CompleteMultipartUpload(ctx, "big", "k", u.ID, parts, minio.PutObjectOptions{})
		require.NoError(t, err)
		require.Equal(t, base64.StdEncoding.EncodeToString(composite[:])+"-10000", done.ChecksumSHA512)
	}

	list, err := client.ListObjectsV2("big", "", "", "", "", 1)
	require.NoError(t, err)
	require.Equal(t, size, list.Contents[0].Size)
	usage, err := f.Usage(ctx, "big")
	require.NoError(t, err)
	require.Equal(t, size, usage.Bytes)
	last, err := client.StatObject(ctx, "big", "k", minio.StatObjectOptions{PartNumber: tablet.MaxParts, Checksum: true})
	require.NoError(t, err)
	require.EqualValues(t, partSize, last.Size)
	require.Equal(t, parts[tablet.MaxParts-1].ChecksumSHA512, last.ChecksumSHA512)
	for _, n := range []int{1, 1025, tablet.MaxParts} {
		var opts minio.GetObjectOptions
		require.NoError(t, opts.SetRange(int64(n)*partSize-8, int64(n)*partSize-1))
		body, _, _, err := client.GetObject(ctx, "big", "k", opts)
		require.NoError(t, err)
		got, err := io.ReadAll(body)
		require.NoError(t, err)
		require.NoError(t, body.Close())
		require.Equal(t, noise(uint64(n), 8), got, "the end of part %d", n)
	}
}
