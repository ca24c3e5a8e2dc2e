package cluster_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/s3api/checksum"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
)

// works records the turns of copies, of which at most one may be in progress.
type works struct {
	t     *testing.T
	begun []objects.CopyWork
	busy  bool
	err   error
}

func (w *works) turn(_ context.Context, work objects.CopyWork) (end func(), err error) {
	require.False(w.t, w.busy, "a copy that waits for a turn must not have one")
	w.begun = append(w.begun, work)
	if w.err != nil {
		return nil, w.err
	}
	w.busy = true
	return func() { w.busy = false }, nil
}

// took checks the turns since the last call.
func (w *works) took(want ...objects.CopyWork) {
	w.t.Helper()
	require.Equal(w.t, want, w.begun)
	require.False(w.t, w.busy)
	w.begun = nil
}

// Copies that clone waited for nothing. 400 of them made all other requests wait.
func TestLongCopiesTakeTurns(t *testing.T) {
	f := newFixture(t)
	f.put("src", noise(1, 250_000))
	f.put("chunk", noise(2, 100_000))
	f.put("small", noise(3, 500))
	id, _ := f.upload("up")
	w := &works{t: t}
	object := objects.Copy{SourceBucket: "b", Bucket: "b", Key: "dst", Turn: w.turn}
	part := objects.CopyPart{PutPart: objects.PutPart{Bucket: "b", Key: "up", UploadID: id, Number: 1}, SourceBucket: "b", SourceKey: "src", Turn: w.turn}
	copyOf := func(key string) error {
		object.SourceKey = key
		_, err := f.Copy(ctx, object)
		return err
	}
	partOf := func(off, n int64) error {
		part.Offset, part.Length = off, n
		_, err := f.CopyPart(ctx, part)
		return err
	}

	require.NoError(t, copyOf("small"))
	require.NoError(t, copyOf("chunk"))
	require.NoError(t, partOf(0, 500))
	w.took()
	require.NoError(t, copyOf("src"))
	w.took(objects.CloneChunks)
	require.NoError(t, partOf(0, -1))
	w.took(objects.CloneChunks)
	require.NoError(t, partOf(0, 100_000))
	w.took(objects.ReadSource)
	require.NoError(t, partOf(0, 200_000))
	w.took(objects.ReadSource, objects.CloneChunks)
	require.NoError(t, partOf(1, 200_000)) // it cuts chunks, so it is written
	w.took(objects.ReadSource, objects.CloneChunks, objects.ReadSource)
	object.Algorithm = checksum.SHA256
	require.NoError(t, copyOf("src"))
	w.took(objects.ReadSource, objects.CloneChunks)

	w.err = errors.New("refused")
	require.ErrorIs(t, copyOf("src"), w.err)
	object.Algorithm = checksum.None
	require.ErrorIs(t, copyOf("src"), w.err)
	w.took(objects.ReadSource, objects.CloneChunks)
}

// Copies of the ends of copies had one more piece with each byte, until an object of 5 MiB had 4,096.
// Copies and reads of it kept the processors busy.
func TestCopiesOfCopiesHaveFewPieces(t *testing.T) {
	f := newFixture(t, func(c *cluster.Config) { c.ChunkSize = 8 << 20 })
	const size = 5 << 20
	want := noise(1, size)
	f.put("a", want)
	var clones atomic.Int32
	f.mem.SetFault(func(s clustertest.Step, _ chain.ChainID, _ data.Header) (error, bool) {
		if s == clustertest.StepClone {
			clones.Add(1)
		}
		return nil, false
	})
	for tail := int64(1001); tail <= 4004; tail *= 2 { // shorter ones are copied inline
		// b is a and its tail. The next a is the end of b.
		f.assemble("b", piece{"a", 0, size}, piece{"a", size - tail, tail})
		clones.Store(0)
		f.assemble("a", piece{"b", tail, size})
		require.LessOrEqual(t, clones.Load(), int32(3))
		want = append(want, want[size-tail:]...)[tail:]
	}
	f.same("a", want)
}

