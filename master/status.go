package master

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"
	"time"

	"catena/chain"
	"catena/master/raftlog"
	"catena/master/state"

	"github.com/hashicorp/raft"
)

// Status describes the masters and the cluster for operators and health checks.
type Status struct {
	Cluster chain.ClusterID
	// Leader is the store whose voter leads; zero if none is known.
	Leader chain.StoreID
	// Feature is the active feature level.
	Feature uint32
	// Nodes is empty without a network.
	Nodes []NodeStatus
	// Voters has the directories of this process, and the voters of other nodes.
	Voters []VoterStatus
	// VotersWanted and VotersReady are the numbers behind catena_master_voters_missing.
	// VotersReady is 0 while there is no leader.
	VotersWanted, VotersReady int
	// Version is the version of the newest map; 0 before the first one.
	Version uint64
	// Factor is the replication factor.
	Factor uint8
	// FactorGrowth is state.State.FactorGrowth, and Maintenance is state.State.MaintenanceLeft.
	FactorGrowth string                 `json:",omitempty"`
	Maintenance  map[chain.NodeID]int64 `json:",omitempty"`
	// Repair has the settings of repair with the defaults filled in. It is zero while they are unknown.
	Repair chain.RepairSettings `json:",omitzero"`
	// Coding is nil unless a code is enabled.
	Coding *CodingStatus `json:",omitempty"`
	Stores []StoreStatus
	// Tablets and DataChains count the chains of each type. Tablets includes the
	// system tablet.
	Tablets, DataChains int
	// Chains counts all chains, also the positions of coding groups. BelowFactor counts the chains that are not fully
	// replicated, AboveFactor those with more members than Factor.
	// Unwritable counts the chains that take no writes; see state.Chain.Writable.
	Chains, BelowFactor, AboveFactor, Unwritable int
	// Refusing counts the chains that refuse new objects because a member's store is full.
	Refusing int
	// SharingHost is state.State.SharingHost, and StorageHosts is state.State.StorageHosts.
	SharingHost, StorageHosts int
	// Confirming counts the chains in BelowFactor that only await confirmation of the newest epoch.
	Confirming int
	// Notable has the tablets that are large, hot or splitting.
	Notable []state.NotableTablet
	// Below lists the chains counted by BelowFactor.
	Below []ChainStatus
	// Plan lists the changes that the driver makes next, one per line. Without a leader it makes
	// none.
	Plan string
	// Notes explain why no replicas move or removals wait, and Balanced reports whether no replica can move; see state.Explanation.
	Notes    []string
	Balanced bool
	// Forecast has all copies that are left to make. It is empty without a leader.
	Forecast state.Forecast
	// Layout is nil without a leader, and while the space of the stores is unknown.
	Layout *state.LayoutAdvice `json:",omitempty"`
	// Forced lists all restarts that operators have ever forced.
	Forced []state.Forced
	// Losses has the chains and groups whose data they have given up.
	Losses chain.Losses `json:",omitempty"`
	// Leftovers has the Leftover of each store in use that has one.
	Leftovers map[chain.StoreID]Leftover
}

// HasAllCopies reports whether a master leads, and each chain has all its copies on stores that answer.
func (s *Status) HasAllCopies() bool {
	return !s.Leader.IsZero() && s.Chains > 0 && s.BelowFactor == s.Confirming
}

// StoreStatus combines the log's record of a store with its observed health. A replaced store that is in use
// again is not replaced here, although the log says so until it is alive.
type StoreStatus struct {
	state.Store
	// Alive reports whether the store is up, and Full whether it refuses new replicas.
	// Seen is why it is not alive.
	Alive, Full bool
	Seen        string
	// Replicas counts the chains that have a member on the store. OnlyCopy counts those
	// with a replica on it for which no complete member on another store can serve.
	// DownCopies counts those of them that are down. Several stores can have replicas of such a chain.
	Replicas, OnlyCopy, DownCopies int
	// NeededShards counts the positions in OnlyCopy: their groups cannot be read without the store. DownCopies omits them.
	NeededShards int `json:",omitempty"`
	// GivenUp counts the forced chains of which the store may have the only copies of some writes.
	GivenUp int
	// Kept counts those of them that were lost. The store keeps their replicas until the losses are released.
	Kept int `json:",omitempty"`
	// Away describes the store's absence; nil if it is alive or nothing is known yet.
	Away *Away
}

// Away describes the absence of a store as observed by this process.
type Away struct {
	// Broken is set after an I/O error. The masters do not wait for a broken store.
	// Any other store may return with its data.
	Broken bool
	// For is how long the store has been away. OrLonger is set if it was already away
	// when this process started; For then counts from the start.
	For      time.Duration
	OrLonger bool
	// WaitLeft is how much longer the masters wait for the store before they create its
	// replicas elsewhere; 0 if they no longer wait.
	WaitLeft time.Duration
}

