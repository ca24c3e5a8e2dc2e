package master

import (
	"cmp"
	"slices"

	"catena/chain"
	"catena/master/raftlog"
	"catena/master/state"

	"github.com/hashicorp/raft"
)

// This file chooses the directories that hold a voter. If two of three voters share a disk or a host, the masters
// cannot work without it, however many copies of the objects are left.

// sharing is the number of failure domain levels that a seat shares with the closest other server: see state.SharedLevels.
// With erasure coding, voters must share hosts, so it is the sum of state.Crowding with all other servers.
type sharing int

// spare is a directory that can take a new voter.
type spare struct {
	seat
	// stalled is the position of its node in Server.stalledNodes, or -1.
	stalled int
	shares  sharing
	// replaces is set if its store replaces a lost one.
	replaces bool
	// order is the position of its node among those that have joined.
	order int
}

// compare orders better spares first.
func (s spare) compare(o spare) int {
	rank := map[bool]int{false: 1}
	return cmp.Or(s.stalled-o.stalled, cmp.Compare(s.shares, o.shares), rank[s.replaces]-rank[o.replaces], s.order-o.order)
}

// spares returns the directories that can take a new voter, the best one first.
func (s *Server) spares(servers []raft.Server) (found []spare) {
	st := s.newest()
	if st == nil {
		return nil
	}
	for _, at := range s.usableSeats(st) {
		node, rec := cmp.Or(at.node, s.self()), st.Store(at.store)
		order := slices.IndexFunc(st.Nodes, func(n chain.Node) bool { return n.ID == node })
		hasStore := rec != nil && rec.State == chain.StoreLive && !s.obs.down(at.store)
		needsNoStore := order >= 0 && !st.Nodes[order].Roles.HasAny(chain.RoleStore)
		isMember := slices.ContainsFunc(servers, func(sv raft.Server) bool { return sv.ID == serverID(at.store) })
		if isMember || s.isDrained(st, at) || !hasStore && !needsNoStore || order < 0 && !at.node.IsZero() {
			continue
		}
		found = append(found, spare{
			seat: at, stalled: slices.Index(s.stalledNodes, at.node), shares: s.sharingOf(st, at, servers),
			replaces: rec != nil && !rec.Replaces.IsZero(), order: order,
		})
	}
	slices.SortStableFunc(found, spare.compare)
	return found
}

// canReplace reports whether a spare should take the place of the i-th server, which is lost. As long as that one may return, no
// spare may give a disk the majority. The loss of that disk would be final, although the returning voter could have made up for it.
func (s *Server) canReplace(servers []raft.Server, i int) bool {
	spares, st := s.spares(servers), s.newest()
	if len(spares) == 0 {
		return false
	}
	disks := s.disksOf(st, servers)
	if hasMajority(disks) || !s.mayReturn(st, s.seatOf(servers[i])) {
		return true
	}
	return slices.ContainsFunc(spares, func(sp spare) bool {
		disks[i] = s.domainOf(st, sp.seat)
		return !hasMajority(disks)
	})
}

// disksOf returns the disk of each server.
func (s *Server) disksOf(st *state.State, servers []raft.Server) (disks [][4]string) {
	for _, sv := range servers {
		disks = append(disks, s.domainOf(st, s.seatOf(sv)))
	}
	return disks
}

// hasMajority reports whether more than half of the voters are on one disk.
func hasMajority(disks [][4]string) bool {
	voters := map[[4]string]int{}
	for _, d := range disks {
		if voters[d]++; 2*voters[d] > len(disks) {
			return true
		}
	}
	return false
}

// mayReturn reports whether the directory of a lost voter is only absent: it had no I/O error, and no operator has given it up.
func (s *Server) mayReturn(st *state.State, at seat) bool {
	rec := st.Store(at.store)
	isReplaced := slices.ContainsFunc(st.Stores, func(o *state.Store) bool { return o.Replaces == at.store })
	return rec != nil && !rec.Broken && !rec.Removed && !isReplaced && !s.isDrained(st, at)
}

// usableSeats returns the directories of all live nodes in which a voter can run.
func (s *Server) usableSeats(st *state.State) (seats []seat) {
	for _, d := range s.dirs() {
		if !s.isUnusable(d.Store) {
			seats = append(seats, seat{store: d.Store})
		}
	}
	for _, n := range s.nodes.alive() {
		if node := st.Node(n.record.ID); node == nil || !st.MayVote(node) {
			continue
		}
		for _, d := range n.dirs {
			if d.Role != RoleDead {
				seats = append(seats, seat{store: d.Store, node: n.record.ID})
			}
		}
	}
	return seats
}

// isUnusable reports whether the directory of a store cannot hold a voter until the next start or reset.
func (s *Server) isUnusable(id chain.StoreID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.voters[id]
	return s.unusable[id] != nil || v != nil && v.isDead()
}

// ensureRunning starts the server of a directory unless it has one. It does so in the background, because the disk may
// hang. A member with a vote must have its files.
func (s *Server) ensureRunning(d Dir, isMember bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.starting[d.Store] && s.voters[d.Store] == nil && s.unusable[d.Store] == nil {
		s.starting[d.Store] = true
		recovery := s.Recovery()
		go func() {
			v, err := s.openSpare(d, recovery, isMember)
			s.adoptSpare(d.Store, recovery, v, err)
		}()
	}
}

