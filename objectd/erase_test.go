package objectd

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/bubbletest"
)

// reasonsAfter sends a request, and returns the reasons of the first two disks a minute later.
func reasonsAfter(n *Node, q EraseRequest) (reasons [2]EraseReason) {
	n.Erase(q)
	time.Sleep(time.Minute)
	for _, state := range n.Erase(q) {
		for i := range reasons {
			if state.Store == disk1(i) {
				reasons[i] = state.Reason
			}
		}
	}
	return reasons
}

func TestCheckFindsEachKindOfLeftover(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		const referenced, unknown, deleted = 0, 1, 2
		var owner atomic.Int32
		_, n, _ := startWith(t, 2, func(cfg *Config) {
			cfg.QuarantineGrace, cfg.FullyReplicated = time.Hour, func(chain.ChainID) bool { return true }
			cfg.IsReferenced = func(data.Header) (bool, error) {
				if owner.Load() == unknown {
					return false, errors.New("the tablet is down")
				}
				return owner.Load() == referenced, nil
			}
		})
		defer func() { require.NoError(t, n.Stop()) }()
		id := putChunk(t, n, on(0), 1, 1, []byte("content"))
		headers, _, err := n.ListChunks(t.Context(), dataChain, on(0), chain.ChunkID{}, 1)
		require.NoError(t, err)
		covering := LeftoverCheck{Bucket: headers[0].Bucket, Before: math.MaxInt64}
		jobs := 0
		expect := func(check LeftoverCheck, first, second EraseReason) {
			t.Helper()
			jobs++
			require.Equal(t, [2]EraseReason{first, second}, reasonsAfter(n, EraseRequest{Job: fmt.Sprint(jobs), Leftovers: &check}))
		}

		expect(covering, EraseDone, EraseDone)
		expect(LeftoverCheck{MapVersion: math.MaxUint64}, EraseWorking, EraseWorking)
		owner.Store(unknown)
		expect(covering, EraseWorking, EraseWorking)
		owner.Store(deleted)
		expect(covering, EraseOrphan, EraseOrphan)
		expect(LeftoverCheck{Bucket: chain.BucketID{0xee}, Before: math.MaxInt64}, EraseDone, EraseDone)
		expect(LeftoverCheck{Bucket: covering.Bucket, Before: headers[0].Stamp}, EraseDone, EraseDone)
		quarantineOn(t, n, 0, id)
		quarantineOn(t, n, 1, id)
		expect(covering, EraseQuarantined, EraseQuarantined)
		time.Sleep(time.Hour)
		expect(covering, EraseDone, EraseDone)
		n.SetMap(chainsOn(2, 2, on(0)))
		expect(covering, EraseDone, EraseFormer)
	})
}

func TestCheckWaitsForOpenChunks(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		_, n, _ := startWith(t, 2, func(*Config) {})
		defer func() { require.NoError(t, n.Stop()) }()
		putChunk(t, n, on(0), 1, 1, []byte("the chain serves"))
		h := data.Header{ID: chain.ChunkID{Blob: chain.BlobID{2}}, Bucket: chain.BucketID{1}, Key: "slow", Stamp: 1, Size: 100}
		require.NoError(t, n.OpenChunk(t.Context(), dataChain, on(0), chain.Epoch{N: 1}, h))
		require.NoError(t, n.WriteChunk(t.Context(), dataChain, on(0), h.ID, 0, []byte("the first bytes")))
		time.Sleep(time.Second)
		q := EraseRequest{Job: "job", Leftovers: &LeftoverCheck{Bucket: h.Bucket, Before: 2}}
		n.Erase(q)
		time.Sleep(time.Second)
		states := n.Erase(q)
		require.Equal(t, []EraseReason{EraseOrphan, EraseOrphan}, []EraseReason{states[0].Reason, states[1].Reason})
	})
}

func TestCheckKeepsItsProgress(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		const chunks = 5
		var queries atomic.Int32
		_, n, _ := startWith(t, 2, func(cfg *Config) {
			cfg.IsReferenced = func(data.Header) (bool, error) {
				if queries.Add(1)%2 == 0 {
					return false, errors.New("every second query fails")
				}
				return true, nil
			}
		})
		defer func() { require.NoError(t, n.Stop()) }()
		for i := range byte(chunks) {
			putChunk(t, n, on(0), 1, i+1, []byte("content"))
		}
		q := EraseRequest{Job: "job", Leftovers: &LeftoverCheck{Before: math.MaxInt64}, Skip: []chain.StoreID{disk1(1)}}
		require.Equal(t, [2]EraseReason{EraseDone, ""}, reasonsAfter(n, q))
		time.Sleep(time.Hour)
		require.Equal(t, EraseDone, n.Erase(q)[0].Reason)
		require.EqualValues(t, 2*chunks-1, queries.Load())
	})
}

func TestClosedDiskIsNotErased(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		_, n, _ := startWith(t, 2, func(*Config) {})
		defer func() { require.NoError(t, n.Stop()) }()
		n.CloseDisk(t.Context(), disk1(1))
		require.Equal(t, [2]EraseReason{EraseDone, EraseFailed}, reasonsAfter(n, EraseRequest{Job: "job"}))
	})
}
