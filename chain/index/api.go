package index

import "catena/chain"

// Entry is one position of an index chain's log. It is physical: applying it executes one batch of
// puts and deletes, without any logic.
type Entry struct {
	// Epoch and Seq are the entry's position. PrevEpoch and PrevSeq are the preceding one's.
	Epoch     chain.Epoch
	Seq       uint64
	PrevEpoch chain.Epoch
	PrevSeq   uint64
	// Digest is the digest of the log before this entry, as computed by the head.
	Digest uint64
	// Rev is the tablet's revision counter and Time its time in milliseconds.
	Rev  uint64
	Time int64
	// OpID is the command's id; zero for an entry that the head created on its own.
	OpID chain.OpID
	// Body holds the rows in chain/tablet's encoding.
	Body []byte
	// Payload holds the bytes of the entry's inline body row, if it has one. It is shared and
	// immutable.
	Payload []byte
}

// Command is a gateway's request to a tablet, opaque to this package. If a command has a method
// Creates() bool that returns true, it is refused with RefusedFull while a member is known to have no free space.
// The head learns that from acknowledgements, so the first command on a quiet chain may still be ordered.
type Command any

// Answer is the machine's answer to a command, opaque to this package.
type Answer any

// ReadSet holds the committed rows that the driver read for a command, at the replica's applied
// position. It is opaque to this package.
type ReadSet any

// Position is the log position of an entry created now.
type Position struct {
	Epoch  chain.Epoch
	Seq    uint64
	WallMs int64
	// SkewMs is how far the latest reading of the successor's wall clock is ahead of WallMs. It is 0 in a chain of one, and
	// if SkewUnknown is set, because no reading has arrived on the present stream.
	SkewMs      int64
	SkewUnknown bool
	// IsFull reports whether a member is known to have no free space.
	IsFull bool
	// Spare is the result of SpareOf for the member with the least free space, and the head's headroom. It is 0 if unknown.
	Spare int64
}

// SpareOf returns the free space beyond a headroom, or -1 if there is none.
func SpareOf(free, headroom int64) int64 {
	if free <= headroom {
		return -1
	}
	return free - headroom
}

// Evaluation is the result of evaluating a command.
type Evaluation struct {
	// Entry is nil if the command orders nothing. The machine sets Rev, Time, OpID, Body and
	// Payload; the replica sets the other fields.
	Entry *Entry
	// Answer is sent once Entry commits. Without an entry, it is sent once everything up to
	// DependsOn is committed and the head has been confirmed.
	Answer Answer
	// DependsOn is the newest pending Seq that an answer without an entry depends on; 0 if none.
	DependsOn uint64
	// NotReady means that the machine needs Position.SkewMs. The command is refused, and its sender tries again.
	NotReady bool
}

// Machine interprets the log. The production implementation is in chain/tablet. Exactly one replica
// calls it, in log order, and it does no I/O.
type Machine interface {
	// Evaluate turns a command into an entry. It runs at the head, on the committed rows in read
	// and the machine's overlay of pending rows.
	Evaluate(cmd Command, read ReadSet, at Position) Evaluation
	// Append records a new log entry as pending. If it returns an error because it cannot decode
	// the entry, the replica stops.
	Append(e *Entry) error
	// Commit reports that every entry up to seq is committed and was passed to Apply.
	Commit(seq uint64)
	// Truncate discards pending entries above seq. It is called when a joiner's log is cut.
	Truncate(seq uint64)
	// Reload is called after the applied rows were replaced by a snapshot. Every page is installed
	// and readable. The machine discards all its state, including pending entries; Append is then
	// called again for each of them.
	Reload(applied Applied)
}

// Applied is the log position that a replica's rows have reached.
type Applied struct {
	Epoch  chain.Epoch
	Seq    uint64
	Digest uint64
	Rev    uint64
	Time   int64
}

// Row is one row of a snapshot page. Its bytes are opaque to this package.
type Row struct {
	Key, Value []byte
	// Payload holds the bytes of a body row, instead of Value.
	Payload []byte
	// Damage is why the source could not read Payload, which then holds what it did read; nil if it is
	// intact. Flaw is the difference between its checksum and the recorded one. The receiver records the
	// same difference, so that the payload is never served.
	Damage error
	Flaw   uint32
}

