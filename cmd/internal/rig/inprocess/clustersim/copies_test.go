package clustersim

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/load"
	"catena/s3api/objects"
)

// Regression: a new disk got a full copy of each overlapping range of an object. It could need any multiple of the space
// of the disk that it replaced, and was then filled and emptied forever.
func TestOverlappingCopiesTakeNoMoreSpaceOnANewDisk(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	const size, copies = 1 << 20, 30
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{ChunkSize: size, SegmentSize: 2 * size})
		require.NoError(t, c.Start(ctx))
		p := c.Process()
		require.NoError(t, newLedger().Prepare(ctx, p))
		content := Content(1, size)
		_, err := p.Put(ctx, "ledger", "source", content, objects.Condition{})
		require.NoError(t, err)
		for i := range int64(copies) {
			copyRange(t, p, fmt.Sprint(i), i, size-copies)
		}
		_, err = p.Backend.Delete(ctx, objects.Delete{Bucket: "ledger", Key: "source"})
		require.NoError(t, err)

		require.NoError(t, c.Stop())
		old := c.Disks()[0]
		used := old.mem.Used()
		replacement, err := c.Replace(old)
		require.NoError(t, err)
		require.NoError(t, c.Start(ctx))
		p = c.Process()
		require.NoError(t, p.WaitReplicated(ctx))
		require.Less(t, replacement.mem.Used(), used*3/2)
		for i := range copies {
			_, got, err := p.Get(ctx, "ledger", fmt.Sprint(i))
			require.NoError(t, err)
			require.Equal(t, load.ETag(content[i:i+size-copies]), load.ETag(got), "copy %d", i)
		}
		require.NoError(t, c.Stop())
	})
}

// copyRange creates an object from a range of the object "source".
func copyRange(t *testing.T, p *Process, key string, offset, length int64) {
	t.Helper()
	ctx := p.Context()
	up, err := p.Backend.CreateUpload(ctx, objects.CreateUpload{Bucket: "ledger", Key: key})
	require.NoError(t, err)
	part, err := p.Backend.CopyPart(ctx, objects.CopyPart{
		PutPart:      objects.PutPart{Bucket: "ledger", Key: key, UploadID: up.ID, Number: 1},
		SourceBucket: "ledger", SourceKey: "source", Offset: offset, Length: length,
	})
	require.NoError(t, err)
	parts := []objects.CompletePart{{Number: 1, ETag: part.ETag}}
	_, err = p.Backend.Complete(ctx, objects.Complete{Bucket: "ledger", Key: key, UploadID: up.ID, Parts: parts, Size: -1})
	require.NoError(t, err)
}
