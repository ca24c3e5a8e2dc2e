package master

import (
	"context"
	"testing"
	"time"

	"catena/chain"
	"catena/master/state"

	"github.com/stretchr/testify/require"
)

// addHosts adds n nodes, each with one store on its own host.
func (w *world) addHosts(n int) (peers []*peer) {
	for i := range n {
		p := w.peer(7+i, chain.RoleStore)
		offer := state.Offer{Store: newStore(p.store)}
		offer.Store.Node, offer.Store.Domain[2] = p.Node, p.Node.String()
		_, err := p.send(StoreReport{ID: p.store, Offer: &offer, Alive: &StoreInfo{Incarnation: 1}})
		require.NoError(w.t, err)
		require.True(w.t, p.isLive())
		peers = append(peers, p)
	}
	return peers
}

func (p *peer) remove() error {
	_, err := p.w.srv.Execute(p.w.t.Context(), Order{Apply: &state.Proposal{Intent: &state.SetIntent{Node: p.Node, Intent: chain.IntentRemove}}})
	return err
}

// Regression: only the command line checked this.
func TestTheMastersRefuseARemovalThatLeavesTooFewHosts(t *testing.T) {
	withNetwork(t, func(t *testing.T, w *world) {
		peers := w.addHosts(3)
		require.NoError(t, peers[0].remove())
		require.ErrorContains(t, peers[1].remove(), "only 2 working hosts would remain for 3 copies")
		require.Empty(t, w.srv.newest().Store(peers[1].store).Intent)
	})
}

// Regression: each of two proposals was checked against the state without the other.
func TestConcurrentProposalsAreCheckedInTurn(t *testing.T) {
	withNetwork(t, func(t *testing.T, w *world) {
		peers, errs := w.addHosts(3), make(chan error)
		slowDown(10*time.Millisecond, w.disks...) // all proposals arrive before the first one commits
		defer slowDown(0, w.disks...)
		for _, p := range peers {
			go func() { errs <- p.remove() }()
		}
		accepted := 0
		for range peers {
			if err := <-errs; err == nil {
				accepted++
			} else {
				require.ErrorContains(t, err, "only 2 working hosts would remain")
			}
		}
		require.Equal(t, 1, accepted)
	})
}

// The caller of the first removal gave up while its entry was in flight, and the second was checked without it.
func TestACancelledRemovalCountsForTheNext(t *testing.T) {
	withNetwork(t, func(t *testing.T, w *world) {
		peers := w.addHosts(3)
		slowDown(10*time.Millisecond, w.disks...)
		defer slowDown(0, w.disks...)
		// The caller gives up once the entry after the barrier has reached the leader's log.
		ctx, cancel := context.WithCancel(t.Context())
		go func(leader *voter, before uint64) {
			for leader.raft.LastIndex() < before+2 {
				time.Sleep(time.Millisecond)
			}
			cancel()
		}(w.srv.leader(), w.srv.leader().raft.LastIndex())
		_, err := w.srv.Execute(ctx, Order{Apply: &state.Proposal{Intent: &state.SetIntent{Node: peers[0].Node, Intent: chain.IntentRemove}}})
		require.ErrorContains(t, err, "the outcome is unknown")
		require.ErrorContains(t, peers[1].remove(), "only 2 working hosts")
	})
}

// A restarted leader took a host that had not reported yet for a lost one, whose removal needs no confirmation.
func TestARemovalIsCheckedBeforeTheFirstHeartbeat(t *testing.T) {
	withNetwork(t, func(t *testing.T, w *world) {
		peers := w.addHosts(2)
		require.ErrorContains(t, peers[0].remove(), "only 2 working hosts")
		w.stop()
		w.lost[peers[0].store] = true // keeps the fake from reporting it
		w.connect(false)
		w.start()
		require.ErrorContains(t, peers[0].remove(), "working host")
	})
}
