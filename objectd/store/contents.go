package store

import (
	"cmp"

	"catena/objectd/store/internal/counts"
)

// Contents describes what a replica holds.
type Contents struct {
	// Chunks counts the sealed chunks of a data replica, and Bytes is their total length. A clone counts in full.
	// Damaged counts those that a read has found damaged.
	Chunks, Bytes, Damaged int64
	// Size is the approximate size of the replica on disk. The rows of an index replica count as of the last scan.
	Size int64
}

// tally counts the sealed chunks of a replica. Invariant: it equals what a scan of the replica's rows would find, as of
// the last settled record.
type tally struct {
	chunks, bytes int64
	// written is the part of bytes in chunks that are not clones.
	written int64
}

func tallyOf(t counts.Tally) tally { return tally{t.Chunks, t.Bytes, t.Written} }

// count adds a chunk if sign is 1, and removes it if sign is -1.
func (t *tally) count(c *sealedChunk, sign int64) {
	t.chunks += sign
	t.bytes += sign * int64(c.header.Size)
	if !c.clone {
		t.written += sign * int64(c.header.Size)
	}
}

func (t *tally) add(o tally) {
	t.chunks += o.chunks
	t.bytes += o.bytes
	t.written += o.written
}

// Contents returns the contents of all replicas. It never waits for the disk.
func (s *Store) Contents() map[Key]Contents {
	scanned := cmp.Or(s.sizes.last.Load(), &measured{})
	damaged := map[Key]int64{}
	for _, c := range s.Damaged() {
		damaged[c.Key]++
	}
	out := map[Key]Contents{}
	for k, t := range s.replicas.tallies() {
		out[k] = Contents{Chunks: t.chunks, Bytes: t.bytes, Damaged: damaged[k], Size: max(scanned.rest(k)+t.written, 0)}
	}
	return out
}

// settleTally applies the change that a record has made to the chunks of its replica.
func (r *replica) settleTally(change tally) {
	if change != (tally{}) {
		r.tallyMu.Lock()
		r.tally.add(change)
		r.tallyMu.Unlock()
	}
}
