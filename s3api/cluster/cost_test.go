package cluster_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
	"catena/s3api/stage"
)

// partCounter counts the part rows that queries return.
type partCounter struct {
	cluster.Index
	parts int
}

func (c *partCounter) Query(ctx context.Context, owner []byte, q tablet.Query) (tablet.Result, error) {
	res, err := c.Index.Query(ctx, owner, q)
	c.parts += len(res.Parts)
	if res.Object != nil {
		c.parts += len(res.Object.Resolved)
	}
	return res, err
}

// A short request for an upload or object with many parts used to read all of them.
func TestShortRequestsReadFewParts(t *testing.T) {
	counter := &partCounter{}
	f := newFixture(t, func(c *cluster.Config) { counter.Index, c.Index = c.Index, counter })
	const many = 200
	part := make([]byte, 5<<20)
	first, err := f.CreateUpload(ctx, objects.CreateUpload{Bucket: "b", Key: "src"})
	require.NoError(t, err)
	var parts []objects.CompletePart
	p, err := f.PutPart(ctx, objects.PutPart{Bucket: "b", Key: "src", UploadID: first.ID, Number: 1}, newBody(part))
	require.NoError(t, err)
	parts = append(parts, objects.CompletePart{Number: 1, ETag: p.ETag})
	for n := 2; n <= many; n++ {
		// A small part is enough for an upload that will name only a few.
		p, err := f.PutPart(ctx, objects.PutPart{Bucket: "b", Key: "src", UploadID: first.ID, Number: n}, newBody([]byte{byte(n)}))
		require.NoError(t, err)
		parts = append(parts, objects.CompletePart{Number: n, ETag: p.ETag})
	}

	counter.parts = 0
	_, err = f.complete("src", first.ID, []objects.CompletePart{{Number: 1, ETag: etagOf(nil)}, {Number: many, ETag: etagOf(nil)}})
	f.kind(objects.KindInvalidPart, err)
	require.LessOrEqual(t, counter.parts, 4)

	info, err := f.complete("src", first.ID, []objects.CompletePart{parts[0], parts[many-1]})
	require.NoError(t, err)
	require.EqualValues(t, len(part)+1, info.Size)
	f.same("src", append(part, byte(many)))
}

// A copy of a few bytes reads only the part that has them.
func TestShortCopyReadsOnePart(t *testing.T) {
	counter := &partCounter{}
	f := newFixture(t, func(c *cluster.Config) { counter.Index, c.Index = c.Index, counter })
	part := noise(1, 5<<20)
	var data [][]byte
	for range 40 {
		data = append(data, part)
	}
	id, parts := f.upload("src", data...)
	_, err := f.complete("src", id, parts)
	require.NoError(t, err)
	to, _ := f.upload("dst")
	counter.parts = 0
	_, err = f.CopyPart(ctx, objects.CopyPart{
		PutPart:      objects.PutPart{Bucket: "b", Key: "dst", UploadID: to, Number: 1},
		SourceBucket: "b", SourceKey: "src", Offset: 20*5<<20 + 7, Length: 1000,
	})
	require.NoError(t, err)
	require.LessOrEqual(t, counter.parts, 2*tablet.MaxAskParts, "one batch to hash the bytes, and one to copy them")
	got, err := f.complete("dst", to, []objects.CompletePart{{Number: 1, ETag: etagOf(part[7:1007])}})
	require.NoError(t, err)
	require.EqualValues(t, 1000, got.Size)
	f.same("dst", part[7:1007])
}

// A copy to a full store fails at once. It used to repeat its attempts for 30 s.
func TestCopyOnAFullStoreFailsAtOnce(t *testing.T) {
	f := newFixture(t)
	f.put("src", noise(1, 250_000))
	var tries atomic.Int32 // the chunks are cloned concurrently
	f.mem.SetFault(func(s clustertest.Step, _ chain.ChainID, _ data.Header) (error, bool) {
		if s != clustertest.StepClone {
			return nil, false
		}
		tries.Add(1)
		return &chain.Refusal{Kind: chain.RefusedFull}, false
	})
	_, err := f.Copy(ctx, objects.Copy{SourceBucket: "b", SourceKey: "src", Bucket: "b", Key: "dst"})
	f.kind(objects.KindFull, err)
	require.LessOrEqual(t, tries.Load(), int32(3), "one for each chunk")
}

// longSource is a fixture with an object whose ranges need several turns to read.
type longSource struct {
	*fixture
	src    []byte
	upload string
}

func newLongSource(t *testing.T) *longSource {
	f := newFixture(t, func(c *cluster.Config) { c.ChunkSize = 8 << 20 })
	l := &longSource{fixture: f, src: noise(1, 33<<20)}
	f.put("src", l.src)
	l.upload, _ = f.upload("dst")
	return l
}

// turns copies n bytes of the object and returns how many turns it took to read them once. The copy calls wait in each.
// Its range cuts a chunk, so it reads the bytes to hash them, and again to write them.
func (l *longSource) turns(n int, wait func(context.Context)) (turns int) {
	l.t.Helper()
	part, err := l.CopyPart(stage.With(ctx, &stage.Times{}), objects.CopyPart{
		PutPart:      objects.PutPart{Bucket: "b", Key: "dst", UploadID: l.upload, Number: 1},
		SourceBucket: "b", SourceKey: "src", Offset: 1, Length: int64(n),
		Turn: func(ctx context.Context, work objects.CopyWork) (end func(), err error) {
			if work == objects.ReadSource {
				turns++
				wait(ctx)
			}
			return func() {}, nil
		},
	})
	require.NoError(l.t, err)
	require.Equal(l.t, etagOf(l.src[1:n+1]), part.ETag)
	require.Zero(l.t, turns%2)
	return turns / 2
}

// Long copies read 32 MiB in each turn. Beside 200 of them from 20 addresses, copies of 6 MB took 8 s.
func TestLongCopiesTakeShortTurnsBesideOthers(t *testing.T) {
	longtest.Skip(t)
	l := newLongSource(t)
	alone := func(context.Context) {}
	crowded := func(ctx context.Context) { stage.Record(ctx, stage.Queue, time.Now().Add(-ms)) }
	require.Equal(t, 1, l.turns(8<<20, crowded))
	require.Equal(t, 2, l.turns(8<<20+1, crowded))
	require.Equal(t, 6, l.turns(17<<20, crowded))
	require.Equal(t, 1, l.turns(32<<20, alone))
	require.Equal(t, 2, l.turns(32<<20+1, alone))
}

// Copies that waited for their next turn held all memory for reads.
func TestCopiesWaitForTurnsWithoutMemory(t *testing.T) {
	l := newLongSource(t)
	require.Equal(t, 2, l.turns(33<<20-1, func(context.Context) { require.Zero(t, l.ReadMemory()) }))
}

// A copy of 16 MiB waited 10 s for the end of copies of 5 GiB.
func TestCopyOfManyChunksTakesSeveralTurns(t *testing.T) {
	f := newFixture(t)
	want := noise(1, 4_000_000)
	f.put("src", want)
	w := &works{t: t}
	_, err := f.Copy(ctx, objects.Copy{SourceBucket: "b", SourceKey: "src", Bucket: "b", Key: "dst", Turn: w.turn})
	require.NoError(t, err)
	w.took(objects.CloneChunks, objects.CloneChunks)
	f.same("dst", want)
}