// ChainStatus describes a chain that is not fully replicated.
type ChainStatus struct {
	state.Chain
	// Next is the next change to the chain, or what it is waiting for.
	Next string
	// Unwritable reports whether the chain takes no writes, and Down whether no complete member can serve.
	// Neither is set for a position whose group can be read.
	Unwritable, Down bool
	// Confirming is set if Status.Confirming counts the chain.
	Confirming bool `json:",omitempty"`
	// Pause is the longest time for which the chain takes no writes before the masters make their next change; 0 if no timer runs.
	Pause time.Duration `json:",omitempty"`
	// Partitioned is set if the chain is unwritable because its members cannot reach each other.
	Partitioned bool `json:",omitempty"`
}

// VoterStatus describes the voter of one directory.
type VoterStatus struct {
	Store chain.StoreID
	// Node is zero without a network.
	Node chain.NodeID
	// Role is one of the constants below.
	Role string
	// Reason is why the voter is dead or absent.
	Reason string
	// Listed is set if the witness lists it. Only Status sets it.
	Listed bool `json:",omitempty"`
	// Damaged is set if its log is damaged or lost.
	Damaged bool
	// ResetRequest is not 0 while a damaged voter waits for a ResetPermit.
	ResetRequest uint64 `json:",omitempty"`
	// Denied is set if this process may not open its files.
	Denied bool
}

// The values of VoterStatus.Role.
const (
	RoleLeader    = "leader"
	RoleFollower  = "follower"
	RoleCandidate = "candidate"

	// In these roles, a directory runs no voter.
	RoleSpare  = "spare"
	RoleDead   = "dead"
	RoleAbsent = "absent" // another node has not reported its voter
)

// Status returns the current status of the masters and the cluster.
func (s *Server) Status() Status {
	out := s.votersStatus()
	led := !out.Leader.IsZero()
	if m := s.Map(); m != nil {
		out.Version = m.Version
	}
	st, obs, err := s.plannerInput()
	if err != nil {
		out.Cluster, out.Plan, out.Stores = s.cfg.Cluster, s.Plan(), s.reportedStores()
		return out
	}
	var plan state.Explanation
	if led {
		plan, out.Forecast = state.Explain(st, obs), state.Predict(st, obs)
		plan.Notes = append(plan.Notes, s.removalNotes(st)...)
		out.Layout = s.adviser.statusAdvice(st, obs)
	} else {
		plan.Tablets = st.StalledSplits()
	}
	out.Cluster, out.Factor, out.Forced, out.Plan = st.Cluster, st.Factor, st.Forced, state.Describe(plan.Commands)
	out.Notes, out.Balanced, out.Notable = plan.Notes, plan.Balanced, plan.Tablets
	out.Losses = st.Losses
	out.Feature, out.Nodes, out.Stores, out.Leftovers = st.Feature, s.nodeStatus(st), s.storeStatus(st, obs), s.Leftovers()
	out.Tablets, out.DataChains = len(st.Tablets), st.CountChains(chain.KindData)
	out.Coding, out.Repair = s.codingStatus(st), s.repairSettings(st)
	out.FactorGrowth, out.Maintenance = st.FactorGrowth(&obs), s.maintenanceLeft(st)
	partitioned := state.Partitioned(st, obs)
	out.Chains, out.Unwritable = len(st.Chains), len(st.Unwritable(s.obs.Confirm(), led, partitioned))
	out.Refusing, out.SharingHost, out.StorageHosts = len(st.Refusing(s.obs.Full)), st.SharingHost(), st.StorageHosts()
	for _, c := range st.BelowFactor(s.obs.Confirm()) {
		below := s.chainStatus(st, c, plan, led, partitioned[c.Config.Chain])
		if below.Confirming = st.IsConfirming(c, &obs, s.obs.Confirm()); below.Confirming {
			out.Confirming++
		}
		out.Below = append(out.Below, below)
	}
	out.BelowFactor = len(out.Below)
	for _, c := range st.Chains {
		if st.HasSurplus(c) {
			out.AboveFactor++
		}
	}
	return out
}

// votersStatus returns a Status with only the fields about voters.
func (s *Server) votersStatus() (out Status) {
	if v := s.ledVoter(); v != nil {
		out.Leader = v.store
		if _, id := v.raft.LeaderWithID(); id != "" {
			out.Leader, _ = storeOf(id)
		}
	}
	listed, _ := s.local.listed()
	for _, d := range s.Dirs() {
		d.Listed = slices.Contains(listed, d.Store)
		out.Voters = append(out.Voters, d.VoterStatus)
	}
	if live := s.local.live(); len(live) > 0 {
		out.Voters = append(out.Voters, s.remoteVoterStatus(cmp.Or(s.ledVoter(), live[0]))...)
	}
	out.VotersWanted = s.votersWanted()
	out.VotersReady, _ = s.votersReady()
	return out
}

