package master

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/transport"
	"catena/chain/transport/transporttest"
	"catena/master/state"

	"github.com/stretchr/testify/require"
)

// connect adds a network to the next process of the world. Tests call its services directly.
func (w *world) connect(shared bool) {
	self := chain.Node{ID: chain.NodeID{1}, Host: "host", Address: "here", Roles: chain.AllRoles, Feature: chain.NewestFeature}
	e, err := transport.New(transport.Config{
		Self: transport.Peer{Node: self.ID, Roles: self.Roles}, Cluster: w.cluster, Insecure: true, Dial: transporttest.NewNetwork().Dialer("here"),
	})
	require.NoError(w.t, err)
	w.t.Cleanup(func() { _ = e.Close() })
	w.network = &Network{Endpoint: e, Self: self, Shared: shared}
}

// peer is another node with one store.
type peer struct {
	transport.Peer
	w     *world
	store chain.StoreID
	level uint32
	// start identifies its process.
	start uint64
}

func (w *world) peer(n int, roles chain.Roles) *peer {
	return &peer{Peer: transport.Peer{Node: chain.NodeID{byte(n)}, Roles: roles}, w: w, store: storeID(n), level: chain.NewestFeature}
}

func (p *peer) send(stores ...StoreReport) (Ack, error) {
	defer synctest.Wait()
	h := Heartbeat{Node: chain.Node{Host: p.Node.String(), Feature: p.level}, Start: p.start, Stores: stores}
	return p.w.srv.serveHeartbeat(context.Background(), p.Peer, h)
}

// beat reports the store as alive.
func (p *peer) beat() Ack {
	offer := state.Offer{Store: newStore(p.store)}
	offer.Store.Node = p.Node
	ack, err := p.send(StoreReport{ID: p.store, Offer: &offer, Alive: &StoreInfo{Incarnation: 1}})
	require.NoError(p.w.t, err)
	return ack
}

func (p *peer) isLive() bool {
	s := p.w.srv.newest().Store(p.store)
	return s != nil && s.State == chain.StoreLive
}

// withNetwork runs f with a leader that has a network.
func withNetwork(t *testing.T, f func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.limits.Rebalance = false
		w.connect(false)
		w.start()
		defer w.stop()
		f(t, w)
	})
}

func TestStoresOfASilentNodeAreAbsent(t *testing.T) {
	withNetwork(t, func(t *testing.T, w *world) {
		p := w.peer(7, chain.RoleStore)
		require.True(t, p.beat().Resend)
		require.False(t, p.beat().Resend)
		require.Equal(t, p.Node, w.srv.Map().NodeOf(p.store))
		took := w.waitFor("the store is absent", 3*time.Second, func() bool { return !p.isLive() })
		require.Greater(t, took, 2*time.Second)
		require.False(t, w.srv.newest().Store(p.store).Broken)
		require.Equal(t, "it is silent", w.srv.Status().Nodes[1].Seen)
		require.True(t, p.beat().Resend)
		require.True(t, p.isLive())
	})
}

// The node restarted faster than it was missed. Its store counted as alive for as long as it took to open.
func TestStoresOfARestartedNodeAreAbsentUntilTheyReport(t *testing.T) {
	withNetwork(t, func(t *testing.T, w *world) {
		p := w.peer(7, chain.RoleStore)
		p.beat()
		p.start++
		ack, err := p.send()
		require.NoError(t, err)
		require.True(t, ack.Resend)
		require.False(t, p.isLive())
		p.beat()
		require.True(t, p.isLive())
	})
}

// A master that was paused has heard nobody, and must not remove everybody.
func TestAPauseOfTheMasterIsNotSilence(t *testing.T) {
	withNetwork(t, func(t *testing.T, w *world) {
		p := w.peer(7, chain.RoleStore)
		p.beat()
		w.pause.Store(int64(30 * time.Second))
		time.Sleep(31 * time.Second)
		require.True(t, p.isLive())
	})
}

func TestAHintOnlyShortensTheSilence(t *testing.T) {
	withNetwork(t, func(t *testing.T, w *world) {
		p := w.peer(7, chain.RoleStore)
		p.beat()
		for _, wantLive := range []bool{true, false} {
			time.Sleep(800 * time.Millisecond)
			w.srv.Suspect(p.Node)
			synctest.Wait()
			require.Equal(t, wantLive, p.isLive())
		}
	})
}

func TestANodeSpeaksOnlyForItsOwnStores(t *testing.T) {
	withNetwork(t, func(t *testing.T, w *world) {
		victim, liar, gateway := w.peer(7, chain.RoleStore), w.peer(8, chain.RoleStore), w.peer(9, chain.RoleGateway)
		victim.beat()
		replacement := state.Offer{Store: state.NewStore{ID: liar.store, Node: liar.Node}, Replaces: victim.store}
		_, err := liar.send(StoreReport{ID: victim.store, Broken: true}, StoreReport{ID: liar.store, Offer: &replacement})
		require.NoError(t, err)
		require.True(t, victim.isLive())
		gateway.beat()
		require.False(t, gateway.isLive())

		out, err := w.srv.serveOrder(t.Context(), liar.Peer, Order{SetFactor: new(uint8(1))})
		require.NoError(t, err)
		require.Contains(t, out.Refused, "cannot give orders")
	})
}

