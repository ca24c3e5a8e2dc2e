package data

import "catena/chain"

// BlockSize is the number of bytes covered by one checksum in Sums.
const BlockSize = 64 << 10

// MaxKey is the maximum length of Header.Key, in bytes.
const MaxKey = 1024

// Header describes a chunk. It is written once.
type Header struct {
	ID chain.ChunkID
	// Bucket and Key identify the row that owns the chunk. They never change.
	Bucket chain.BucketID
	Key    string
	// Stamp is the tablet time, in milliseconds, that the gateway had learned from a committed
	// entry of the owning row's tablet.
	Stamp int64
	// Size is the number of bytes, from 1 to chain.MaxChunk.
	Size uint32
}

// Sums are the checksums of a chunk: the CRC32C of each 64 KiB block, in order.
type Sums []uint32

// FeedID identifies a join stream by the source, its boot
// number, and a counter within that start. The zero value means none.
// The name has nothing to do with a feed of events.
type FeedID struct {
	Source chain.ReplicaID
	Boot   uint64
	N      uint64
}

// State is the replica's persistent state apart from its chunks. MarshalState encodes it.
type State struct {
	Config chain.Config
	// Boot is the number of the replica's latest start (see chain.NextBoot). It is persisted before
	// the replica acts, so that its neighbours can tell a restart from a delayed message.
	Boot uint64
	// CommitPath is the joiner on this tail's commit path in Config.Epoch.
	CommitPath chain.ReplicaID
	// Feed is the stream to which SyncedTo applies. In another stream, the scan starts over.
	Feed FeedID
	// SyncedTo is the progress of a joiner's scan of its source, for resuming after a restart.
	// SyncDone reports that the scan is complete.
	SyncedTo chain.ChunkID
	SyncDone bool
	// PassedTo is the position on the disk of Feed.Source at which an unfinished pass continues. It is only a hint.
	PassedTo uint64
	// Lost are the chunks that this replica lacks because no member could read them, ordered by id.
	Lost []Header
}

// Recovered is the state of a replica that the store found on disk. It does not list the chunks;
// the replica requests them when it needs them.
type Recovered struct {
	// State is nil for a replica that never started.
	State *State
}

// Chunk is a sealed chunk as listed by a scan. A clone is listed with its own header.
type Chunk struct {
	Header Header
	Sums   Sums
	// Content identifies the stored bytes if several chunks share them; otherwise it may be zero.
	// This chunk starts at Offset in them.
	Content ContentID
	Offset  uint32
}

// ContentID identifies stored bytes. It is never reused.
type ContentID struct {
	// Extent is the store's name for the bytes.
	Extent [3]uint64
	// Source and Boot are the replica that named them and the number of its start. The replica sets
	// them.
	Source chain.ReplicaID
	Boot   uint64
}

// Event is an input to a replica.
type Event interface{ isEvent() }

