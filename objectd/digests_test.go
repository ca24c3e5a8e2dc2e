package objectd

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/objectd/bubbletest"
	"catena/objectd/store"
)

// Each disk has a node of its own, so that the test sees all lists.
func TestAStartListsOnlyTheShardsOfRangesThatDiffer(t *testing.T) {
	longtest.SkipRace(t)
	for _, firstSecond := range []int64{0, 1_800_000_000} {
		t.Run(fmt.Sprint("time=", firstSecond), func(t *testing.T) {
			bubbletest.Run(t, func(t *testing.T) {
				h := newCodedHost(t, chain.Code{K: 2, M: 2}, 4, 4)
				h.seconds = firstSecond
				h.put(320)
				restart := func() (listed int64) {
					h.stop()
					h.listed.Store(0)
					h.start()
					time.Sleep(time.Minute)
					return h.listed.Load()
				}
				require.Zero(t, restart())

				// The newest chunk is at the end of its list, and a page that began earlier would show.
				newest := h.chunks[0]
				for _, k := range h.chunks {
					if k.header.ID.Compare(newest.header.ID) > 0 {
						newest = k
					}
				}
				c := h.m.Chains[newest.group]
				key := store.Key{Chain: c.Chain, Incarnation: c.Head().Incarnation}
				diskOf := func() *disk { return h.nodeOf(c.Head().Store).disks()[c.Head().Store] }
				d := diskOf()
				require.NoError(t, d.change(func(done func(error)) { d.st.Append(done, store.Remove(key, []chain.ChunkID{newest.header.ID})) }))
				listed := restart()
				require.Positive(t, listed)
				require.Less(t, listed, int64(len(h.chunks)/2), "all lists have twelve times as many")
				got := make([]byte, testShard)
				require.NoError(t, diskOf().st.ReadChunk(key, newest.header.ID, got, 0))
				require.Equal(t, newest.shards[0], got)
			})
		})
	}
}
