package store

import (
	"cmp"

	"catena/chain"
	"catena/chain/codec"
	"catena/chain/data"
	"catena/chain/index"
	"catena/objectd/store/internal/space"
)

// recordKind is the kind of a record. The values are part of the format.
type recordKind uint8

const (
	recCreate         recordKind = 1  // creates a replica
	recDrop           recordKind = 2  // drops a replica and all its data
	recState          recordKind = 3  // the state of a replica's core
	recEntry          recordKind = 4  // an entry of an index chain
	recTruncate       recordKind = 5  // discards earlier entries with at least this rev
	recPage           recordKind = 6  // rows of a snapshot, or rows copied forward
	recEndInstall     recordKind = 7  // the position of the rows after a snapshot
	recSeal           recordKind = 8  // seals a chunk
	recClone          recordKind = 9  // creates a chunk that shares the content of another
	recRemove         recordKind = 10 // removes chunks
	recImage          recordKind = 11 // kind, state and position of a replica, copied forward
	recQuarantine     recordKind = 12 // quarantines a chunk
	recDropQuarantine recordKind = 13 // drops a quarantined chunk
	recShorten        recordKind = 14 // shortens the range of an index replica
)

// pageRow is one row of a page record.
type pageRow struct {
	key, value, payload []byte
	hasPayload          bool
	// crcDiff is not 0 if the payload was damaged where it was copied from; see wal.Place.CRCDiff. It is not encoded,
	// because crc includes it.
	crcDiff, crc uint32
	// rev and origin are those of the original record if the row is copied forward. They are 0
	// for the rows of a snapshot, which any later entry replaces.
	rev, origin uint64
	// useNum is the use number of the segment that a row was copied from, or 0. It is not encoded.
	useNum uint64
}

// sealedChunk is a complete description of a sealed chunk. So a clone does not need the record
// of the original chunk. The checksums are plain CRC32C, because the protocol compares them
// between replicas. The checksum of the record binds them to the id and the extent.
type sealedChunk struct {
	header data.Header
	extent space.Extent
	// sums holds the checksums of the extent's blocks. offset is the start of this chunk in the
	// extent.
	sums   data.Sums
	offset uint32
	clone  bool
}

// content is what a record contains besides its key. Each kind of record has its own type.
type content interface {
	kind() recordKind
	// chain returns the kind of chain whose replicas have such records.
	chain() chain.Kind
	// size returns an upper bound of the encoded size, except for fields that every record has.
	size() int
	// encode appends the fields that depend on the kind. The payload will follow them. e.B[0] is
	// at offset off of a segment with the number useNum.
	encode(e *codec.Encoder, useNum uint64, off int64)
}

// The contents of records.
type (
	createRecord struct{ of chain.Kind }
	dropRecord   struct{ of chain.Kind }
	stateRecord  struct {
		of    chain.Kind
		state []byte
	}
	entryRecord    index.Entry
	truncateRecord struct{ seq, rev uint64 }
	pageRecord     struct{ rows []pageRow }
	// endInstallRecord contains the position of the rows after a snapshot.
	endInstallRecord struct{ applied index.Applied }
	// chunkRecord seals or clones a chunk. If it replaces a damaged chunk, it quarantines that.
	chunkRecord struct {
		chunk    *sealedChunk
		replaced *quarantinedCopy
		// damaged is why the content of a clone is damaged, if that is known. It is not encoded.
		damaged string
	}
	removeRecord struct{ ids []chain.ChunkID }
	imageRecord  struct {
		of      chain.Kind
		state   []byte
		applied index.Applied
		share   *share
	}
	// quarantineRecord quarantines the chunk id. copy is nil if that does not exist.
	quarantineRecord struct {
		id   chain.ChunkID
		copy *quarantinedCopy
	}
	// dropQuarantineRecord drops the copies of chunks that the record with number no has
	// quarantined. bytes is their total size, which is known when the record is staged.
	dropQuarantineRecord struct {
		ids   []chain.ChunkID
		no    uint64
		bytes int64
	}
)

func (*createRecord) kind() recordKind         { return recCreate }
func (*dropRecord) kind() recordKind           { return recDrop }
func (*stateRecord) kind() recordKind          { return recState }
func (*entryRecord) kind() recordKind          { return recEntry }
func (*truncateRecord) kind() recordKind       { return recTruncate }
func (*pageRecord) kind() recordKind           { return recPage }
func (*endInstallRecord) kind() recordKind     { return recEndInstall }
func (*removeRecord) kind() recordKind         { return recRemove }
func (*imageRecord) kind() recordKind          { return recImage }
func (*quarantineRecord) kind() recordKind     { return recQuarantine }
func (*dropQuarantineRecord) kind() recordKind { return recDropQuarantine }
func (c *chunkRecord) kind() recordKind {
	if c.chunk.clone {
		return recClone
	}
	return recSeal
}

func (c *createRecord) chain() chain.Kind       { return c.of }
func (c *dropRecord) chain() chain.Kind         { return c.of }
func (c *stateRecord) chain() chain.Kind        { return c.of }
func (*entryRecord) chain() chain.Kind          { return chain.KindIndex }
func (*truncateRecord) chain() chain.Kind       { return chain.KindIndex }
func (*pageRecord) chain() chain.Kind           { return chain.KindIndex }
func (*endInstallRecord) chain() chain.Kind     { return chain.KindIndex }
func (*chunkRecord) chain() chain.Kind          { return chain.KindData }
func (*removeRecord) chain() chain.Kind         { return chain.KindData }
func (c *imageRecord) chain() chain.Kind        { return c.of }
func (*quarantineRecord) chain() chain.Kind     { return chain.KindData }
func (*dropQuarantineRecord) chain() chain.Kind { return chain.KindData }

// originNo returns the number of the original record.
func (r *Record) originNo() uint64 {
	return cmp.Or(r.origin, r.no)
}
