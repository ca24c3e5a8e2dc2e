// Package damage keeps what a store has learned about damage on its disk. Each of its types has a small file in the
// store's directory, so that a restart does not look like a repair.
//
//   - Chunks is the set of the chunks that are damaged now.
//   - Reads counts the reads that have ever found damage.
//   - ReadBack checks repaired copies, and decides whether the disk is failing.
//   - LogRepair names the part of the log that compaction must replace.
//
// A Tracker holds them all, and reports the damage that a start finds. The store finds and repairs the damage.
package damage
