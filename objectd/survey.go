package objectd

import (
	"errors"
	"slices"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/wire"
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

// survey finds out which copies are needed, during one pass over many of them.
type survey struct {
	*auditSet
	// unanswered has the buckets whose tablets did not answer. A lookup takes seconds to time out, so the pass skips them.
	unanswered map[chain.BucketID]bool
	// silent has the chains with a member on another node that did not answer. The pass skips them too.
	silent map[chain.ChainID]bool
}

func (s *auditSet) newSurvey() *survey {
	return &survey{auditSet: s, unanswered: map[chain.BucketID]bool{}, silent: map[chain.ChainID]bool{}}
}

// classify returns whether a copy of a chunk is needed. It requests an audit if the chunk is missing.
func (s *survey) classify(on chain.ChainID, h data.Header) need {
	found := s.lookUp(on, h)
	if a := s.auditorOf(on); found == needRestore && a != nil && !a.lacksChunks.Load() {
		a.request() // the chunk can go missing within an epoch, for example if its tablet is forced to an older state
	}
	return found
}

// lookUp returns whether a copy of a chunk is needed.
func (s *survey) lookUp(on chain.ChainID, h data.Header) need {
	if found := s.needsOfMembers(on, h.ID)[0]; found == needNone || found == needUnknown {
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
	return s.needsOfMembers(on, h.ID)[0]
}

// isReferenced returns the result of Config.IsReferenced. ok is false if the chunk's tablet does not answer.
func (s *survey) isReferenced(h data.Header) (referenced, ok bool) {
	return s.askTablet(s.cfg.IsReferenced, h)
}

// hasRow is like isReferenced for Config.HasRow.
func (s *survey) hasRow(h data.Header) (referenced, ok bool) { return s.askTablet(s.cfg.HasRow, h) }

func (s *survey) askTablet(ask func(data.Header) (bool, error), h data.Header) (referenced, ok bool) {
	if s.unanswered[h.Bucket] {
		return false, false
	}
	referenced, err := ask(h)
	if err != nil {
		s.unanswered[h.Bucket] = true
	}
	return referenced, err == nil
}

// needsOfMembers returns the need of each chunk, assuming that a row refers to it. It asks each member once.
func (s *survey) needsOfMembers(on chain.ChainID, ids ...chain.ChunkID) []need {
	if s.Map().MayDeleteRetired(on) {
		return slices.Repeat([]need{needNone}, len(ids))
	}
	needs := slices.Repeat([]need{needUnknown}, len(ids))
	if s.silent[on] {
		return needs
	}
	worst, err := s.members.worstCopies(on, wire.MemberRequest{Chunks: ids})
	s.silent[on] = errors.Is(err, errNoAnswer)
	for i, state := range worst {
		switch state {
		case wire.CopyPresent:
			needs[i] = needNone
		case wire.CopyDamaged:
			needs[i] = needRepair
		case wire.CopyAbsent:
			needs[i] = needRestore
		}
	}
	return needs
}

// unneeded returns those chunks whose copies are needNone. It is like classify, but needs fewer calls to other nodes.
func (s *survey) unneeded(on chain.ChainID, chunks []data.Header) (ids []chain.ChunkID) {
	for i, found := range s.needsOfMembers(on, idsOf(chunks)...) {
		if found == needNone || found != needUnknown && s.classify(on, chunks[i]) == needNone {
			ids = append(ids, chunks[i].ID)
		}
	}
	return ids
}

func idsOf(chunks []data.Header) []chain.ChunkID {
	ids := make([]chain.ChunkID, len(chunks))
	for i := range chunks {
		ids[i] = chunks[i].ID
	}
	return ids
}
