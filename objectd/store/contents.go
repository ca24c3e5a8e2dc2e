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

// Contents returns the contents of all replicas. It never waits for the disk.
func (s *Store) Contents() map[Key]Contents {
	scanned := cmp.Or(s.sizes.last.Load(), &measured{})
	damaged := map[Key]int64{}
	for _, c := range s.Damaged() {
		damaged[c.Key]++
	}
	out := map[Key]Contents{}
	for k, t := range s.replicas.tallies() {
		out[k] = Contents{Chunks: t.Chunks, Bytes: t.Bytes, Damaged: damaged[k], Size: max(scanned.rest(k)+t.Written, 0)}
	}
	return out
}

// addToTally applies the change that a record has made to the chunks of its replica.
func (r *replica) addToTally(change counts.Tally) {
	if change != (counts.Tally{}) {
		r.tallyMu.Lock()
		r.tally.Add(change)
		r.tallyMu.Unlock()
	}
}