// Page is part of a snapshot, with rows in any order. Snapshots are fuzzy: pages are read at
// different applied positions. All entries after the first page's position are replayed over them.
type Page struct {
	Rows []Row
	// Next says where the next page starts; nil for the last page. It is opaque to this package. From it on, any source must
	// return at least the rows that earlier pages lacked.
	Next []byte
}

// State is the replica's persistent state apart from its entries. This package encodes it; the
// driver stores the bytes as one record.
type State struct {
	Config chain.Config
	// WaitedOut is the epoch in which leases of older epochs have expired.
	WaitedOut chain.Epoch
	// CommitPath is the joiner on this tail's commit path in Config.Epoch; zero if none. It is set
	// before the joiner is reported in sync.
	CommitPath chain.ReplicaID
	// Installing is set while a snapshot is being installed into this incarnation. Until it is
	// finished, the rows are unusable.
	Installing bool
	// SnapshotFrom is Page.Next of the last page, for resuming after a restart.
	SnapshotFrom []byte
	// SnapshotAt is the position at which the snapshot's first page was read. This incarnation's
	// log continues from there. It is zero if no page was ever installed.
	SnapshotAt Applied
	// SnapshotMax is the newest position that any page may reflect. The rows are consistent once
	// everything up to it has been applied.
	SnapshotMax uint64
	// Boot is the number of the replica's latest start (see chain.NextBoot). It is raised and
	// persisted before the replica sends anything, so that streams, probes and lease requests of
	// earlier starts can be told apart.
	Boot uint64
}

// Recovered is the state of a replica that the store found on disk. The store syncs whatever it
// replays before it passes it on.
type Recovered struct {
	// State is nil for a replica that never received a configuration.
	State *State
	// Applied is the position of the replica's rows.
	Applied Applied
	// Entries are the log entries above Applied, in order.
	Entries []*Entry
	// Retained are older entries that directly precede Entries, in order. They can save a rejoining
	// neighbour a snapshot. May be empty.
	Retained []*Entry
}

// Event is an input to a replica.
type Event interface{ isEvent() }

type (
	// Configure delivers a configuration from the master's log.
	Configure struct{ Config chain.Config }
	// Deliver delivers a message from another replica.
	Deliver struct{ Env chain.Envelope }
	// Propose asks the head to evaluate a command. The driver chooses ID, and Reply returns it.
	// ReadSet must be read from the rows as currently applied.
	Propose struct {
		ID      uint64
		Command Command
		ReadSet ReadSet
	}
	// Barrier asks the head to confirm that it is still the head. It orders nothing, and its Reply
	// has a nil Answer.
	Barrier struct{ ID uint64 }
	// Durable reports that all writes with tokens up to Token are on disk. Writes become durable in
	// the order of their effects.
	Durable struct{ Token uint64 }
	// PageRead is the response to ReadPage.
	PageRead struct {
		ID   uint64
		Page Page
	}
	// PageInstalled is the response to InstallPage: the records of this page and of earlier ones are on disk.
	PageInstalled struct{ ID uint64 }
	// EntriesRead is the response to ReadEntries. It is empty if the disk no longer has the first entry.
	EntriesRead struct {
		ID      uint64
		Entries []*Entry
	}
	// PauseBacklog sets whether a joiner asks its source to read no more entries from the disk.
	PauseBacklog struct{ Paused bool }
	// Feature reports the activated feature level. From chain.FeatureRepair on, a joiner applies
	// entries during its snapshot. Older releases cannot recover such a replica.
	Feature struct{ Level uint32 }
	// Drain asks the tail to hand back its lease before it is removed. It has no effect on other
	// replicas. Hand-back is final for the epoch, so send Drain only before a removal.
	Drain struct{}
	// Free reports the store's free space in bytes above its limit. The store is full at 0 or less.
	Free struct{ Bytes int64 }
	// Headroom reports how much of the free space only the data of clients may take.
	Headroom struct{ Bytes int64 }
	// Tick reports that time has passed. The driver sends it at least every Config.TickEvery.
	Tick struct{}
)

