// Package pump hands the change rows of tablets to handlers, and removes those that are handled.
//
// A watcher waits for activity in each tablet. It starts a lane for each slot of a bucket that has rows. The lane reads them with
// a cursor, keeps a bounded number in a schedule, calls the handler, and removes the rows in batches. Only the lanes of one target share a
// budget for memory, so a slow one delays no other. Failing keys are evicted from memory, so they stop no others: see evict.go.
// A lane without rows costs nothing, and ends after a while.
//
// Invariants:
//   - A row is removed only after its handler has succeeded, or if the tail reports that its subscriber is gone.
//   - A lane passes on a row only after all older pending rows of its key are handled, or together with them.
//   - Neither depends on who owns a tablet. Two pumps on one tablet repeat changes, but lose none.
//
// chain/tablet/DESIGN.md explains the rows and the cursor.
package pump
