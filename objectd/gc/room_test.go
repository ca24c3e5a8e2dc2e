package gc

import (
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
	large := c.blob(1, "a", 1)
	large[0].Length = chain.MaxChunk
	c.do("a", &tablet.PutObject{Object: tablet.Object{
		Size: chain.MaxChunk, VersionID: tablet.NullVersion, Layout: tablet.Layout{Kind: tablet.LayoutExtents, Extents: large},
	}})
	c.delete("a")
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
