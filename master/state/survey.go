package state

import (
	"cmp"
	"maps"
	"slices"

	"catena/chain"
)

// This file decides which stores must answer before the masters can be restored. restore.go builds the state from the answers.

// Survey is a node's account of what earlier masters have decided.
type Survey struct {
	// Node is zero for a process without a network, which answers for the whole cluster.
	Node chain.Node `json:"node"`
	// Recovery is the highest recovery number that the node has accepted.
	Recovery uint32 `json:"recovery"`
	// Leader is nil unless the node knows working masters.
	Leader *Leader `json:"leader,omitempty"`
	// HasVoter is set if the node has the log of a master.
	HasVoter bool `json:"has_voter,omitempty"`
	// Voters is the number of its voters that run, or could. Release 0.3 does not send it.
	Voters int `json:"voters,omitempty"`
	// Map is the node's newest map; nil if it has none.
	Map *chain.Map `json:"map,omitempty"`
	// Configs has the configurations of its replicas that are newer than those in Map.
	Configs []chain.Config `json:"configs,omitempty"`
	// Tablets has the ranges of its replicas that were part of a split.
	Tablets []SurveyedTablet `json:"tablets,omitempty"`
	// Stores has the node's stores that work, and Replaced those that an operator has replaced.
	Stores   []SurveyedStore `json:"stores,omitempty"`
	Replaced []chain.StoreID `json:"replaced,omitempty"`
	// Missing has the stores that a process without a network cannot open. Such a process stores no map that would name them.
	Missing []chain.StoreID `json:"missing,omitempty"`
}

// Leader identifies the leader of working masters.
type Leader struct {
	Node     chain.NodeID `json:"node"`
	Recovery uint32       `json:"recovery"`
}

// SurveyedStore is a store with the highest incarnation of each chain that has run on it.
type SurveyedStore struct {
	Offer
	Replicas map[chain.ChainID]uint64 `json:"replicas,omitempty"`
	// Held has all its replicas. Release 0.3 does not send it.
	Held []HeldReplica `json:"held,omitempty"`
}

// HeldReplica describes how much of its chain a replica has, by its own account.
type HeldReplica struct {
	Chain       chain.ChainID `json:"chain"`
	Incarnation uint64        `json:"incarnation"`
	// Epoch and Seq are the end of an index replica's log. For other replicas, Epoch is the last one in which it knows that it served.
	Epoch chain.Epoch `json:"epoch,omitzero"`
	Seq   uint64      `json:"seq,omitempty"`
	// Time is that of the last entry in an index replica's log.
	Time int64 `json:"time,omitempty"`
	// Unusable is set for an index replica whose copy was interrupted. Salvaged is set if its store has lost records.
	Unusable bool `json:"unusable,omitempty"`
	Salvaged bool `json:"salvaged,omitempty"`
}

// SurveyedTablet is the range in the log of a replica. Child is set while it is splitting.
type SurveyedTablet struct {
	chain.Tablet
	Child *chain.Tablet `json:"child,omitempty"`
}

// Findings combines a backup with the surveys of the nodes that have answered.
type Findings struct {
	backup  *State
	surveys []Survey
	// newest is the newest map, and configs has the newest configuration of each chain from any source.
	newest  *chain.Map
	configs map[chain.ChainID]chain.Config
	// answered has the stores that work, and replaced those that will not return.
	answered map[chain.StoreID]*SurveyedStore
	replaced map[chain.StoreID]bool
	// missing has the Survey.Missing of all answers.
	missing []chain.StoreID
}

// Collect combines a backup with surveys.
func Collect(backup *State, surveys []Survey) *Findings {
	f := &Findings{
		backup: backup, surveys: surveys, newest: backup.Map(),
		answered: map[chain.StoreID]*SurveyedStore{}, replaced: map[chain.StoreID]bool{},
	}
	for _, s := range surveys {
		if s.Map != nil && s.Map.Version > f.newest.Version {
			f.newest = s.Map
		}
	}
	f.configs = map[chain.ChainID]chain.Config{}
	maps.Copy(f.configs, f.newest.Chains)
	for _, s := range f.newest.Stores {
		f.replaced[s.ID] = s.State == chain.StoreReplaced
	}
	for i := range surveys {
		f.add(&surveys[i])
	}
	return f
}

