package store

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
