package store

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"sync/atomic"

	"catena/chain"
	"catena/objectd/vfs"
)

// A chunk without an intact copy stays damaged. If a restart forgot that, status would look as after a repair. So the store
// saves which chunks are damaged, and reads them again after Open. The reads decide, so an outdated list does no harm.

const (
	// damagedListFile has the damaged chunks as a JSON array of listedChunk.
	damagedListFile = "chunks.damaged"
	// maxListed is the number of chunks in the file. If there are more, these are enough to keep the warning.
	maxListed = 1000
)

type listedChunk struct {
	Chain       chain.ChainID `json:"chain"`
	Incarnation uint64        `json:"incarnation"`
	Blob        chain.BlobID  `json:"blob"`
	Ordinal     uint32        `json:"ordinal"`
}

// damagedList is the state of damagedListFile.
type damagedList struct {
	// listed holds the chunks that the file had at Open. It is immutable.
	listed map[damagedKey]bool
	// reread is set when all chunks of the file have been read again. Only then may it be replaced.
	reread atomic.Bool
	// saved is the content of the file, or nil if it does not exist. Once reread is set, maintenance.mu guards it.
	saved []byte
}

// load reads the file. If it is unreadable, clients find the damage again.
func (d *damagedList) load(f vfs.FS, dir string) {
	d.saved, _ = vfs.ReadFile(f, vfs.Join(dir, damagedListFile), 1<<20)
	var chunks []listedChunk
	_ = json.Unmarshal(d.saved, &chunks)
	d.listed = map[damagedKey]bool{}
	for _, c := range chunks {
		d.listed[damagedKey{Key{Chain: c.Chain, Incarnation: c.Incarnation}, chain.ChunkID{Blob: c.Blob, Ordinal: c.Ordinal}}] = true
	}
}

// wasCounted reports whether the damage of a chunk was counted before Open. Once the list has been read again, the store
// knows all old damage, so any that it finds is new.
func (d *damagedList) wasCounted(k Key, id chain.ChunkID) bool {
	return !d.reread.Load() && d.listed[damagedKey{k, id}]
}

// rereadDamaged reads the chunks that were damaged before Open, until quit is closed.
func (s *Store) rereadDamaged(quit <-chan struct{}) {
	for c := range s.damagedList.listed {
		select {
		case <-quit:
			return
		default:
		}
		if info, _ := s.Chunk(c.key, c.id); info.Header.ID == c.id { // it may have been removed
			_ = s.ReadChunk(c.key, c.id, make([]byte, info.Header.Size), 0) // it records the damage
		}
	}
	s.damagedList.reread.Store(true)
}

// saveDamagedList writes the list if it has changed. An error does not fail the store. The caller holds mu.
func (m *maintenance) saveDamagedList() {
	s, d := m.s, &m.s.damagedList
	if !d.reread.Load() || !s.damaged.takeChanged() {
		return
	}
	damaged, listed := s.Damaged(), []listedChunk{}
	for _, c := range damaged[:min(len(damaged), maxListed)] {
		listed = append(listed, listedChunk{c.Key.Chain, c.Key.Incarnation, c.ID.Blob, c.ID.Ordinal})
	}
	b, _ := json.Marshal(listed) // cannot fail for these types
	if d.saved == nil && len(listed) == 0 || bytes.Equal(b, d.saved) {
		return
	}
	d.saved = b
	if err := vfs.WriteFile(s.cfg.FS, s.cfg.Dir, damagedListFile, b); err != nil {
		s.cfg.Logger.Error("failed to record the damaged chunks", slog.Any("err", err))
	}
}
