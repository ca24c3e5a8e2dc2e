package store

import (
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store/internal/counts"
	"catena/objectd/store/internal/space"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/store/internal/wal"
)

// Key identifies a replica on this store.
type Key = storeerr.Key

// Recovered is a replica that Open found. The caller decodes State and builds an
// index.Recovered or data.Recovered from it.
type Recovered struct {
	Key  Key
	Kind chain.Kind
	// State is the newest durable state, or nil.
	State []byte
	// Salvaged is set if the replica may lack acknowledged records: see Rebuild. Its next state clears that.
	Salvaged bool
	// Applied is the position of the rows of an index replica.
	Applied index.Applied
	// Range is the range in these rows. It is nil if they have none, or if it cannot be read.
	Range *tablet.Range
	// Entries holds the log entries above Applied, in order. Retained holds some of the
	// entries directly before them, in order.
	Entries  []*index.Entry
	Retained []*index.Entry
	// DamagedRows has the keys of the rows that were written with a damaged payload and still have one.
	DamagedRows [][]byte
	// DamagedEntries has the seqs of those Entries whose payloads are damaged, and Err is set if there are any. They
	// must not be sent to other replicas. They can be applied: reads of their payloads then fail.
	DamagedEntries []uint64
	Err            error
}

// Record is a record to append to the log. The functions below create records. Their
// arguments must not be modified until the done callback of Append is called.
type Record struct {
	key     Key
	content content
	// origin is the number of the original record if this one was copied forward.
	origin uint64
	// no is the record's number, and at the location of its payload. They are set when the record
	// is written or read.
	no uint64
	at wal.Place
	// damaged is set if the payload was read and does not match its checksum.
	damaged bool
	// rep is the replica, or nil if it was dropped.
	rep *replica
	// finalize, if set, completes the record just before it is encoded.
	finalize func(*Record)
	// repairsPayload is set by RepairPayload.
	repairsPayload bool
	// freed holds the extents that the record releases.
	freed []space.Extent
	// change is what the record adds to the tally of its replica.
	change counts.Tally
}

// CreateReplica creates an empty replica. It must precede the replica's other records.
func CreateReplica(k Key, kind chain.Kind) Record {
	return Record{key: k, content: &createRecord{kind}}
}

// DropReplica deletes a replica with all its rows, entries and chunks. All other writes of the store
// wait while it looks at each chunk. So a caller must first remove the chunks of a large replica in batches. The
// rows of an index replica are deleted as one range, regardless of their number.
func DropReplica(k Key, kind chain.Kind) Record {
	return Record{key: k, content: &dropRecord{kind}}
}

// State replaces the encoded state of a replica.
func State(k Key, kind chain.Kind, state []byte) Record {
	return Record{key: k, content: &stateRecord{kind, state}}
}

// Entry adds an entry to the log of an index replica.
func Entry(k Key, e *index.Entry) Record {
	return Record{key: k, content: (*entryRecord)(e)}
}

// Truncate discards the entries of an index replica above seq. They all have at least the
// given rev.
func Truncate(k Key, seq, rev uint64) Record {
	return Record{key: k, content: &truncateRecord{seq, rev}}
}

// BeginInstall discards all rows and entries of an index replica. It begins the
// installation of a snapshot.
func BeginInstall(k Key) Record {
	return Record{key: k, content: &truncateRecord{}}
}

// Remove deletes chunks of a data replica. Ids that do not exist are ignored. Once done is
// called, the chunks can no longer be read, listed or cloned.
func Remove(k Key, ids []chain.ChunkID) Record {
	return Record{key: k, content: &removeRecord{ids}}
}

// ChunkInfo describes a sealed chunk.
type ChunkInfo struct {
	data.Chunk
	// Clone reports whether the chunk was created by Store.Clone.
	Clone bool
}

// Stats contains statistics about a store.
type Stats struct {
	// Failed is why the store failed, or nil.
	Failed error
	// RecordSegments, ChunkSegments and FreeSegments count files. Bytes is their total
	// length.
	RecordSegments, ChunkSegments, FreeSegments int
	Bytes                                       int64
	// Chunks includes Damaged chunks but not Quarantined ones. ChunkBytes is the size of
	// them all; content that clones share counts once. Damaged omits the replicas that Config.IsNeeded rejects.
	Chunks, Quarantined, Damaged int
	ChunkBytes                   int64
	// DamagedReads counts the reads that found damaged data since the store was created.
	DamagedReads uint64
	// Failing is the result of IsFailing.
	Failing bool
	// ReservedBytes is the size of the chunks that are being written, for uploads and for
	// copies from other replicas.
	ReservedBytes int64
	// QuarantinedBytes is the size of the quarantined copies. Dropping them frees less if
	// they share content with clones. QuarantinedLast is when the newest one was
	// quarantined, or zero if there is none.
	QuarantinedBytes int64
	QuarantinedLast  time.Time
	// FreeSegmentBytes is the size of the free segments. It is part of Free and Kept, but other stores cannot use it.
	FreeSegmentBytes int64
	// RowBytes is the disk usage of Pebble.
	RowBytes int64
	// Used is the space that the store occupies on its file system: the segments in use,
	// without their holes, and the rows.
	Used int64
	// Free is the result of Store.Free. Kept is the remaining free space, which is
	// reserved for deletes, flushes and the log. Total is the size of the file system,
	// which may hold other files too, or 0 if unknown.
	Free, Kept, Total int64
	// Withheld is the part of Total that is free, but that the file system does not offer to this process.
	Withheld int64
	// Dead is the part of Used that compaction of the log can free. It is as old as the last scan of the rows.
	Dead int64
	// NearlyFull is the result of Store.NearlyFull.
	NearlyFull bool
	// LogWaits is set while the store accepts no writes because its log waits for disk space.
	LogWaits bool
	// LacksInodes is the result of Store.LacksInodes.
	LacksInodes bool
	// LastRecord is the number of the newest durable record. Replay is the number of the
	// first record that a restart would replay.
	LastRecord, Replay uint64
}
