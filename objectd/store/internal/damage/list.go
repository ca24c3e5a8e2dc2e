package damage

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"

	"catena/chain"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// A chunk without an intact copy stays damaged. If a restart forgot that, status would look as after a repair. So the store
// saves which chunks are damaged, and reads them again after Open. The reads decide, so an outdated list does no harm.

const (
	// listFile has the damaged chunks as a JSON array of listedChunk.
	listFile = "chunks.damaged"
	// maxListed is the number of chunks in the file. If there are more, these are enough to keep the warning.
	maxListed = 1000
)

type listedChunk struct {
	Chain       chain.ChainID `json:"chain"`
	Incarnation uint64        `json:"incarnation"`
	Blob        chain.BlobID  `json:"blob"`
	Ordinal     uint32        `json:"ordinal"`
}

// Load reads the file. If it is unreadable, clients find the damage again.
func (d *Chunks) Load() {
	d.saved, _ = vfs.ReadFile(d.FS, vfs.Join(d.Dir, listFile), 1<<20)
	var chunks []listedChunk
	_ = json.Unmarshal(d.saved, &chunks)
	d.listed = map[Chunk]bool{}
	for _, c := range chunks {
		d.listed[Chunk{storeerr.Key{Chain: c.Chain, Incarnation: c.Incarnation}, chain.ChunkID{Blob: c.Blob, Ordinal: c.Ordinal}}] = true
	}
}

// WasCounted reports whether the damage of a chunk was counted before Open. Once the list has been read again, the store
// knows all old damage, so any that it finds is new.
func (d *Chunks) WasCounted(k storeerr.Key, id chain.ChunkID) bool {
	return !d.IsReread() && d.listed[Chunk{k, id}]
}

// Reread calls read for the chunks that were damaged before Open, until quit is closed.
func (d *Chunks) Reread(quit <-chan struct{}, read func(Chunk)) {
	for c := range d.listed {
		select {
		case <-quit:
			return
		default:
		}
		read(c)
	}
	d.reread.Store(true)
}

// IsReread reports whether Reread has read all chunks.
func (d *Chunks) IsReread() bool { return d.reread.Load() }

// Save writes the list if it has changed. An error does not fail the store. Calls must not overlap.
func (d *Chunks) Save() {
	if !d.IsReread() || !d.takeChanged() {
		return
	}
	damaged, listed := slices.SortedFunc(maps.Keys(d.All()), Chunk.Compare), []listedChunk{}
	for _, c := range damaged[:min(len(damaged), maxListed)] {
		listed = append(listed, listedChunk{c.Key.Chain, c.Key.Incarnation, c.ID.Blob, c.ID.Ordinal})
	}
	b, _ := json.Marshal(listed) // cannot fail for these types
	if d.saved == nil && len(listed) == 0 || bytes.Equal(b, d.saved) {
		return
	}
	d.saved = b
	if err := vfs.WriteFile(d.FS, d.Dir, listFile, b); err != nil {
		d.Logger.Error("failed to record the damaged chunks", slog.Any("err", err))
	}
}