// openSpare opens and runs the server of a directory. It keeps the files of an earlier membership, because they hold the
// votes that the server has cast.
func (s *Server) openSpare(d Dir, recovery uint32, isMember bool) (*voter, error) {
	if err := s.eraseOutdated(d, recovery); err != nil {
		return nil, err
	}
	exists, err := raftlog.Exists(d.FS)
	if err != nil {
		return nil, err
	}
	if isMember && !exists {
		return nil, errLostVotes(d.Store)
	}
	v, err := s.openVoter(d)
	if err != nil {
		return nil, err
	}
	if isMember {
		err = v.checkNotBlank()
	}
	if err == nil {
		err = s.run(v)
	}
	if err != nil {
		v.stop()
		return nil, err
	}
	return v, nil
}

// adoptSpare records the result of openSpare.
func (s *Server) adoptSpare(id chain.StoreID, recovery uint32, v *voter, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.wake()
	delete(s.starting, id)
	if !s.hasDir(id) || recovery < s.Recovery() { // it was removed or fenced meanwhile
		if v != nil {
			s.closeVoter(v)
		}
		return
	}
	if err != nil {
		s.cfg.Logger.Error("failed to create a voter", "store", id.String(), "err", err)
		s.unusable[id] = err
		return
	}
	s.voters[id] = v
	if s.isStopping() { // Close may have stopped the others already
		v.stop()
	}
}

// release stops a voter that is no longer a member. Its files are kept, so that it can be added again, but not before
// they are closed.
func (s *Server) release(v *voter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.voters[v.store] != v {
		return
	}
	s.cfg.Logger.Info("stopping a voter that is no longer a member", "store", v.store.String())
	delete(s.voters, v.store)
	s.closeVoter(v)
}

// closeVoter stops a voter in the background. Its directory counts as starting until then. The caller holds mu.
func (s *Server) closeVoter(v *voter) {
	s.starting[v.store] = true
	go func() {
		<-v.stop()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.starting, v.store)
	}()
}

// domainOf returns the failure domain of a seat. The directory of a node without stores counts as a disk of its own.
func (s *Server) domainOf(st *state.State, at seat) [4]string {
	if rec := st.Store(at.store); rec != nil {
		return rec.Domain
	}
	domain := [4]string{3: at.store.String()}
	if n := st.Node(cmp.Or(at.node, s.self())); n != nil {
		domain[2] = n.Host
	}
	return domain
}

// sharingOf returns what a seat shares with the other servers that stay.
func (s *Server) sharingOf(st *state.State, at seat, servers []raft.Server) (shares sharing) {
	own := s.domainOf(st, at)
	for _, sv := range servers {
		switch other := s.seatOf(sv); {
		case other.store == at.store || s.isDrained(st, other):
		case st.Coding.IsZero():
			shares = max(shares, sharing(state.SharedLevels(&own, new(s.domainOf(st, other)))))
		default:
			shares += sharing(state.Crowding(&own, new(s.domainOf(st, other))))
		}
	}
	return shares
}

// spreadVoters adds a server if it would share less with the others than a follower does. Once it has a vote,
// removeSurplus removes that follower. In this order, the masters survive the loss of any other disk during the move.
func (s *Server) spreadVoters(leader *voter, servers []raft.Server) bool {
	i, shares := s.mostSharing(leader, servers)
	if shares == 0 {
		return false
	}
	st, others := leader.fsm.state(), slices.Delete(slices.Clone(servers), i, i+1)
	spares := slices.DeleteFunc(s.spares(servers), func(sp spare) bool { return s.sharingOf(st, sp.seat, others) >= shares })
	if ready, _ := s.votersReady(); ready < s.maxVoters() || len(spares) == 0 {
		return false
	}
	s.addSpare(leader, spares[0].seat)
	return true
}

// removeSurplus removes a follower if there are too many servers. One that does not run goes first.
func (s *Server) removeSurplus(leader *voter, servers []raft.Server) bool {
	if len(servers) <= s.maxVoters() {
		return false
	}
	i := slices.IndexFunc(servers, func(sv raft.Server) bool { return !s.runs(s.seatOf(sv)) })
	if i < 0 {
		i, _ = s.mostSharing(leader, servers)
	}
	if !s.canRemove(servers, i) {
		return true
	}
	err := s.removeServer(leader, servers[i])
	s.logChange(err, "removed a voter that was replaced by one on another disk or host", "failed to remove a surplus voter; will retry", servers[i].ID)
	return true
}

// mostSharing returns the index of the follower that shares the most with another server; -1 if there is no follower.
func (s *Server) mostSharing(leader *voter, servers []raft.Server) (index int, most sharing) {
	st := leader.fsm.state()
	index = -1
	for i, sv := range servers {
		if shares := s.sharingOf(st, s.seatOf(sv), servers); sv.ID != serverID(leader.store) && (index < 0 || shares > most) {
			index, most = i, shares
		}
	}
	return index, most
}
