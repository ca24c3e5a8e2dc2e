// Package pump reads the changes that tablets have recorded, passes them to a handler, and removes those that are handled.
//
// A bucket has subscribers, such as a target of events or a replica. Each has a numbered slot in the bucket. A write commits one change
// row for each subscriber that it matches. A feed is one subscriber of one bucket, with its rows. The sequencer of a row orders it
// among the rows of its key.
//
// The pump runs one watcher for each tablet, and the watcher runs one worker for each feed that has rows. A worker reads the rows into
// its schedule, which decides what to handle next. The worker calls the handler, and removes the handled rows in batches.
//
// The workers of one target share a memory budget, and workers of different targets share nothing. So a slow target delays no other.
// Keys that keep failing are evicted from memory, so that they do not block other keys: see evict.go.
//
// Invariants:
//   - A row is removed only after its handler has succeeded, or if the tablet reports that its subscriber is gone.
//   - The handler gets a row only after all older pending rows of its key are handled, or together with them.
//   - Neither depends on which gateway serves a tablet. Two pumps on one tablet repeat changes, but lose none.
//
// "The record of changes" in chain/tablet/DESIGN.md explains how tablets store and return the rows.
package pump
