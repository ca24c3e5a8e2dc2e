package master

import (
	"cmp"
	"slices"

	"catena/chain"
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
	// stalled is the position of its node in driver.stalledNodes, or -1.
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
func (dr *driver) spares(servers []raft.Server) (found []spare) {
	st := dr.s.newest()
	if st == nil {
		return nil
	}
	for _, at := range dr.usableSeats(st) {
		node, rec := cmp.Or(at.node, dr.s.cfg.self()), st.Store(at.store)
		order := slices.IndexFunc(st.Nodes, func(n chain.Node) bool { return n.ID == node })
		hasStore := rec != nil && rec.State == chain.StoreLive && !dr.s.obs.Down(at.store)
		needsNoStore := order >= 0 && !st.Nodes[order].Roles.HasAny(chain.RoleStore)
		isMember := slices.ContainsFunc(servers, func(sv raft.Server) bool { return sv.ID == serverID(at.store) })
		if isMember || dr.isDrained(st, at) || !hasStore && !needsNoStore || order < 0 && !at.node.IsZero() {
			continue
		}
		found = append(found, spare{
			seat: at, stalled: slices.Index(dr.stalledNodes, at.node), shares: dr.sharingOf(st, at, servers),
			replaces: rec != nil && !rec.Replaces.IsZero(), order: order,
		})
	}
	slices.SortStableFunc(found, spare.compare)
	return found
}

// canReplace reports whether a spare should take the place of the i-th server, which is lost. As long as that one may return, no
// spare may give a disk the majority. The loss of that disk would be final, although the returning voter could have made up for it.
func (dr *driver) canReplace(servers []raft.Server, i int) bool {
	spares, st := dr.spares(servers), dr.s.newest()
	if len(spares) == 0 {
		return false
	}
	disks := dr.s.disksOf(st, servers)
	if hasMajority(disks) || !dr.mayReturn(st, dr.s.seatOf(servers[i])) {
		return true
	}
	return slices.ContainsFunc(spares, func(sp spare) bool {
		disks[i] = dr.s.domainOf(st, sp.seat)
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
func (dr *driver) mayReturn(st *state.State, at seat) bool {
	rec := st.Store(at.store)
	isReplaced := slices.ContainsFunc(st.Stores, func(o *state.Store) bool { return o.Replaces == at.store })
	return rec != nil && !rec.Broken && !rec.Removed && !isReplaced && !dr.isDrained(st, at)
}

// usableSeats returns the directories of all live nodes in which a voter can run.
func (dr *driver) usableSeats(st *state.State) (seats []seat) {
	for _, d := range dr.s.local.dirs() {
		if !dr.s.local.isUnusable(d.Store) {
			seats = append(seats, seat{store: d.Store})
		}
	}
	for _, n := range dr.s.nodes.alive() {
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

// domainOf returns the failure domain of a seat. The directory of a node without stores counts as a disk of its own.
func (s *Server) domainOf(st *state.State, at seat) [4]string {
	if rec := st.Store(at.store); rec != nil {
		return rec.Domain
	}
	domain := [4]string{3: at.store.String()}
	if n := st.Node(cmp.Or(at.node, s.cfg.self())); n != nil {
		domain[2] = n.Host
	}
	return domain
}

// sharingOf returns what a seat shares with the other servers that stay.
func (dr *driver) sharingOf(st *state.State, at seat, servers []raft.Server) (shares sharing) {
	own := dr.s.domainOf(st, at)
	for _, sv := range servers {
		switch other := dr.s.seatOf(sv); {
		case other.store == at.store || dr.isDrained(st, other):
		case !st.Coding.IsEnabled():
			shares = max(shares, sharing(state.SharedLevels(&own, new(dr.s.domainOf(st, other)))))
		default:
			shares += sharing(state.Crowding(&own, new(dr.s.domainOf(st, other))))
		}
	}
	return shares
}

// spreadVoters adds a server if it would share less with the others than a follower does. Once it has a vote,
// removeSurplus removes that follower. In this order, the masters survive the loss of any other disk during the move.
func (dr *driver) spreadVoters(leader *voter, servers []raft.Server) bool {
	i, shares := dr.mostSharing(leader, servers)
	if shares == 0 {
		return false
	}
	st, others := leader.fsm.state(), slices.Delete(slices.Clone(servers), i, i+1)
	spares := slices.DeleteFunc(dr.spares(servers), func(sp spare) bool { return dr.sharingOf(st, sp.seat, others) >= shares })
	if ready, _ := dr.s.votersReady(); ready < dr.s.maxVoters() || len(spares) == 0 {
		return false
	}
	dr.addSpare(leader, spares[0].seat)
	return true
}

// removeSurplus removes a follower if there are too many servers. One that does not run goes first.
func (dr *driver) removeSurplus(leader *voter, servers []raft.Server) bool {
	if len(servers) <= dr.s.maxVoters() {
		return false
	}
	i := slices.IndexFunc(servers, func(sv raft.Server) bool { return !dr.s.runs(dr.s.seatOf(sv)) })
	if i < 0 {
		i, _ = dr.mostSharing(leader, servers)
	}
	if !dr.canRemove(servers, i) {
		return true
	}
	dr.removeServer(leader, servers[i], "removed a voter that was replaced by one on another disk or host", "failed to remove a surplus voter; will retry")
	return true
}

// mostSharing returns the index of the follower that shares the most with another server; -1 if there is no follower.
func (dr *driver) mostSharing(leader *voter, servers []raft.Server) (index int, most sharing) {
	st := leader.fsm.state()
	index = -1
	for i, sv := range servers {
		if shares := dr.sharingOf(st, dr.s.seatOf(sv), servers); sv.ID != serverID(leader.store) && (index < 0 || shares > most) {
			index, most = i, shares
		}
	}
	return index, most
}