// Regression: the chunks of attempts with an unknown outcome stayed for a day. They counted for no quota, so a client could
// fill the disks by canceling copies.
func TestFailedAttemptsOfACopyLeaveNoChunks(t *testing.T) {
	for name, step := range map[string]clustertest.Step{"clone": clustertest.StepClone, "inline part": clustertest.StepSeal} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.put("a", noise(1, fiveMiB))
			f.assemble("src", piece{"a", 0, fiveMiB}, piece{"a", 0, 100})
			before := f.mem.ChunkIDs()
			ctx, cancel := context.WithCancel(ctx)
			f.mem.SetFault(func(s clustertest.Step, _ chain.ChainID, _ data.Header) (error, bool) {
				if s != step {
					return nil, false
				}
				cancel()
				return &chain.Refusal{Kind: chain.RefusedUnknown}, true
			})
			_, err := f.Copy(ctx, objects.Copy{SourceBucket: "b", SourceKey: "src", Bucket: "b", Key: "dst"})
			require.Error(t, err)
			require.ElementsMatch(t, before, f.mem.ChunkIDs())
		})
	}
}

// piece is a range of an object.
type piece struct {
	key    string
	off, n int64
}

// assemble creates an object whose parts are copies.
func (f *fixture) assemble(key string, pieces ...piece) {
	f.t.Helper()
	id, parts := f.upload(key)
	for i, p := range pieces {
		part, err := f.CopyPart(ctx, objects.CopyPart{
			PutPart:      objects.PutPart{Bucket: "b", Key: key, UploadID: id, Number: i + 1},
			SourceBucket: "b", SourceKey: p.key, Offset: p.off, Length: p.n,
		})
		require.NoError(f.t, err)
		parts = append(parts, objects.CompletePart{Number: i + 1, ETag: part.ETag})
	}
	_, err := f.complete(key, id, parts)
	require.NoError(f.t, err)
}

// shredded is an index whose parts have an extent for each 64 KiB.
type shredded struct{ cluster.Index }

func (x shredded) Query(ctx context.Context, owner []byte, q tablet.Query) (tablet.Result, error) {
	res, err := x.Index.Query(ctx, owner, q)
	for i := range res.Parts {
		var small []tablet.Extent
		for _, e := range res.Parts[i].Extents {
			for ; e.Length > 0; e.Offset, e.Length = e.Offset+64<<10, e.Length-64<<10 {
				one := e
				one.Length = 50 << 10
				small = append(small, one)
			}
		}
		res.Parts[i].Extents = small
	}
	return res, err
}

// A copy collected 200,000 extents before it counted them, and then read the bytes.
func TestACopyStopsWhenItFindsTooManyPieces(t *testing.T) {
	counter := &partCounter{}
	f := newFixture(t, func(c *cluster.Config) {
		counter.Index = shredded{c.Index}
		c.Index, c.ChunkSize = counter, 8<<20
	})
	const part = 5 << 20
	f.put("part", make([]byte, part))
	var pieces []piece
	for range 2 * tablet.MaxAskParts {
		pieces = append(pieces, piece{"part", 0, part})
	}
	f.assemble("src", pieces...)
	counter.parts = 0
	w := &works{t: t}
	stop := errors.New("stop")
	_, err := f.Copy(ctx, objects.Copy{SourceBucket: "b", SourceKey: "src", Bucket: "b", Key: "dst",
		Turn: func(ctx context.Context, work objects.CopyWork) (func(), error) {
			if work == objects.ReadSource {
				w.err = stop
			}
			return w.turn(ctx, work)
		}})
	require.ErrorIs(t, err, stop)
	w.took(objects.CloneChunks, objects.ReadSource)
	require.Equal(t, tablet.MaxAskParts, counter.parts, "one query")
}
