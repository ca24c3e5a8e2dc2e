package rows

import (
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// Snapshot is a view of the rows that does not change. All readers between two commits share one, because Pebble
// searches for compactions whenever its oldest snapshot is closed. That costs as much as reading a row.
type Snapshot struct {
	pebble.Reader
	refs atomic.Int32
}

// Close releases the caller's reference.
func (s *Snapshot) Close() error {
	if s.refs.Add(-1) > 0 {
		return nil
	}
	return s.Reader.Close()
}

// sharedSnapshot holds a reference to the snapshot of the newest commit, once a reader has needed it. It never keeps
// old rows alive, because the next commit drops it.
type sharedSnapshot struct {
	mu      sync.Mutex
	current *Snapshot
}

// Snapshot returns a snapshot that includes every batch whose Commit has returned, or has invoked its after callback. The caller
// must close it once.
func (d *DB) Snapshot() *Snapshot {
	s := &d.shared
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == nil {
		s.current = &Snapshot{Reader: d.NewSnapshot()}
		s.current.refs.Add(1) // for s
	}
	s.current.refs.Add(1) // for the caller
	return s.current
}

// drop releases the shared snapshot. Call it after every write.
func (s *sharedSnapshot) drop() {
	s.mu.Lock()
	old := s.current
	s.current = nil
	s.mu.Unlock()
	if old != nil {
		_ = old.Close() // Pebble's Close has no errors
	}
}
