package objectd

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/wire"
	"catena/objectd/bubbletest"
	"catena/objectd/vfs"
)

// orderedSpread is a spread whose nodes know the call.
type orderedSpread struct{ *spread }

func (s orderedSpread) AskOrder(ctx context.Context, at chain.StoreID, q wire.OrderRequest) (wire.OrderReply, []byte, error) {
	n, err := s.reach(ctx, at)
	if err != nil {
		return wire.OrderReply{}, nil, err
	}
	return n.AskOrder(ctx, at, q)
}

func TestAStoreListsAndReadsInTheOrderOfItsDisk(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s, ctx := startSpread(newHost(t, 2)), t.Context()
		var written []chain.ChunkID
		contentOf := func(id chain.ChunkID) []byte { return bytes.Repeat(id.Blob[:2], 100) }
		for _, i := range rand.New(rand.NewPCG(1, 0)).Perm(orderPage + 50) {
			id := chain.ChunkID{Blob: chain.BlobID{byte(i), byte(i >> 8), 1}}
			written = append(written, putChunkAs(t, s.nodes[0], on(0), 1, id, contentOf(id)))
		}
		open := func(from int) *diskOrder {
			return s.nodes[from].members.inDiskOrder(disk1(0), []wire.OrderedReplica{{Chain: dataChain, Incarnation: 1}})
		}
		_, err := open(1).count(ctx)
		require.Error(t, err, "the caller must be able to tell an old release")
		s.nodes[1].SetPeers(orderedSpread{s})

		for from, expires := range []bool{false, true} {
			o := open(from)
			total, err := o.count(ctx)
			require.NoError(t, err)
			require.Equal(t, []int64{int64(len(written))}, total)
			var listed []chain.ChunkID
			for page, err := o.next(ctx); err != io.EOF; page, err = o.next(ctx) {
				require.NoError(t, err)
				absent := wire.OrderedChunk{Chain: dataChain}
				absent.Header.Size = 7
				contents, err := o.read(ctx, append([]wire.OrderedChunk{absent}, page...), 1)
				require.NoError(t, err)
				require.Nil(t, contents[0])
				for i, c := range page {
					require.Equal(t, contentOf(c.Header.ID), contents[i+1])
					listed = append(listed, c.Header.ID)
				}
				if expires {
					s.nodes[0].disks()[disk1(0)].endList(o.list)
					time.Sleep(time.Second)
				}
			}
			require.Equal(t, written, listed)
			o.close()
			time.Sleep(time.Second)
			require.Nil(t, s.nodes[0].disks()[disk1(0)].list(o.list))
		}
	})
}

func TestAnOpenListDoesNotDelayAStop(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n := onThree(t)
		putChunk(t, n, on(0), 1, 1, []byte("content"))
		for i := range 2 {
			_, err := n.members.inDiskOrder(disk1(i), []wire.OrderedReplica{{Chain: dataChain, Incarnation: 1}}).next(t.Context())
			require.NoError(t, err)
		}
		began := time.Now()
		n.diskFailed(n.disks()[disk1(0)], vfs.ErrIO)
		h.stop()
		require.Less(t, time.Since(began), time.Second)
	})
}
