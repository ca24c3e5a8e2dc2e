package iam

// Rehearse calls f like [Directory.Update], but commits nothing. It returns the state that a commit would leave, or s after an error.
// No other reader sees that state.
func (s *Snapshot) Rehearse(f func(*Tx) error) (*Snapshot, error) {
	tx := &Tx{Snapshot: s.clone()}
	if err := f(tx); err != nil {
		return s, err
	}
	if err := tx.checkSize(); err != nil {
		return s, err
	}
	return tx.Snapshot, nil
}
