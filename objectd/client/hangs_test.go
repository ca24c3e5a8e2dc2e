package client

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"

	"github.com/stretchr/testify/require"
)

// hangingNode returns a node whose heads accept all chunks. SealChunk and CloneChunk hang on one chain while hangs is
// set, because the disk of another replica does.
func hangingNode(on chain.ChainID) (n *hanging) {
	n = &hanging{fakeNode: fakeNode{m: cmap()}, on: on, hangs: true}
	n.open = func(context.Context, chain.ChainID, chain.ReplicaID, chain.Epoch, data.Header) error { return nil }
	n.write = func(uint32, []byte) error { return nil }
	return n
}

type hanging struct {
	fakeNode
	on    chain.ChainID
	hangs bool
}

func (n *hanging) wait(ctx context.Context, c chain.ChainID) error {
	if c != n.on || !n.hangs {
		return nil
	}
	<-ctx.Done()
	return ctx.Err()
}

func (n *hanging) SealChunk(ctx context.Context, c chain.ChainID, _ chain.ReplicaID, _ chain.ChunkID, _ data.Sums) error {
	return n.wait(ctx, c)
}

func (n *hanging) CloneChunk(ctx context.Context, c chain.ChainID, _ chain.ReplicaID, _ chain.Epoch, _ data.Header, _ chain.ChunkID, _ uint32) error {
	return n.wait(ctx, c)
}

// create opens a chunk and writes it, but does not seal it.
func create(t *testing.T, c *Client, avoid ...chain.ChainID) *Writer {
	t.Helper()
	w, err := c.Create(t.Context(), header(1), avoid)
	require.NoError(t, err)
	require.NoError(t, w.Write(t.Context(), []byte{1}))
	return w
}

// While the disks of a data chain hung, new chunks were still written to it, so uploads to all buckets failed.
func TestNewChunksAvoidAChainThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := hangingNode(10)
		c := newClient(t, n)
		stuck := create(t, c, 11, 12)
		require.EqualValues(t, 10, stuck.Chain())
		go func() { _, _ = stuck.Seal(t.Context()) }()
		time.Sleep(4 * time.Second) // it still hangs
		for range 100 {
			w := create(t, c)
			require.NotEqualValues(t, 10, w.Chain())
			_, err := w.Seal(t.Context())
			require.NoError(t, err)
		}

		time.Sleep(2 * avoidFor)
		used := map[chain.ChainID]int{}
		for range 100 {
			used[create(t, c).Chain()]++
		}
		require.Equal(t, 1, used[10], "a single chunk shows whether the chain works again")

		n.hangs = false
		_, err := create(t, c, 11, 12).Seal(t.Context())
		require.NoError(t, err)
		for range 100 {
			used[create(t, c).Chain()]++
		}
		require.Greater(t, used[10], 10, "it works again")
	})
}

// A client that disconnects says nothing about the chain.
func TestCanceledUploadIsNoFailureOfItsChain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClient(t, hangingNode(10))
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		_, err := create(t, c, 11, 12).Seal(ctx)
		require.Error(t, err)
		used := map[chain.ChainID]int{}
		for range 100 {
			used[create(t, c).Chain()]++
		}
		require.Greater(t, used[10], 10)
	})
}

// Each copy of an object on a chain that hung waited until its deadline.
func TestClonesOnAChainThatHangsEndSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := hangingNode(10)
		c := newClient(t, n)
		clone := func() (time.Duration, error) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			began := time.Now()
			_, err := c.Clone(ctx, tablet.Extent{Chain: 10}, header(1))
			return time.Since(began), err
		}
		for range 3 {
			_, err := clone()
			require.Error(t, err)
		}
		for range 5 {
			took, err := clone()
			require.Equal(t, chain.RefusedDown, kindOf(t, err))
			require.LessOrEqual(t, took, 3*time.Second)
		}
		n.hangs = false
		_, err := clone()
		require.NoError(t, err)
	})
}

// Regression: a client disconnected while its clones were in flight. Nobody learned that they existed, so they kept the space of
// their source for a day.
func TestACloneGetsItsAnswerAfterACancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clone := func(takes time.Duration) (time.Duration, error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			time.AfterFunc(time.Second, cancel)
			began := time.Now()
			_, err := newClient(t, &slowClones{fakeNode{m: cmap()}, takes}).Clone(ctx, tablet.Extent{Chain: 10}, header(1))
			return time.Since(began), err
		}
		_, err := clone(2 * time.Second)
		require.NoError(t, err)
		took, err := clone(time.Hour)
		require.Equal(t, chain.RefusedUnknown, kindOf(t, err))
		require.Less(t, took, 5*time.Second, "it does not wait for a chain that hangs")
	})
}

type slowClones struct {
	fakeNode
	takes time.Duration
}

func (n *slowClones) CloneChunk(ctx context.Context, _ chain.ChainID, _ chain.ReplicaID, _ chain.Epoch, _ data.Header, _ chain.ChunkID, _ uint32) error {
	select {
	case <-time.After(n.takes):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
