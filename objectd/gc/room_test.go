package gc

import (
	"context"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/tablet"

	"github.com/stretchr/testify/require"
)

// Regression: the deletion of a small object every few seconds made all refused writes wait as long as they could.
func TestWritesWaitOnlyForEnoughSpace(t *testing.T) {
	var r room
	now := time.Unix(1000, 0)
	for range 100 {
		r.noteFreeing(now, 300_000)
		require.False(t, r.isFreeing(now.Add(time.Second)))
		now = now.Add(3 * time.Second)
	}
	for range 100 {
		r.noteFreeing(now, chain.MaxChunk/10)
	}
	require.True(t, r.isFreeing(now.Add(freeingFor-time.Millisecond)))
	require.False(t, r.isFreeing(now.Add(freeingFor)))
}

// A reader keeps a small object while other space is being freed, but not if writes would be refused for it.
func TestRefusedWritesEndTheGraceOfReaders(t *testing.T) {
	c := newChains(t)
	c.releaseLarge()
	w := c.worker(func(cfg *Config) {
		cfg.InUse, cfg.NearlyFull = inUse{reading: chain.BlobID{1}}, func() bool { return true }
	})
	pass := func(want Stats) {
		t.Helper()
		s, err := w.passForRoom(ctx)
		require.NoError(t, err)
		require.Equal(t, want, s)
	}
	pass(Stats{})
	w.room.noteFreeing(c.now, chain.MaxChunk)
	c.now = c.now.Add(refusedGrace)
	pass(Stats{})
	c.now = c.now.Add(freeingFor)
	pass(Stats{Releases: 1, Chunks: 1})

	c.put(1, "tiny", 5)
	c.delete("tiny")
	c.now = c.now.Add(2 * freeingFor)
	pass(Stats{}) // its space would not help
}

// releaseLarge puts and deletes blob 1, which has a chunk of the maximum size on chain 1.
func (c *chains) releaseLarge() {
	large := c.blob(1, "a", 1)
	large[0].Length = chain.MaxChunk
	c.do("a", &tablet.PutObject{Object: tablet.Object{
		Size: chain.MaxChunk, VersionID: tablet.NullVersion, Layout: tablet.Layout{Kind: tablet.LayoutExtents, Extents: large},
	}})
	c.delete("a")
}

// holdingTail is a tail with a hold for blob 1.
type holdingTail struct{ *chains }

func (h holdingTail) Query(ctx context.Context, owner []byte, q tablet.Query) (tablet.Result, error) {
	res, err := h.chains.Query(ctx, owner, q)
	if res.Releases != nil {
		for i, item := range res.Releases.Items {
			res.Releases.Items[i].Held = item.Release.Layout.Content() == chain.BlobID{1}
		}
	}
	return res, err
}

func onlyChain3() map[chain.ChainID]bool { return map[chain.ChainID]bool{3: true} }

func TestHoldDoesNotShortenTheGraceOfOtherReads(t *testing.T) {
	c := newChains(t)
	c.releaseLarge()
	c.now = c.now.Add(2 * FullGrace)
	c.put(2, "b", 1) // its reads are too young for a hold
	c.delete("b")
	c.now = c.now.Add(2 * refusedGrace)
	s, err := c.worker(func(cfg *Config) { cfg.Index, cfg.NearlyFullChains = holdingTail{c}, onlyChain3 }).passForRoom(ctx)
	require.NoError(t, err)
	require.Zero(t, s)
}

func TestWritesDoNotWaitForAReadOnOtherDisks(t *testing.T) {
	c := newChains(t)
	c.releaseLarge()
	w := c.worker(func(cfg *Config) {
		cfg.InUse, cfg.NearlyFull, cfg.NearlyFullChains = inUse{reading: chain.BlobID{1}}, func() bool { return true }, onlyChain3
	})
	for range 3 {
		s, err := w.passForRoom(ctx)
		require.NoError(t, err)
		require.Zero(t, s)
		require.False(t, w.room.keptForReads.Load())
		c.now = c.now.Add(FullGrace)
	}
}
