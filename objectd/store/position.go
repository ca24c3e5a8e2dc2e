package store

// replayPosition returns the number of the first record that the rows do not completely
// reflect. It must read completed first: every entry up to that record is then either pending
// or applied.
func (s *Store) replayPosition() uint64 { return s.replicas.firstPending(s.completed.Load() + 1) }

// updateFloor updates floor to the durable position of the rows.
func (s *Store) updateFloor() error {
	pos, err := s.rows.ReadPosition(true)
	if err != nil {
		return s.readError("read position", Key{}, err)
	}
	if pos > s.floor.Load() {
		s.floor.Store(pos)
	}
	return nil
}
