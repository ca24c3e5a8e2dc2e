package datadir

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"catena/chain"
	"catena/master/state"
)

// This file has the rules for a node that shares its cluster with other nodes.

// Membership has the ids that a cluster gives to a node that joins it.
type Membership struct {
	Cluster chain.ClusterID
	Node    chain.NodeID
}

// NodeRoles returns the roles of the node.
func (r Record) NodeRoles() chain.Roles { return cmp.Or(r.Roles, chain.AllRoles) }

// incompatible returns File.Incompatible for the record.
func (r Record) incompatible() (bits uint64) {
	if r.Shared || r.Roles != 0 {
		bits |= incompatibleNetwork
	}
	if r.Versions {
		bits |= incompatibleVersions
	}
	if r.Feature >= chain.FeatureAccounts {
		bits |= incompatibleFeature
	}
	return bits
}

// hostKey returns the name under which the host remembers the node's newest generation. Several nodes of a cluster may share
// a host. The founder has the cluster's id, as in releases without joins.
func (r Record) hostKey() chain.ID128 {
	if r.Joined {
		return r.Node
	}
	return r.Cluster
}

// hostKey returns Record.hostKey of the node that used the directory.
func (h HostRecord) hostKey() chain.ID128 { return cmp.Or(h.Node, h.Cluster) }

// RunIncarnation returns the incarnation in which a store runs if the node starts with this record. The masters on other hosts
// remember that a store has failed, and accept only a higher one. The last disk of a node cannot record one when it fails.
// So a shared node adds the generation, which rises with each start.
func (r Record) RunIncarnation(s *Store) uint64 {
	if r.Shared {
		return s.Incarnation + r.Generation
	}
	return s.Incarnation
}

// startQuorum returns how many recorded voters a start needs. That is enough to see every change that has reached a
// majority. Without other nodes, the masters' log needs a majority too.
func (r Record) startQuorum() int {
	if r.Shared {
		return (len(r.Voters()) + 1) / 2
	}
	return len(r.Voters())/2 + 1
}

// votersName returns what messages call the recorded voters. On a shared node, they are unrelated to the masters' voters.
func (r Record) votersName() string {
	if r.Shared {
		return "directories that keep this node's record"
	}
	return "voters"
}

// StartsWithout reports whether the node could start if the DIR of a store were empty, and the others that work now were present.
func (s *Set) StartsWithout(id chain.StoreID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	others := without(slices.Collect(maps.Keys(s.live)), []chain.StoreID{id})
	if s.record.Shared && s.cfg.StateDir != "" && s.generationErr == nil && slices.ContainsFunc(others, s.record.hostVouchesFor) {
		return true // see consultHost
	}
	left := slices.DeleteFunc(s.record.Voters(), func(v chain.StoreID) bool { return v == id || s.live[v] == "" })
	if listed, _ := s.Listed(); len(listed) > 0 {
		return count(listed, left) > 0
	}
	return len(left) >= s.record.startQuorum()
}

// consultHost finds the DIRs of a shared node that are as new as the host's record of the node. One of them is enough for a start.
// It is no older copy, so its voter has all its votes, and the masters know what its store lacks. consultHost reports whether it has
// changed the record.
func (p *Plan) consultHost(found []DirState, o Options) (changed bool) {
	seen := o.Seen[p.Record.hostKey()]
	if !p.Record.Shared || seen.Generation == 0 {
		return false
	}
	for _, u := range p.Use {
		d := found[indexOf(found, u.Path)]
		if d.File.Record.Generation >= seen.Generation && !p.Record.isCopy(d) && p.Record.hostVouchesFor(u.Store) {
			p.current = append(p.current, u.Store)
		}
	}
	if len(p.current) == 0 || p.hasQuorum() {
		return false
	}
	p.Record.Generation += absentGap // the absent DIRs may have later changes, which must not win when they return
	return true
}

// hostVouchesFor reports whether the state directory can show that the DIR of a store is no older copy. A snapshot of the host's own
// file system brings back both, and the DIRs on other disks would then count as the copies.
func (r *Record) hostVouchesFor(id chain.StoreID) bool {
	s, ok := r.Find(id)
	return ok && (!s.Mount.System || !slices.ContainsFunc(r.Stores, func(o Store) bool { return o.InUse() && !o.Mount.System }))
}

// hasQuorum reports whether the DIRs in use have startQuorum of the voters.
func (p *Plan) hasQuorum() bool {
	present := slices.DeleteFunc(p.Record.Voters(), func(id chain.StoreID) bool { return !p.uses(id) })
	return len(present) >= p.Record.startQuorum()
}

// keepRecord makes some of the DIRs in use the voters of a shared node, and reports whether that is a change.
func (p *Plan) keepRecord() (changed bool) {
	if !p.Record.Shared {
		return false
	}
	former := p.Record.Voters()
	if p.hasQuorum() { // otherwise the state directory keeps them from starting without the change
		p.formerVoters = former
	}
	var used []chain.StoreID
	for _, u := range p.Use {
		used = append(used, u.Store)
	}
	p.Record.moveVoters(used)
	return !slices.Equal(former, p.Record.Voters())
}

