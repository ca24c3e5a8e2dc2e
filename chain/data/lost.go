package data

import (
	"maps"
	"slices"

	"catena/chain"
)

const (
	// searchEvery is the time between searches for lost chunks. The next one follows at once if a chunk
	// was found.
	searchEvery = 60 * chain.Second
	// maxSearches limits the chunks of one search, because each may make a neighbour read a damaged copy.
	// They take turns.
	maxSearches = 64
)

// lostSet has the chunks that a replica does without, and decides when to search for them. No member could read such a chunk, or the
// driver could not restore it (MarkLost). An intact copy may still turn up: on a member that returns, or in a replica that has left
// the chain, which the drivers search too.
//
// Invariant: a chunk stays in the set until the replica has it again, or the chain has removed it.
type lostSet struct {
	chunks map[chain.ChunkID]Header
	// isUnsaved is set while chunks differs from State.Lost in the last state record.
	isUnsaved bool
	// searchedAt is the time of the last search, or 0 if the next is due. searchedTo is the last chunk that it looked for.
	searchedAt chain.Instant
	searchedTo chain.ChunkID
}

// restore adds the chunks of a recovered state record.
func (s *lostSet) restore(saved []Header) {
	for _, h := range saved {
		s.chunks[h.ID] = h
	}
}

// add records that the replica does without a chunk.
func (s *lostSet) add(h Header) {
	if !s.has(h.ID) {
		s.chunks[h.ID], s.isUnsaved = h, true
	}
}

// remove records that a chunk is here again or was removed.
func (s *lostSet) remove(id chain.ChunkID) {
	if s.has(id) {
		delete(s.chunks, id)
		s.isUnsaved = true
		s.searchSoon()
	}
}

func (s *lostSet) has(id chain.ChunkID) bool {
	_, isLost := s.chunks[id]
	return isLost
}

func (s *lostSet) len() int { return len(s.chunks) }

// sorted returns the chunks in the order of their ids.
func (s *lostSet) sorted() []Header {
	return slices.SortedFunc(maps.Values(s.chunks), func(a, b Header) int { return a.ID.Compare(b.ID) })
}

// takeForSave returns the chunks for a state record, and counts them as saved.
func (s *lostSet) takeForSave() []Header {
	s.isUnsaved = false
	return s.sorted()
}

func (s *lostSet) searchSoon() { s.searchedAt = 0 }

// nextSearch returns the chunks to search for now. It returns none unless a search is due.
func (s *lostSet) nextSearch(now chain.Instant) []chain.ChunkID {
	if len(s.chunks) == 0 || s.searchedAt != 0 && now < s.searchedAt.Add(searchEvery) {
		return nil
	}
	ids := slices.SortedFunc(maps.Keys(s.chunks), chain.ChunkID.Compare)
	i, found := slices.BinarySearchFunc(ids, s.searchedTo, chain.ChunkID.Compare)
	if found {
		i++
	}
	ids = slices.Concat(ids[i:], ids[:i])
	ids = ids[:min(len(ids), maxSearches)]
	s.searchedAt, s.searchedTo = now, ids[len(ids)-1]
	return ids
}
