package objectd

import (
	"errors"
	"hash/crc32"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/internal/mailbox"
	"catena/objectd/store"

	"github.com/stretchr/testify/require"
)

func crc(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// leasedTail starts a node and returns the tail of its index chain once it has a lease.
func leasedTail(t *testing.T, h *host) *indexReplica {
	n := h.start()
	n.SetMap(chainsOn(1, 1, on(0), on(1)))
	r := n.replicas.lookup(address{indexChain, on(1)}).(*indexReplica)
	for range 100 {
		if r.lease.Load() != nil {
			return r
		}
		time.Sleep(100 * time.Millisecond)
	}
	t.Fatal("no lease")
	return nil
}

// A read that begins under one lease and ends under another may miss writes that were
// acknowledged in between.
func TestQueryNeedsOneLeaseBeforeAndAfter(t *testing.T) {
	ask := &tablet.Query{Tablet: 1, Generation: 1, Ask: tablet.AskTime{}}
	e1, e2 := chain.Epoch{N: 1}, chain.Epoch{N: 2}
	for name, c := range map[string]struct {
		before, after *index.Serve // the clock is at 50
		resumedAt     chain.Instant
		ok            bool
	}{
		"paused since the grant":  {before: &index.Serve{Epoch: e1, Until: 100}, after: &index.Serve{Epoch: e1, Until: 100}, resumedAt: 50},
		"valid throughout":        {before: &index.Serve{Epoch: e1, Until: 100}, after: &index.Serve{Epoch: e1, Until: 100}, ok: true},
		"renewed during the read": {before: &index.Serve{Epoch: e1, Until: 100}, after: &index.Serve{Epoch: e1, Until: 200}, ok: true},
		"none":                    {},
		"revoked during the read": {before: &index.Serve{Epoch: e1, Until: 100}},
		"expired during the read": {before: &index.Serve{Epoch: e1, Until: 100}, after: &index.Serve{Epoch: e1, Until: 50}},
		"expired, then renewed":   {before: &index.Serve{Epoch: e1, Until: 50}, after: &index.Serve{Epoch: e1, Until: 200}},
		"granted during the read": {after: &index.Serve{Epoch: e1, Until: 100}},
		"other epoch, valid":      {before: &index.Serve{Epoch: e1, Until: 100}, after: &index.Serve{Epoch: e2, Until: 200}},
		"other epoch, expired":    {before: &index.Serve{Epoch: e1, Until: 100}, after: &index.Serve{Epoch: e2, Until: 50}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHost(t, 2)
				r := leasedTail(t, h)
				n := h.node
				// Without ticks, only the query reads the clock.
				for _, a := range n.replicas.all() {
					n.replicas.retire(a.base())
				}
				synctest.Wait()
				h.clock.now = func() chain.Now {
					r.lease.Store(c.after) // Query has loaded the lease, and reads the rows after this call
					return chain.Now{Mono: 50, ResumedAt: c.resumedAt}
				}
				r.lease.Store(c.before)
				_, err := n.Query(t.Context(), indexChain, on(1), ask)
				h.clock.now = nil
				if c.ok {
					require.NoError(t, err)
				} else {
					require.ErrorContains(t, err, chain.RefusedNoLease.String())
				}
				h.stop()
			})
		})
	}
}

// Effects after one that failed are not executed.
func TestEffectsStopAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 2)
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0), on(1)))
		n.replicas.retire(n.replicas.lookup(address{indexChain, on(0)}).base())
		n.replicas.retire(n.replicas.lookup(address{dataChain, on(0)}).base())
		synctest.Wait()
		d := n.disks()[disk1(0)]
		to := mailbox.New()
		n.cfg.Switch.attach(address{77, on(5)}, to)
		mail := chain.Envelope{Chain: 77, From: on(0), To: on(5)}

		ir, err := newIndexReplica(n, d, store.Recovered{Key: store.Key{Chain: indexChain, Incarnation: 1}, Kind: chain.KindIndex})
		require.NoError(t, err)
		answer := make(chan indexReply, 1)
		ir.waiting.add(answer)
		ir.carryOut([]index.Effect{
			index.Apply{Entry: &index.Entry{Body: []byte{0xff}}}, // cannot be decoded
			index.Send{Env: mail},
			index.Reply{ID: 1},
		})
		require.True(t, ir.ended.Load())
		require.Equal(t, chain.RefusedUnknown, (<-answer).err.(*chain.Refusal).Kind)

		dr, err := newDataReplica(n, d, store.Recovered{Key: store.Key{Chain: dataChain, Incarnation: 1}, Kind: chain.KindData})
		require.NoError(t, err)
		sealed := make(chan error, 1)
		dr.waiting[1] = sealed
		dr.carryOut([]data.Effect{
			data.WriteFrame{Chunk: chain.ChunkID{Ordinal: 3}, Bytes: []byte{1}}, // no space was reserved for this chunk
			data.Send{Env: mail},
			data.Reply{ID: 1},
		})
		require.True(t, dr.ended.Load())
		require.Equal(t, chain.RefusedUnknown, (<-sealed).(*chain.Refusal).Kind)

		to.Close()
		require.Empty(t, to.Take(nil))
		require.NotZero(t, h.master.lost(on(0), indexChain))
		require.NotZero(t, h.master.lost(on(0), dataChain))
		h.stop()
	})
}

// A blocked actor has at most one tick in its mailbox.
func TestTicksDoNotPileUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 1)
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0)))
		for _, c := range []chain.ChainID{indexChain, dataChain} {
			r := n.replicas.lookup(address{c, on(0)})
			n.replicas.retire(r.base())
			synctest.Wait()
			held := mailbox.New() // has no reader
			r.base().box = held
			r.base().ticking.Store(false)
			for range 100 {
				r.tick()
			}
			require.Len(t, held.Take(nil), 1)
		}
		require.NoError(t, n.Stop())
	})
}

// A read for a neighbor is retried until it succeeds or the replica ends.
func TestReadsForNeighborsAreRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, n := onThree(t)
		a := n.replicas.lookup(address{indexChain, on(0)}).base()
		tries := 0
		began := time.Now()
		require.True(t, a.retryRead(func() error {
			if tries++; tries < 4 {
				return &store.Error{Kind: store.ErrDamaged, Op: "test"}
			}
			return nil
		}))
		require.Equal(t, 3*readRetryInterval, time.Since(began))
		require.NotZero(t, h.master.countReports(chain.ReportDamaged, on(0), indexChain))
		done := make(chan bool)
		go func() { done <- a.retryRead(func() error { return errors.New("never") }) }()
		time.Sleep(10 * readRetryInterval)
		a.box.Post(storeError{errors.New("ends")})
		require.False(t, <-done)
		b := n.replicas.lookup(address{indexChain, on(1)}).base()
		b.runInBackground(func() { b.retryRead(func() error { return errors.New("never") }) })
		h.stop()
	})
}
