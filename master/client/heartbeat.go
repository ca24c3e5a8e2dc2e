package client

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"catena/chain"
	"catena/chain/transport"
	"catena/chain/transport/retry"
	"catena/master"
	"catena/master/state"
)

const (
	// minPause is the least time between two heartbeats on a link. A new epoch of many chains causes a burst of reports.
	minPause = 10 * time.Millisecond
	// maxReports keeps a heartbeat below master.MaxHeartbeat after a long outage. The others follow in the next ones.
	maxReports = 512
	// maxStoreBytes does the same for the reports of stores, by the measure of reportSize.
	maxStoreBytes = master.MaxHeartbeat / 2
	// leaderTTL is how long the reply of a leader is trusted.
	leaderTTL = 2 * time.Second
)

// versionedReport is the newest report of a store. version grows with each change.
type versionedReport struct {
	master.StoreReport
	version uint64
}

// link sends heartbeats to one node with a voter, and watches its map.
type link struct {
	to     chain.NodeID
	cancel context.CancelFunc
	// wake has an element if a report should not wait for the next interval.
	wake chan struct{}
	// acked has the versions of the stores' reports that the node has acknowledged.
	acked map[chain.StoreID]uint64
	// firstStore is the index of the store that did not fit in the last heartbeat, or 0. The next one begins there.
	firstStore int
	// reports has the replicas' reports that it has not acknowledged, oldest first. There is at most one of each kind
	// for a replica and a sender, which bounds their number while the node is down.
	reports []chain.Report
	// lastRefusal is the last error that the node has returned. Each new one is logged once.
	lastRefusal string
}

// updateLinks starts a link to each other node with a voter, and stops the others.
func (c *Client) updateLinks(m *chain.Map) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isFenced(m.Version) {
		m = &chain.Map{}
	}
	for id, l := range c.links {
		if n := m.Node(id); n == nil || !n.Voter {
			l.cancel()
			delete(c.links, id)
		}
	}
	for _, n := range m.Nodes {
		if !n.Voter || n.ID == c.cfg.Self.ID || c.links[n.ID] != nil {
			continue
		}
		ctx, cancel := context.WithCancel(c.ctx)
		l := &link{to: n.ID, cancel: cancel, wake: make(chan struct{}, 1), acked: map[chain.StoreID]uint64{}}
		c.links[n.ID] = l
		c.tasks.Go(func() { c.sendHeartbeats(ctx, l) })
		c.tasks.Go(func() { c.watchMap(ctx, l.to) })
	}
}

func (c *Client) sendHeartbeats(ctx context.Context, l *link) {
	t := time.NewTicker(c.cfg.Every)
	defer t.Stop()
	for {
		wake := l.wake
		if c.sendHeartbeat(ctx, l) != nil {
			wake = nil // after an error, wait for the next interval
		}
		sent := time.Now()
		c.awaitHeartbeat(ctx, l, t, wake)
		if left := minPause - time.Since(sent); ctx.Err() != nil || left > 0 && !retry.Pause(ctx, left) {
			return
		}
	}
}

// awaitHeartbeat returns when the next heartbeat is due. A follower acts on heartbeats only after an election, so it gets half
// as many while the leader replies.
func (c *Client) awaitHeartbeat(ctx context.Context, l *link, t *time.Ticker, wake <-chan struct{}) {
	for range 2 {
		select {
		case <-t.C:
		case <-wake:
			t.Reset(c.cfg.Every) // this heartbeat replaces a regular one
			return
		case <-ctx.Done():
		}
		if leader := c.leader.Load(); leader == nil || leader.node == l.to || time.Since(leader.at) > 2*c.cfg.Every {
			return
		}
	}
}

// isRemote is like errors.Is for an error from another node, of which only the text arrives.
func isRemote(err, target error) bool { return strings.Contains(err.Error(), target.Error()) }

func (c *Client) sendHeartbeat(ctx context.Context, l *link) error {
	h, versions := c.nextHeartbeat(l)
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	ack, err := transport.CallJSON[master.Ack](ctx, c.cfg.Endpoint, l.to, chain.RoleMaster, master.HeartbeatService, h)
	// A removed node reports its removal when it asks for the next map.
	if refusal, ok := errors.AsType[*transport.RemoteError](err); ok && refusal.Error() != l.lastRefusal && !isRemote(refusal, master.ErrNodeRemoved) {
		l.lastRefusal = refusal.Error()
		c.cfg.Logger.Error("a master refuses the heartbeats of this node", "node", l.to.String(), "err", err)
	}
	c.finishHeartbeat(l, &h, versions, err == nil && !ack.Resend)
	if err == nil && ack.Leader != nil && !c.isFenced(ack.Leader.Term) {
		c.leader.Store(&leaderReply{LeaderAck: ack.Leader, node: l.to, at: time.Now()})
		if c.cfg.Masters != nil {
			c.cfg.Masters.Follow(ack.Leader)
		}
	}
	return err
}

