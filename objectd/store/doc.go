// Package store stores the replicas of one disk.
//
// # Terms
//
//   - A segment is a file of fixed size. It is reused as a whole; each use has a
//     higher use number.
//   - The log consists of the record segments, ordered by use number. Everything
//     durable is a record in the log.
//   - Chunk segments hold the content of chunks.
//   - The rows are a Pebble database without a WAL. They are derived from the log
//     and can be rebuilt from it.
//   - A Key names a replica by its chain and its incarnation on this store.
//
// # Guarantees
//
//   - A record survives any crash once its done callback was called with nil. After
//     a crash, any other record is either complete or absent.
//   - The records of a replica are written, and their callbacks called, in the order
//     in which they were appended.
//   - All pending records of all replicas share one write and one sync.
//   - Payloads and chunks are verified against their checksums before any byte is
//     returned.
//   - Only Remove, DropReplica and DropQuarantined delete chunks. The record that
//     replaces a damaged chunk by a good copy also quarantines the damaged one.
//   - The first failed write or sync ends the store, and is not retried. OnFail is
//     called once and later calls return ErrFailed. The process keeps running. A full
//     disk is not a failure.
//   - The store also fails if its directory is removed or replaced. Free detects this.
//     The store then changes nothing in the new directory.
//   - Close does not wait for disk space. If the disk is full, unacknowledged records
//     are refused in order, and the next Open restores missing rows from the log.
//   - Leftovers of a crash, or of an earlier use of a segment, are never mistaken for
//     acknowledged records.
//
// # Checks and repairs
//
//   - Verify reads an open store step by step, for the scrub, and starts repairs.
//     CheckChunk and CheckRow do the same for one copy.
//   - Check reads a closed store and changes nothing. Rebuild repairs or salvages one.
//     Both start with an inspection, which includes a wal.Survey of the gaps in the log.
//   - Package fsck compares the contents of replicas. This package checks only checksums.
//
// # Layers
//
// The packages in internal are the lower layers of the store. This package gives the
// records their meaning and joins the layers.
//
//   - wal is the log, space allocates the space for chunks, and rows is the Pebble
//     database. They do not import each other.
//   - openchunk writes the content of chunks into their space, and counts keeps sums over them in the rows.
//   - directory owns the lock and the marker files. damage, identity and logend own the small files beside the segments and the rows.
//   - segment manages the files that wal and space share.
//   - format has the checksums and blocks of all files, storeerr the errors.
//
// # Parts
//
// A Store consists of parts, which open.go puts together. Each owns its state, and knows only the parts that it needs.
//
//   - status, positions, replicaTable, rowDB, diskSpace and pins hold the state that the others share.
//   - appender and splitter queue records in the log. publisher then changes the rows (stage.go), and after them
//     the state in memory. Open replays the log through the same publisher.
//   - segmentReader reads and verifies chunks and payloads, locator orders them by position, and quarantine
//     finds the copies that are no longer used.
//   - rowRecovery and countLoader restore the rows and the counts of chunks at a start.
//   - maintenance flushes the rows and frees segments, with the records that copier builds. countCheck, catalogKeeper,
//     fileChecks and logScan also work in the background.
//
// All methods but Close are safe for concurrent use. Records that several goroutines append for
// the same replica have no defined order.
//
// FORMAT.md describes the format on disk and the rules for recovery and reuse.
package store