func (Configure) isEvent()     {}
func (Deliver) isEvent()       {}
func (Propose) isEvent()       {}
func (Barrier) isEvent()       {}
func (Durable) isEvent()       {}
func (PageRead) isEvent()      {}
func (PageInstalled) isEvent() {}
func (EntriesRead) isEvent()   {}
func (PauseBacklog) isEvent()  {}
func (Feature) isEvent()       {}
func (Drain) isEvent()         {}
func (Free) isEvent()          {}
func (Headroom) isEvent()      {}
func (Tick) isEvent()          {}

// Effect is an action that the driver carries out for a replica, in the order of emission. An
// effect that depends on a write is emitted only after Durable, so the driver need not order disk
// and network operations itself.
type Effect interface{ isEffect() }

type (
	// PersistEntry appends an entry to the store's log; Durable{Token} confirms it. The tokens of a
	// replica increase by one.
	PersistEntry struct {
		Token uint64
		Entry *Entry
	}
	// PersistState appends the state record; Durable{Token} confirms it.
	PersistState struct {
		Token uint64
		State State
	}
	// PersistTruncate invalidates the entries above Seq, that is, those with revision Rev or
	// higher.
	PersistTruncate struct {
		Token    uint64
		Seq, Rev uint64
	}
	// Send sends a message to another replica.
	Send struct{ Env chain.Envelope }
	// Apply makes a committed entry visible in the rows before any later effect is carried out.
	Apply struct {
		Entry *Entry
		// After is the position of the rows after this entry.
		After Applied
	}
	// Reply answers a Propose or Barrier. Err is a *chain.Refusal or nil.
	Reply struct {
		ID     uint64
		Answer Answer
		Err    error
	}
	// Serve publishes the read lease. Rows may be served while IsValid returns true; a zero Until
	// revokes the lease. A reader checks the lease before it reads and again once it has the value.
	// It must be valid both times, and for the same epoch.
	Serve struct {
		Epoch chain.Epoch
		Until chain.Instant
		// ResumedAt is that of the step. A reader may notice a later pause before the replica does.
		ResumedAt chain.Instant
	}
	// ReadPage requests a page of this replica's committed rows, starting at From (nil for the
	// first page). The driver may read it at any applied position between this effect and PageRead.
	ReadPage struct {
		ID   uint64
		From []byte
		// OmitFrom, unless it is 0, lets the driver omit the rows that entries with this revision or a
		// higher one have written. The joiner receives these entries.
		OmitFrom uint64
	}
	// ReadEntries requests applied entries from the disk. The driver may stop before To.
	ReadEntries struct{ ID, From, To uint64 }
	// BeginInstall invalidates all rows and entries of this incarnation, by a truncation record
	// with revision 0. It precedes the first page of a snapshot.
	BeginInstall struct{ Token uint64 }
	// InstallPage writes the rows of a page as records, in order with the other writes; PageInstalled confirms it.
	InstallPage struct {
		ID   uint64
		Page Page
		// Newer are committed entries that have overtaken the page. The driver must omit the rows that they put or delete. These
		// would undo applied entries. They would also follow their deletes on the disk, and return in a rebuild once those are freed.
		Newer []*Entry
	}
	// EndInstall sets the position of the rows to State.SnapshotAt. It precedes the first Apply of a
	// snapshot, or follows the last page if there was none.
	EndInstall struct{ Applied Applied }
	// Report sends a report to the master.
	Report struct{ Report chain.Report }
	// Stop ends the replica, because its log diverged or has an unknown format. The driver logs
	// Reason and takes the replica out of service. It may continue to send Tick, so that the
	// accompanying report is repeated.
	Stop struct{ Reason string }
)

func (PersistEntry) isEffect()    {}
func (PersistState) isEffect()    {}
func (PersistTruncate) isEffect() {}
func (Send) isEffect()            {}
func (Apply) isEffect()           {}
func (Reply) isEffect()           {}
func (Serve) isEffect()           {}
func (ReadPage) isEffect()        {}
func (ReadEntries) isEffect()     {}
func (BeginInstall) isEffect()    {}
func (InstallPage) isEffect()     {}
func (EndInstall) isEffect()      {}
func (Report) isEffect()          {}
func (Stop) isEffect()            {}