type (
	// Configure delivers a configuration from the master's log.
	Configure struct{ Config chain.Config }
	// Deliver delivers a message from another replica.
	Deliver struct{ Env chain.Envelope }
	// Open asks the head to reserve space for a chunk. It is refused if Epoch, the caller's, is not
	// the current one. Reply is sent once the chunk is open on every replica. Frames may be sent
	// without waiting for it.
	Open struct {
		ID     uint64
		Epoch  chain.Epoch
		Header Header
		// Kept is the space beyond Free that the chunk may take, because it restores a lost one.
		Kept int64
	}
	// Frame writes the next bytes of an open chunk, at most chain.MaxFrame. Bytes is shared and
	// may be modified only after Seal has succeeded. Reply is sent once the frame is accepted, for flow
	// control; the frame need not be durable. After RefusedBusy, the frame was not accepted but the chunk is
	// still open.
	Frame struct {
		ID     uint64
		Chunk  chain.ChunkID
		Offset uint32
		Bytes  []byte
	}
	// Seal asks the head to seal an open chunk after all its bytes were sent. Sums are the caller's
	// checksums; the chunk fails if any replica computes different ones. Reply is sent once the
	// chunk is synced on every Serving replica and on a joiner on the commit path.
	Seal struct {
		ID    uint64
		Chunk chain.ChunkID
		Sums  Sums
	}
	// Abort releases an open chunk that its caller has abandoned. A seal in progress continues.
	Abort struct{ Chunk chain.ChunkID }
	// Clone creates a chunk that refers to part of an existing chunk's bytes, on every replica.
	Clone struct {
		ID     uint64
		Epoch  chain.Epoch
		Header Header
		Old    chain.ChunkID
		Offset uint32 // the clone's Header.Size bytes start here
		Kept   int64  // as in Open
	}
	// Remove deletes chunks that are named in committed release rows. It also succeeds for chunks
	// that do not exist.
	Remove struct {
		ID     uint64
		Chunks []chain.ChunkID
	}
	// Probe asks the head to confirm that it is the head of the current epoch. Reply succeeds once
	// every replica has confirmed this. Readers need it before they trust a reply that a chunk does
	// not exist. Below MinAck, nothing can be confirmed.
	Probe struct {
		ID    uint64
		Epoch chain.Epoch
	}
	// Repair requests intact copies of chunks whose local copies are damaged. They are copied from
	// a neighbour. The store must accept their ids in Reserve. It must quarantine a damaged copy no
	// later than it seals the intact one, preferably in the same record, so that one of them always
	// exists. Repair may be repeated.
	Repair struct{ Chunks []chain.ChunkID }
	// MarkLost records a chunk as lost. An object needs it, this replica lacks it, and the driver could
	// not restore it.
	MarkLost struct{ Header Header }
	// Durable reports that all writes with tokens up to Token are on disk.
	Durable struct{ Token uint64 }
	// Reserved is the response to Reserve. Err is a *chain.Refusal or nil. RefusedFull means that
	// there is no space. RefusedInvalid means that the store already has a sealed chunk with this
	// id. Existing describes it, or is nil if its seal is not durable yet.
	Reserved struct {
		Chunk    chain.ChunkID
		Existing *Chunk
		Err      error
	}
	// Computed is the response to the last WriteFrame of a chunk, with the checksums of what was
	// written.
	Computed struct {
		Chunk chain.ChunkID
		Sums  Sums
	}
	// Cloned is the response to MakeClone, sent before the clone is durable. Err is a
	// *chain.Refusal or nil. RefusedGone means that the old chunk does not exist. RefusedInvalid
	// means that the new id exists or the range is outside the chunk. After an error, Durable need
	// not cover the token.
	Cloned struct {
		Token uint64
		Err   error
	}
	// Listed is the response to List and ListInDiskOrder.
	Listed struct {
		ID     uint64
		Chunks []Chunk
		More   bool
		// Reached is the position on the disk from which a pass would continue. Only the driver knows its unit.
		Reached uint64
		Digests *Digests
	}
	// ChunkRead is the response to ReadChunk, with the chunk as sealed and its verified bytes from Offset on. They
	// may cover more than was requested. If the chunk does not exist, Err is a *chain.Refusal with RefusedGone. Any
	// other error means damage.
	ChunkRead struct {
		ID     uint64
		Chunk  Chunk
		Offset uint32
		Bytes  []byte
		Err    error
	}
	// Turn is the response to AskTurn. It lets the copy request up to Bytes.
	Turn struct {
		ID    uint64
		Bytes uint32
	}
	// Free reports the store's free space in bytes above its limit.
	Free struct{ Bytes int64 }
	// Tick reports that time has passed. The driver sends it at least every Config.TickEvery, or every
	// Config.ReportEvery while the replica is idle.
	Tick struct{}
)

func (Configure) isEvent() {}
func (Deliver) isEvent()   {}
func (Open) isEvent()      {}
func (Frame) isEvent()     {}
func (Seal) isEvent()      {}
func (Abort) isEvent()     {}
func (Clone) isEvent()     {}
func (Remove) isEvent()    {}
func (Probe) isEvent()     {}
func (Repair) isEvent()    {}
func (MarkLost) isEvent()  {}
func (Durable) isEvent()   {}
func (Reserved) isEvent()  {}
func (Computed) isEvent()  {}
func (Cloned) isEvent()    {}
func (Listed) isEvent()    {}
func (ChunkRead) isEvent() {}
func (Turn) isEvent()      {}
func (Free) isEvent()      {}
func (Tick) isEvent()      {}

// Effect is an action that the driver carries out for a replica, in the order of emission.
type Effect interface{ isEffect() }