// After a restart, a master accepts offers before its state shows who has the stores.
func TestAnEarlyOfferTakesNoStoreOfAnotherNode(t *testing.T) {
	withNetwork(t, func(t *testing.T, w *world) {
		victim, liar := w.peer(7, chain.RoleStore), w.peer(8, chain.RoleStore)
		victim.beat()
		for _, offer := range []state.Offer{
			{Store: state.NewStore{ID: victim.store, Node: liar.Node}},
			{Store: state.NewStore{ID: liar.store, Node: liar.Node}, Replaces: victim.store},
		} {
			report := StoreReport{ID: offer.Store.ID, Offer: &offer}
			require.True(t, mayReport(nil, liar.Peer, &report))
			w.srv.recordStore(&report)
			synctest.Wait()
			require.Equal(t, victim.Node, w.srv.Map().NodeOf(victim.store))
			require.Nil(t, w.srv.newest().Store(liar.store))
			require.True(t, victim.isLive())
		}
	})
}

func TestReportsNeedAKnownStoreOfTheSender(t *testing.T) {
	withNetwork(t, func(t *testing.T, w *world) {
		p, other := w.peer(7, chain.RoleStore), w.peer(8, chain.RoleStore)
		p.beat()
		other.beat()
		own, foreign, invented := chain.ReplicaID{Store: p.store}, chain.ReplicaID{Store: other.store}, chain.ReplicaID{Store: storeID(9)}
		st := w.srv.newest()
		accepts := func(kind chain.ReportKind, from, about chain.ReplicaID) bool {
			return maySend(st, p.Peer, &chain.Report{Kind: kind, From: from, Replica: about})
		}
		for _, kind := range []chain.ReportKind{chain.ReportSettled, chain.ReportDamaged, chain.ReportRepaired, chain.ReportJoining} {
			require.True(t, accepts(kind, own, own))
			require.False(t, accepts(kind, own, foreign))
		}
		for _, kind := range []chain.ReportKind{chain.ReportInSync, chain.ReportDiverged, chain.ReportUnreachable, chain.ReportTooFarBehind, chain.ReportClockSkew} {
			require.True(t, accepts(kind, own, foreign))
			require.False(t, accepts(kind, foreign, foreign))
			require.False(t, accepts(kind, invented, foreign))
		}
		require.True(t, mayReport(st, p.Peer, &StoreReport{ID: p.store, Lost: "gone"}))
		require.False(t, mayReport(st, p.Peer, &StoreReport{ID: invented.Store, Lost: "gone"}))
	})
}

func TestAnOlderReleaseCannotJoin(t *testing.T) {
	withNetwork(t, func(t *testing.T, w *world) {
		p := w.peer(7, chain.RoleStore)
		p.level--
		_, err := p.send()
		require.ErrorContains(t, err, "this release supports only")
		require.Nil(t, w.srv.Map().Node(p.Node))
	})
}

// The voters of a store that began without a network get addresses that other nodes can reach.
func TestAStoreGetsANetworkLater(t *testing.T) {
	longtest.SkipRace(t) // changing the address of a voter races inside hashicorp/raft 1.8.0: see updateAddress
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		w.stop()
		w.connect(false)
		w.start()
		defer w.stop()
		for _, s := range w.srv.cfg.Stores {
			w.srv.Offer(s, chain.StoreID{})
		}
		time.Sleep(2 * time.Second)
		m := w.srv.Map()
		require.True(t, m.Node(w.srv.cfg.self()).Voter)
		servers := w.srv.leader().servers()
		require.Equal(t, 3, voters(servers))
		for _, sv := range servers {
			id, _ := storeOf(sv.ID)
			require.Equal(t, id.String()+"@"+w.srv.cfg.self().String(), string(sv.Address))
			require.Equal(t, w.srv.cfg.self(), m.NodeOf(id))
		}
	})
}

func TestVotersFollowTheLeaderOnAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.connect(true)
		w.launch()
		defer w.stop()
		follow := func(ack LeaderAck) []string {
			w.srv.Follow(&ack)
			synctest.Wait()
			return []string{w.srv.Dirs()[0].Role, w.srv.Dirs()[1].Role}
		}
		time.Sleep(time.Minute)
		require.False(t, w.srv.HasVoter(), "a node that has joined must not found a cluster")

		first, second := []chain.StoreID{storeID(1)}, []chain.StoreID{storeID(2)}
		require.Equal(t, []string{"follower", RoleDead}, follow(LeaderAck{Term: 5, Wanted: first, Members: second}), "a member without files has lost its votes")
		require.NoError(t, w.srv.local.hub.StepDown(serverAddr(storeID(1)), 6))
		require.Equal(t, []string{"follower", RoleDead}, follow(LeaderAck{Term: 5}), "a deposed leader must not stop a voter")
		require.Equal(t, []string{RoleSpare, RoleDead}, follow(LeaderAck{Term: 6}))
		require.Equal(t, []string{RoleDead, RoleDead}, follow(LeaderAck{Term: 6, Members: first}), "a member without a log has lost its votes")
	})
}

// Regression: a node whose voter had died reported all other nodes as absent.
func TestANodeWithADeadVoterExportsNoGaugesOfOtherNodes(t *testing.T) {
	for _, isAlone := range []bool{true, false} {
		withNetwork(t, func(t *testing.T, w *world) {
			if !isAlone {
				w.peer(7, chain.RoleStore).beat()
			}
			synctest.Wait()
			for _, v := range w.srv.local.live() {
				v.log.Kill(errDisk)
			}
			time.Sleep(time.Second)
			all, err := w.reg.Gather()
			require.NoError(t, err)
			exported := map[string]bool{}
			for _, f := range all {
				exported[f.GetName()] = true
			}
			require.Equal(t, isAlone, exported[missingMetric])
		})
	}
}
