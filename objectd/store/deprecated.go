package store

import "catena/chain"

// Starving is a former name.
//
// Deprecated: use WaitingForSpace.
func (s *Store) Starving() bool { return s.WaitingForSpace() }

// Quarantined returns all chunks in quarantine.
//
// Deprecated: use EachQuarantined, which needs no memory for them.
func (s *Store) Quarantined() (all []QuarantinedChunk, err error) {
	err = s.EachQuarantined(func(q QuarantinedChunk) bool {
		all = append(all, q)
		return true
	})
	return all, err
}

// RequestFlush makes the store write the queued frames of a chunk without waiting for more. It does not wait for the write.
//
// Deprecated: the store writes queued frames after a short delay, and at Seal.
func (s *Store) RequestFlush(k Key, id chain.ChunkID) {
	if _, oc, err := s.replicas.openChunk("request flush", k, id); err == nil { // the next WriteFrame or Seal reports an error
		oc.Flush()
	}
}