func (f *Findings) add(s *Survey) {
	for _, c := range s.Configs {
		if f.newest.IsRetired(c.Chain) { // its store has yet to delete it
			continue
		}
		// A replica wins a tie. It has only committed configurations, but the last entries of a voter's log may not be committed.
		if !c.Epoch.Less(f.configs[c.Chain].Epoch) {
			f.configs[c.Chain] = c
		}
	}
	for i := range s.Stores {
		f.answered[s.Stores[i].Store.ID] = &s.Stores[i]
	}
	for _, id := range s.Replaced {
		f.replaced[id] = true
	}
	f.missing = append(f.missing, s.Missing...)
}

// tablets returns the newest range of each tablet, in order. A split counts once its child has a configuration. Otherwise
// the child has served nothing, and the parent's members report it again.
func (f *Findings) tablets() []chain.Tablet {
	newest := map[chain.ChainID]chain.Tablet{}
	add := func(t chain.Tablet) {
		if t.Generation > newest[t.Chain].Generation {
			newest[t.Chain] = t
		}
	}
	for _, t := range f.newest.Tablets {
		add(t)
	}
	for _, s := range f.surveys {
		for _, t := range s.Tablets {
			isGivenUp := func(l chain.Loss) bool {
				return l.Kind == chain.KindIndex && l.Tablet.Contains(t.Start) && t.Generation < l.Tablet.Generation
			}
			if slices.ContainsFunc(f.newest.Losses, isGivenUp) {
				continue
			}
			if t.Child != nil && f.configs[t.Child.Chain].Epoch.IsZero() {
				add(t.BeforeSplit(t.Child))
			} else {
				add(t.Tablet)
			}
		}
	}
	// If a lost child has returned, it replaces the newer chain that coverLostTablets has created for its keys.
	all := slices.SortedFunc(maps.Values(newest), func(a, b chain.Tablet) int {
		return cmp.Or(slices.Compare(a.Start, b.Start), cmp.Compare(a.Chain, b.Chain))
	})
	return slices.CompactFunc(all, func(a, b chain.Tablet) bool { return slices.Equal(a.Start, b.Start) })
}

// lacksTablet reports whether a tablet has split, and no answer has its child. The child may be on any missing store.
func (f *Findings) lacksTablet() bool {
	var end []byte
	for _, t := range f.tablets() {
		if !slices.Equal(t.Start, end) {
			return true
		}
		end = t.End
	}
	return len(end) > 0
}

// Nodes returns the nodes of the newest map.
func (f *Findings) Nodes() []chain.Node { return f.newest.Nodes }

// CanElect reports whether the nodes that have answered know a leader, or have the logs of most voters.
func (f *Findings) CanElect() bool {
	nodes, presentNodes, presentVoters := 0, 0, 0
	for _, n := range f.newest.Nodes {
		nodes += oneIf(n.Voter)
		i := slices.IndexFunc(f.surveys, func(s Survey) bool { return s.Node.ID == n.ID && s.HasVoter })
		if n.Voter && i >= 0 {
			presentNodes++
			presentVoters += f.surveys[i].Voters
		}
	}
	if f.Leader() != nil {
		return true
	}
	if voters := f.votersForCoding(); voters > nodes { // some nodes have several, and may have lost only one
		return 2*presentVoters > voters
	}
	return 2*presentNodes > nodes
}

// votersForCoding returns the number of voters that the codes of the newest map call for, or 0 if they add none.
func (f *Findings) votersForCoding() int {
	parity := f.newest.Coding.Parity()
	switch needed := VotersForParity(parity); {
	case parity < maxLostVoters:
		return 0
	case len(f.newest.Stores) < needed:
		return voterSpread
	default:
		return needed
	}
}

