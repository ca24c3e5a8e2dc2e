package raftlog

import "encoding/binary"

// The library installs a leader's snapshot in two steps: it stores the snapshot, and then it clears the log. It does not
// repeat the second step after a crash. The stale log would then refuse the entry after the snapshot, so Open clears it.

// logIsStale reports whether the newest readable snapshot replaces the whole log (Raft paper, section 7). A snapshot has only
// committed entries, so it has all that counts of a log that ends before it. If the log has another term at the snapshot's
// index, that entry and all later ones can never commit. The Store must not be in use.
func (sn *Snapshots) logIsStale() bool {
	logs := sn.store.logs
	if len(sn.all) == 0 || len(logs) == 0 || sn.all[0].meta.Index < logs[0].Index {
		return false
	}
	i := sn.all[0].meta.Index - logs[0].Index
	return i >= uint64(len(logs)) || logs[i].Term != sn.all[0].meta.Term
}

// finishInstall clears a stale log with the record that the library's call would have written. The snapshot is
// durable, because removeLeftovers has synced its name.
func (s *Store) finishInstall() error {
	if !s.snaps.logIsStale() {
		return nil
	}
	last := s.logs[len(s.logs)-1].Index
	s.cutTo(last)
	return s.appendBatch([]record{{kind: kindPrefix, payload: binary.LittleEndian.AppendUint64(nil, last)}})
}

// bridges reports whether the log has all entries after index older, up to index newer.
func (s *Store) bridges(older, newer uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.logs) > 0 && s.logs[0].Index <= older+1 && s.logs[len(s.logs)-1].Index >= newer
}