type (
	// PersistState appends the state record; Durable{Token} confirms it. The tokens of a replica
	// increase by one over all effects that have one. Writes take effect in that order, even after
	// a crash.
	PersistState struct {
		Token uint64
		State State
	}
	// Reserve allocates contiguous space for a chunk; Reserved confirms it.
	Reserve struct{ Header Header }
	// WriteFrame writes bytes into the reserved space. It has no response, but Computed follows the
	// last byte. A failed write fails the store.
	WriteFrame struct {
		Chunk  chain.ChunkID
		Offset uint32
		Bytes  []byte
	}
	// PersistSeal syncs the payload and the seal record; Durable{Token} confirms it. Only then can
	// reads and scans of this replica see the chunk.
	PersistSeal struct {
		Token  uint64
		Header Header
		Sums   Sums
	}
	// Release frees the reserved space of a chunk that will not be sealed. It may be emitted before
	// the response to Reserve or the last WriteFrame arrives.
	Release struct{ Chunk chain.ChunkID }
	// MakeClone appends a clone record. Cloned is the first response, Durable{Token} the second.
	MakeClone struct {
		Token  uint64
		Header Header
		Old    chain.ChunkID
		Offset uint32
	}
	// PersistRemove appends removal records; Durable{Token} confirms it. Later MakeClone effects do
	// not see these chunks.
	PersistRemove struct {
		Token  uint64
		Chunks []chain.ChunkID
	}
	// Quarantine durably sets sealed chunks aside; Durable{Token} confirms it. They can no longer
	// be read, listed or cloned, and their ids may be reserved again. Their bytes are kept for
	// operators; the protocol never deletes them. A joiner quarantines chunks that its source does
	// not have, or has with different bytes. Unknown ids are ignored.
	Quarantine struct {
		Token  uint64
		Chunks []chain.ChunkID
	}
	// List requests this replica's sealed chunks after After, in order.
	List struct {
		ID    uint64
		After chain.ChunkID
		Max   int
		// Digests requests Listed.Digests instead. A driver that has none lists the chunks.
		Digests bool
	}
	// ListInDiskOrder requests the next chunks of a pass over the disk, for this replica's joiner. The first request begins the pass.
	// Listed is the response. It may omit any chunk, and have chunks that no longer exist.
	ListInDiskOrder struct {
		ID uint64
		// From is 0, or the Reached of an earlier pass.
		From uint64
		// Removing has the chunks whose removal is not durable yet.
		Removing []chain.ChunkID
	}
	// ReadChunk requests the verified bytes of a sealed chunk in the range that Span returns, or only the chunk's description. If the
	// chunk is Lost, a copy that belongs to no member is also acceptable.
	ReadChunk struct {
		ID            uint64
		Chunk         chain.ChunkID
		From, Until   uint32
		NoBytes, Lost bool
		// Paced is MsgFetch.Paced.
		Paced bool
	}
	// AskTurn requests a turn for a copy that still needs Bytes bytes; Turn is the response. It also ends the previous turn with this
	// ID. It is emitted only if Config.Paced is set.
	AskTurn struct {
		ID    uint64
		Bytes uint32
	}
	// EndTurn reports that a copy is durable or has stopped. It ends the copy's turn, or cancels its request for one.
	EndTurn struct{ ID uint64 }
	// Send sends a message to another replica.
	Send struct{ Env chain.Envelope }
	// Reply answers a request. Err is a *chain.Refusal or nil.
	Reply struct {
		ID  uint64
		Err error
	}
	// Report sends a report to the master.
	Report struct{ Report chain.Report }
	// Stop ends the replica, because it found an unknown format.
	Stop struct{ Reason string }
)

// Span returns the requested range in a chunk of this size. An Until of 0 means the end.
func (e ReadChunk) Span(size uint32) (from, until uint32) {
	if until = size; e.Until != 0 {
		until = min(e.Until, size)
	}
	return min(e.From, until), until
}

func (PersistState) isEffect()  {}
func (Reserve) isEffect()       {}
func (WriteFrame) isEffect()    {}
func (PersistSeal) isEffect()   {}
func (Release) isEffect()       {}
func (MakeClone) isEffect()     {}
func (PersistRemove) isEffect() {}
func (Quarantine) isEffect()    {}
func (List) isEffect()          {}
func (ReadChunk) isEffect()     {}
func (AskTurn) isEffect()       {}
func (EndTurn) isEffect()       {}
func (Send) isEffect()          {}
func (Reply) isEffect()         {}
func (Report) isEffect()        {}
func (Stop) isEffect()          {}

func (ListInDiskOrder) isEffect() {}