// Recovery returns the highest recovery number in the backup and the surveys.
func (f *Findings) Recovery() uint32 {
	n := chain.RecoveryOf(f.newest.Version)
	for _, s := range f.surveys {
		n = max(n, s.Recovery)
	}
	for _, c := range f.configs {
		n = max(n, c.Epoch.Recovery)
	}
	return n
}

// Leader returns the leader of working masters, or nil. Masters below the highest recovery number do not count,
// because some nodes ignore them.
func (f *Findings) Leader() *Leader {
	recovery := f.Recovery()
	for _, s := range f.surveys {
		if s.Leader != nil && s.Leader.Recovery >= recovery {
			return s.Leader
		}
	}
	return nil
}

// Awaited is a store whose answer is missing.
type Awaited struct {
	Store chain.StoreID
	// Node and Host are zero if they are unknown.
	Node chain.NodeID
	Host string
	// NodeAnswers is set if the node has answered, but cannot read the store.
	NodeAnswers bool
	// Chains counts the chains that may have advanced on this store alone.
	Chains int
}

// Awaited returns the stores that may know of writes or configurations that no answer shows, ordered by id.
//
// A chain needs answers from all members, the joiner and the recoverable set of its newest known configuration. Any later
// configuration begins with some of these replicas, and gains others only through a tail that has persisted it. So if none of
// these replicas knows a later configuration, no later configuration has committed a write or served a read. A majority is not
// enough, because a chain can continue with one member.
//
// A new chain or a forced start can begin on any live store. So the nodes of all live stores must answer too.
func (f *Findings) Awaited() (out []Awaited) {
	needed := map[chain.StoreID]int{}
	for _, c := range f.configs {
		for id := range f.storesToAsk(&c) {
			needed[id]++
		}
	}
	if f.lacksTablet() {
		for _, id := range f.missing {
			needed[id]++
		}
	}
	records := map[chain.StoreID]chain.Store{}
	for _, s := range f.newest.Stores {
		records[s.ID] = s
		if _, ok := needed[s.ID]; !ok && s.State == chain.StoreLive && !f.HasAnswered(s.Node) {
			needed[s.ID] = 0
		}
	}
	for _, id := range sortedIDs(needed) {
		if s := records[id]; f.answered[id] == nil && !f.replaced[id] {
			out = append(out, Awaited{Store: id, Node: s.Node, Host: s.Domain[hostLevel], NodeAnswers: f.HasAnswered(s.Node), Chains: needed[id]})
		}
	}
	return out
}

// storesToAsk returns the stores that may know a later configuration than c. A member that has moved away has deleted its replica, and
// with it the later configuration. Without a map, its successor may then be on any missing store.
func (f *Findings) storesToAsk(c *chain.Config) map[chain.StoreID]bool {
	stores := storesOf(c)
	isDeleted := func(r chain.ReplicaID) bool {
		s := f.answered[r.Store]
		return s != nil && s.Replicas[c.Chain] < r.Incarnation
	}
	if slices.ContainsFunc(c.Serving, isDeleted) {
		for _, id := range f.missing {
			stores[id] = true
		}
	}
	return stores
}

// HasAnswered reports whether a node has answered.
func (f *Findings) HasAnswered(node chain.NodeID) bool {
	return slices.ContainsFunc(f.surveys, func(s Survey) bool { return s.Node.ID == node || s.Node.ID.IsZero() })
}

// storesOf returns the stores of all replicas that a configuration names.
func storesOf(c *chain.Config) map[chain.StoreID]bool {
	stores := map[chain.StoreID]bool{}
	for _, r := range slices.Concat(c.Serving, c.Syncing, c.Recoverable) {
		stores[r.Store] = true
	}
	return stores
}

func sortedIDs[V any](m map[chain.ID128]V) []chain.ID128 {
	return slices.SortedFunc(maps.Keys(m), func(a, b chain.ID128) int { return slices.Compare(a[:], b[:]) })
}
