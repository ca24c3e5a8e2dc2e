package objectd

import (
	"context"
	"errors"

	"catena/chain"
	"catena/chain/data"
)

// need classifies a copy of a chunk. Invariant: the node deletes a copy that belongs to no member only if it is
// needNone, unless an operator accepts the loss.
type need uint8

const (
	// needNone means that every member has the chunk, or that no row refers to it.
	needNone need = iota
	// needRepair means that a row refers to the chunk, and that the copy of a member is damaged.
	needRepair
	// needRestore means that a row refers to the chunk, and that a member lacks it.
	needRestore
	// needUnknown means that a member or the chunk's tablet did not answer.
	needUnknown
)

var errMemberDown = errors.New("a member of the chain is not running")

// survey finds out which copies are needed, during one pass over many of them.
type survey struct {
	node *Node
	// unanswered has the buckets whose tablets did not answer. A lookup takes seconds to time out, so the pass skips them.
	unanswered map[chain.BucketID]bool
}

func (n *Node) newSurvey() *survey { return &survey{node: n, unanswered: map[chain.BucketID]bool{}} }

// classify returns whether a copy of a chunk is needed. It requests an audit if the chunk is missing.
func (s *survey) classify(on chain.ChainID, h data.Header) need {
	found := s.lookUp(on, h)
	if a := s.node.auditorOf(on); found == needRestore && a != nil && !a.lacksChunks.Load() {
		a.request() // the chunk can go missing within an epoch, for example if its tablet is forced to an older state
	}
	return found
}

// lookUp returns whether a copy of a chunk is needed.
func (s *survey) lookUp(on chain.ChainID, h data.Header) need {
	if found := s.node.needOfMembers(on, h.ID); found == needNone || found == needUnknown {
		return found
	}
	referenced, ok := s.isReferenced(h)
	if !ok {
		return needUnknown
	}
	if !referenced {
		return needNone
	}
	// The chunk may have been on its way down the chain. It was on every member before a row referred to it.
	return s.node.needOfMembers(on, h.ID)
}

// isReferenced reports whether a row refers to a chunk. ok is false if its tablet does not answer.
func (s *survey) isReferenced(h data.Header) (referenced, ok bool) {
	if s.unanswered[h.Bucket] {
		return false, false
	}
	referenced, err := s.node.cfg.IsReferenced(h)
	if err != nil {
		s.unanswered[h.Bucket] = true
	}
	return referenced, err == nil
}

// needOfMembers returns the need of a chunk to which a row refers.
func (n *Node) needOfMembers(on chain.ChainID, id chain.ChunkID) need {
	switch lacking, damaged, err := n.findLacking(on, id); {
	case err != nil:
		return needUnknown
	case len(lacking) > 0:
		return needRestore
	case damaged:
		return needRepair
	}
	return needNone
}

// findLacking returns the members that do not have a chunk, and whether the copy of any other is known to be damaged.
func (n *Node) findLacking(on chain.ChainID, id chain.ChunkID) (lacking []*dataReplica, damaged bool, err error) {
	m := n.Map()
	if m == nil {
		return nil, false, errMemberDown
	}
	c := m.Chains[on]
	members, err := n.membersOf(&c)
	for _, r := range members {
		has, err := await(context.Background(), &r.actor, func() (bool, error) { return r.hasChunk(id) })
		if err != nil {
			return nil, false, err
		}
		if !has {
			lacking = append(lacking, r)
		}
		damaged = damaged || r.disk.st.IsDamaged(r.key, id)
	}
	return lacking, damaged, err
}

// membersOf returns the Serving replicas of a data chain. It returns errMemberDown unless all run on this node.
func (n *Node) membersOf(c *chain.Config) (members []*dataReplica, err error) {
	for _, member := range c.Serving {
		r, ok := n.lookup(address{c.Chain, member}).(*dataReplica)
		if !ok || r.ended.Load() || r.disk.hasFailed() {
			return nil, errMemberDown
		}
		members = append(members, r)
	}
	if len(members) == 0 {
		return nil, errMemberDown
	}
	return members, nil
}

func (r *dataReplica) hasChunk(id chain.ChunkID) (bool, error) {
	if err := r.enterStore(); err != nil {
		return false, err
	}
	defer r.disk.leave()
	return r.disk.st.HasChunk(r.key, id)
}