// nextHeartbeat returns what a link has to send, and the versions of the stores' reports that the receiver then has.
func (c *Client) nextHeartbeat(l *link) (master.Heartbeat, map[chain.StoreID]uint64) {
	h := master.Heartbeat{Node: c.cfg.Self, Start: c.start, Seq: c.seq.Add(1)}
	versions := map[chain.StoreID]uint64{}
	if c.cfg.Masters != nil {
		h.Dirs = c.cfg.Masters.Dirs()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	first, size, isFull := l.firstStore, 0, false
	l.firstStore = 0
	for n := range c.stores {
		i := (first + n) % len(c.stores)
		s := c.stores[i]
		if versions[s.ID] = l.acked[s.ID]; l.acked[s.ID] == s.version {
			continue
		}
		if add := reportSize(s.Alive); size == 0 || add == 0 || size+add <= maxStoreBytes {
			h.Stores, versions[s.ID], size = append(h.Stores, s.StoreReport), s.version, size+add
		} else if !isFull {
			l.firstStore, isFull = i, true
			l.signal()
		}
	}
	h.Reports = slices.Clone(l.reports[:min(len(l.reports), maxReports)])
	return h, versions
}

// reportSize returns an upper estimate of what a store's replicas take of master.MaxHeartbeat, where each value counts as 32 bytes or more.
// It is 0 for a lost store, so that a loss never waits.
func reportSize(info *master.StoreInfo) int {
	if info == nil {
		return 0
	}
	size := 256*len(info.Replicas) + 32*len(info.Sizes)
	for _, r := range info.Replicas {
		if t := r.Tablet; t != nil {
			size += 320 + (len(t.SizeKey)+len(t.LoadKey))*4/3
		}
	}
	return size
}

// finishHeartbeat records what the receiver knows now. If upToDate is false, the receiver may have restarted or
// lost this node, so it gets all stores again.
func (c *Client) finishHeartbeat(l *link, h *master.Heartbeat, versions map[chain.StoreID]uint64, upToDate bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !upToDate {
		clear(l.acked)
		l.signal()
		return
	}
	l.acked = versions
	l.reports = slices.DeleteFunc(l.reports, func(r chain.Report) bool { return slices.Contains(h.Reports, r) })
	if len(l.reports) > 0 {
		l.signal()
	}
}

func (l *link) signal() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// reportDeadVoters sends heartbeats when a voter of this process dies. If it was the leader, they start the election.
func (c *Client) reportDeadVoters() {
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-c.cfg.Masters.VoterDied():
		}
		c.mu.Lock()
		c.signalLinks()
		c.mu.Unlock()
	}
}

// signalLinks makes each link send a heartbeat at once. The caller holds mu.
func (c *Client) signalLinks() {
	for _, l := range c.links {
		l.signal()
	}
}

// Report sends a replica's report to the masters.
func (c *Client) Report(r chain.Report) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.links {
		l.reports = append(slices.DeleteFunc(l.reports, func(o chain.Report) bool {
			return o.Kind == r.Kind && o.Chain == r.Chain && o.Replica.Store == r.Replica.Store && o.From.Store == r.From.Store
		}), r)
		l.signal()
	}
}

// Offer is like master.Server.Offer.
func (c *Client) Offer(n state.NewStore, replaces chain.StoreID) {
	c.updateStore(n.ID, func(r *master.StoreReport) { r.Offer = &state.Offer{Store: n, Replaces: replaces} })
}

// StoreAlive reports that a store works, unless it was reported as broken.
func (c *Client) StoreAlive(id chain.StoreID, info master.StoreInfo) {
	c.updateStore(id, func(r *master.StoreReport) {
		if !r.Broken {
			r.Alive, r.Lost, r.WaitsForSpace = &info, "", false
		}
	})
}

// StoreLost reports that a store cannot serve. A broken one returns only after StoreRepaired.
func (c *Client) StoreLost(id chain.StoreID, broken bool, reason string) {
	c.updateStore(id, func(r *master.StoreReport) {
		r.Alive, r.Lost, r.Broken, r.WaitsForSpace = nil, reason, r.Broken || broken, false
	})
}

// StoreWaits is like master.Server.StoreWaits.
func (c *Client) StoreWaits(id chain.StoreID, reason string) {
	c.updateStore(id, func(r *master.StoreReport) { r.Alive, r.Lost, r.WaitsForSpace = nil, reason, true })
}

// StoreRepaired lets StoreAlive report a broken store again. The masters accept it only with a higher incarnation.
func (c *Client) StoreRepaired(id chain.StoreID) {
	c.updateStore(id, func(r *master.StoreReport) { r.Broken = false })
}

// ForgetStore ends the reports about a store that was replaced or removed.
func (c *Client) ForgetStore(id chain.StoreID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stores = slices.DeleteFunc(c.stores, func(s *versionedReport) bool { return s.ID == id })
}

func (c *Client) updateStore(id chain.StoreID, change func(*master.StoreReport)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.stores, func(s *versionedReport) bool { return s.ID == id })
	if i < 0 {
		i = len(c.stores)
		c.stores = append(c.stores, &versionedReport{StoreReport: master.StoreReport{ID: id}})
	}
	change(&c.stores[i].StoreReport)
	c.stores[i].version++
	c.signalLinks()
}

// recentLeader returns the last reply of a leader on another node, or nil if it is too old.
func (c *Client) recentLeader() *leaderReply {
	if l := c.leader.Load(); l != nil && time.Since(l.at) < leaderTTL {
		return l
	}
	return nil
}

// CanCommitWithout is like master.Server.CanCommitWithout.
func (c *Client) CanCommitWithout(stores map[chain.StoreID]bool) bool {
	if s := c.cfg.Masters; s != nil && s.CanCommitWithout(stores) {
		return true
	}
	// The leader does without a member that is dead. The voter on a disk that hangs may be killed just before its store.
	isNeeded := func(id chain.StoreID) bool { return c.cfg.Masters == nil || c.cfg.Masters.RunsVoter(id) }
	l := c.recentLeader()
	return l != nil && !slices.ContainsFunc(l.Members, isNeeded)
}

// CheckLeader returns master.ErrNoLeader unless this node has the leader, or has just heard from it.
func (c *Client) CheckLeader() error {
	if c.recentLeader() == nil && !c.leads() {
		return master.ErrNoLeader
	}
	return nil
}