func (s *Server) storeStatus(st *state.State, obs state.Observed) (out []StoreStatus) {
	replicas, by := map[chain.StoreID]int{}, s.obs.Confirm()
	for _, c := range st.Chains {
		for _, r := range slices.Concat(c.Config.Serving, c.Config.Syncing) {
			replicas[r.Store]++
		}
	}
	for _, r := range st.Stores {
		h := obs.Stores[r.ID]
		if r.State == chain.StoreReplaced && !obs.IsReplaced(r) {
			r = &state.Store{Store: r.Store, Incarnation: r.Incarnation}
			r.State = chain.StoreLive // as in the log once it is alive
		}
		o := StoreStatus{Store: *r, Alive: h.Alive && !h.Broken, Full: h.Full, Seen: h.Reason, Replicas: replicas[r.ID], Away: s.away(r, obs)}
		if !r.Removed { // OwnerOf would name the wrong node once the founder is removed
			o.Node = st.OwnerOf(r)
		}
		o.GivenUp, o.Kept = st.GivenUpOn(r.ID), st.KeptOn(r.ID)
		for _, c := range st.OnlyOn(r.ID, by) {
			o.OnlyCopy++
			if c.Config.Kind == chain.KindCoded {
				o.NeededShards++
			} else if c.Down(by) {
				o.DownCopies++
			}
		}
		out = append(out, o)
	}
	return out
}

// reportedStores returns the stores that were reported on. It is used until the first leader has read
// the log, which has all stores.
func (s *Server) reportedStores() (out []StoreStatus) {
	obs := s.obs.Reported()
	for id, h := range obs.Stores {
		r := state.Store{Store: chain.Store{ID: id, State: chain.StoreLive}, Broken: h.Broken}
		out = append(out, StoreStatus{Store: r, Alive: h.Alive && !h.Broken, Full: h.Full, Seen: h.Reason, Away: s.away(&r, obs)})
	}
	slices.SortFunc(out, func(a, b StoreStatus) int { return slices.Compare(a.ID[:], b.ID[:]) })
	return out
}

// away returns nil for a store that is alive, that was replaced, or about which
// nothing has been reported yet.
func (s *Server) away(r *state.Store, obs state.Observed) *Away {
	h, known := obs.Stores[r.ID]
	if !known || h.Alive && !h.Broken || r.State == chain.StoreReplaced {
		return nil
	}
	out := &Away{Broken: r.Broken || h.Broken, For: time.Duration(obs.Now - h.Since), OrLonger: !s.obs.Answered(r.ID)}
	if !out.Broken && r.Stays() { // a drain ends the wait
		out.WaitLeft = time.Duration(obs.WaitLeft(r.ID))
	}
	return out
}

func (s *Server) chainStatus(st *state.State, c *state.Chain, plan state.Explanation, led, partitioned bool) ChainStatus {
	by := s.obs.Confirm()
	out := ChainStatus{
		Chain: *c, Unwritable: st.IsUnwritable(c, by, led, partitioned), Down: st.IsUnreadable(c, by),
		Partitioned: partitioned, Next: plan.Waits[c.Config.Chain], Pause: time.Duration(plan.Pauses[c.Config.Chain]),
	}
	for _, cmd := range plan.Commands {
		if cmd.Change != nil && cmd.Change.Chain == c.Config.Chain {
			out.Next = "next: " + cmd.String()
		}
	}
	switch {
	case !led:
		out.Next = "its members cannot change until the masters have a leader"
	case out.Next == "":
		out.Next = "its members compare their content and copy what they lack"
	}
	return out
}

func (l *localVoters) status(id chain.StoreID, leader *voter) VoterStatus {
	l.mu.Lock()
	v, bad, request := l.voters[id], l.unusable[id], l.resetRequest(id)
	l.mu.Unlock()
	switch {
	case bad != nil:
		return VoterStatus{
			Store: id, Role: RoleDead, Reason: bad.Error(), ResetRequest: request,
			Damaged: errors.Is(bad, raftlog.ErrDamaged), Denied: errors.Is(bad, fs.ErrPermission),
		}
	case v == nil || v.raft == nil:
		return VoterStatus{Store: id, Role: RoleSpare}
	case v.isDead():
		reason, err := "", v.log.Dead()
		if err != nil {
			reason = err.Error()
			if raftlog.IsFull(err) {
				reason += "; make room on its disk and restart"
			}
		}
		return VoterStatus{Store: id, Role: RoleDead, Reason: reason, Damaged: errors.Is(err, errFilesGone), Denied: errors.Is(err, fs.ErrPermission)}
	case v == leader:
		return VoterStatus{Store: id, Role: RoleLeader}
	}
	// For Raft, a leader without a majority leads for another minute. It needs votes like a candidate.
	role := map[raft.RaftState]string{raft.Leader: RoleCandidate, raft.Candidate: RoleCandidate, raft.Shutdown: RoleDead}[v.raft.State()]
	return VoterStatus{Store: id, Role: cmp.Or(role, RoleFollower)}
}

// Chain returns the state of one chain, and false if it does not exist.
func (s *Server) Chain(id chain.ChainID) (state.Chain, bool) {
	st := s.newest()
	if st == nil {
		return state.Chain{}, false
	}
	c := st.Chain(id)
	if c == nil {
		return state.Chain{}, false
	}
	out := *c
	out.Config = c.Config.Clone()
	out.Former = slices.Clone(c.Former)
	return out, true
}