// moveVoters chooses the voters among the usable stores: MaxVoters, or more if Parity needs them. It prefers the previous ones.
func (r *Record) moveVoters(usable []chain.StoreID) {
	voters := slices.DeleteFunc(r.Voters(), func(id chain.StoreID) bool { return !slices.Contains(usable, id) })
	for _, id := range usable {
		if len(voters) < max(MaxVoters, state.VotersForParity(r.Parity)) && !slices.Contains(voters, id) {
			voters = append(voters, id)
		}
	}
	r.setVoters(voters)
}

// MarkParity adds voters to a shared node, so that it starts after the loss of as many disks as the code survives. It removes
// no voter, and needs a majority of the previous voters, so no start can miss the change.
func (s *Set) MarkParity(parity uint8) error {
	if r := s.Record(); !r.Shared || parity <= r.Parity {
		return nil
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	next := s.Record()
	next.Parity = max(next.Parity, parity)
	next.moveVoters(append(next.Voters(), s.usableStores(next)...))
	return s.writeExcluding(next, s.hasFailed)
}

func (r *Record) setVoters(ids []chain.StoreID) {
	for i := range r.Stores {
		r.Stores[i].Voter = slices.Contains(ids, r.Stores[i].ID)
	}
}

// forgetUnfinishedJoin returns the DIRs with those of an interrupted join as empty ones. Nothing was served from them, and
// the cluster does not know their stores, so the join can begin again with new ids.
func forgetUnfinishedJoin(found []DirState) []DirState {
	known := byState(found, Identified)
	if slices.ContainsFunc(known, func(d DirState) bool { return d.File.Record.Formed || !d.File.Record.Joined }) {
		return found
	}
	found = slices.Clone(found)
	for i := range found {
		if d := &found[i]; d.State == Identified {
			d.State, d.File = Empty, File{}
		}
	}
	return found
}

// checkUnformed returns problems if DIRs without a formed identity may not become a node in the way that was asked for.
// record is their newest record.
func checkUnformed(found []DirState, record Record, o Options) (problems []string) {
	switch {
	case o.Joins && len(record.Stores) > 0:
		return []string{fmt.Sprintf("the directories belong to cluster %s, whose first start was interrupted: to join another cluster, empty them", record.Cluster)}
	case o.Joins:
		return nil
	case record.Joined:
		return []string{"the join of this node was interrupted: repeat it with --join TOKEN@HOST; `catena token create` makes a new token"}
	case o.NewCluster:
		return nil
	}
	for _, d := range found {
		if d.Host.Shared && (d.State == Empty || d.State == Missing) {
			problems = append(problems, fmt.Sprintf("directory %s has no store, but belonged to cluster %s, which has other nodes", d.Path, d.Host.Cluster))
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return append(problems, "not creating a new cluster: if the data of this host is lost, join again with --join TOKEN@HOST, and the other hosts refill it; "+
		"to create a new cluster, start once with --new-cluster"+o.forgetRemedy())
}

// checkRoles returns a problem if the DIRs belong to a node with other roles.
func checkRoles(record Record, o Options) []string {
	want := cmp.Or(o.Roles, chain.AllRoles)
	if len(record.Stores) == 0 || record.NodeRoles() == want {
		return nil
	}
	command := record.NodeRoles().String()
	if record.NodeRoles() == chain.AllRoles {
		command = "server"
	}
	return []string{fmt.Sprintf("the directories belong to a node with the roles %s, not %s: start them with `catena %s`", record.NodeRoles(), want, command)}
}

// foundOrJoin checks that a new node may found a cluster, or gives its record the ids from the cluster that it joins.
func (t *start) foundOrJoin(p *Plan) error {
	switch {
	case p.Fresh && p.Record.Joined && t.cfg.Meet != nil:
		return t.meet(p)
	case p.Fresh && p.Record.Joined:
		m, err := t.cfg.Join()
		p.Record.Cluster, p.Record.Node = m.Cluster, m.Node
		return err
	case p.Fresh && t.cfg.CheckFounding != nil:
		return t.cfg.CheckFounding()
	}
	return nil
}

// prepareSharing retires the witness for good. Voters on other nodes could go on without its knowledge.
func (s *Set) prepareSharing() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.isSharing = true
	_ = s.recordError(&s.noWitness, ErrNeedsNoWitness)
	return s.retireWitness()
}

// Share records that the cluster has other nodes. It must succeed before the first one is admitted. From then on, the node
// does not start without its network, older releases refuse its DIRs, and SetVoters does nothing.
func (s *Set) Share() error {
	if s.isShared.Load() {
		return nil
	}
	if err := s.prepareSharing(); err != nil {
		return err
	}
	if err := s.update(func(r *Record) error { r.Shared = true; return nil }); err != nil {
		return err
	}
	s.isShared.Store(true)
	_ = s.WriteHostRecords() // StateDirError returns the error
	return nil
}
