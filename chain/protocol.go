package chain

import (
	"errors"
	"fmt"
)

// Instant is a reading, in nanoseconds, of a monotonic clock that counts suspend (CLOCK_BOOTTIME).
// Readings of different replicas must not be compared.
type Instant int64

// Durations in nanoseconds. The pure packages do not import time.
const (
	Millisecond int64 = 1e6
	Second      int64 = 1e9
)

// Add returns the instant d nanoseconds later.
func (t Instant) Add(d int64) Instant { return t + Instant(d) }

// Now holds the driver's clock readings for one step of a state machine.
type Now struct {
	// Mono is used for leases and deadlines.
	Mono Instant
	// WallMs is in milliseconds since 1970. It is used only for tablet time.
	WallMs int64
	// ResumedAt is the reading of Mono at which the driver last noticed that Mono may have stood still, or zero. Only
	// the holder of a lease may act on it: see DESIGN.md, rule 31.
	ResumedAt Instant
}

// Envelope carries one protocol message between two replicas of a chain. The driver does not read
// Msg. Messages may be lost, duplicated, delayed and reordered.
type Envelope struct {
	Chain ChainID
	From  ReplicaID
	To    ReplicaID
	// Busy is set by older releases while they serve clients. Nothing reads it.
	Busy bool
	// Msg is a message type of chain/index or chain/data. Replicas in one process share it, so it
	// is immutable once sent.
	Msg any
}

// ReportKind is the subject of a report to the master.
type ReportKind uint8

// The kinds of report. A report holds for the epoch that it names, and the master applies the
// resulting change only if that is still the chain's epoch.
const (
	// ReportInSync means that the joiner Replica has the tail's whole durable log and is
	// persistently on the commit path. The tail sends it.
	ReportInSync ReportKind = 1
	// ReportSettled means that Replica has held a read lease in this epoch.
	ReportSettled ReportKind = 2
	// ReportDiverged means that Replica cannot reproduce the log's digest. It leaves the chain and
	// rejoins as a new incarnation.
	ReportDiverged ReportKind = 3
	// ReportUnreachable means that the sender cannot reach Replica. It is a hint, not proof of a
	// failure.
	ReportUnreachable ReportKind = 4
	// ReportTooFarBehind means that the joiner Replica has rows, but the source's log no longer
	// reaches back to them. It is filled as a new incarnation, next to its old rows. The tail sends
	// it.
	ReportTooFarBehind ReportKind = 5
	// ReportClockSkew means that a clock is wrong. From Replica itself, it means that the tablet's
	// time is too far ahead of its clock: a follower defers an entry, and a head repeats the last
	// time. From its predecessor, it means that their clocks differ.
	ReportClockSkew ReportKind = 6
	// ReportDamaged means that Replica cannot read some of its rows. It stays a member until the chain can
	// commit without it.
	ReportDamaged ReportKind = 7
	// ReportRepaired means that Replica can read all its rows again. It ends ReportDamaged.
	ReportRepaired ReportKind = 8
	// ReportJoining names the current start of the joiner Replica, which sends it.
	ReportJoining ReportKind = 9
	// ReportHandedBack means that the tail Replica, which sends it, has handed back its lease: see Map.HandBack.
	ReportHandedBack ReportKind = 10
	// ReportSplit means that Replica, which sends it, has created its replica of the tablet Child on its disk.
	ReportSplit ReportKind = 11
	// ReportLogEnd describes the log of Replica, which sends it while its tablet has two members and a joiner.
	ReportLogEnd ReportKind = 12
)

// Report is a message from a replica to the master. A lost report is harmless: replicas repeat it
// on ticks while it holds and the configuration is unchanged.
type Report struct {
	Kind    ReportKind
	Chain   ChainID
	Epoch   Epoch
	From    ReplicaID
	Replica ReplicaID
	// Boot is the joiner's boot number in ReportInSync and ReportJoining, and 0 in others. A joiner
	// may begin empty at any start, so it is in sync only in the start that the report names.
	Boot uint64
	// BehindMs is how far the sender's clock is behind the tablet's time, in a ReportClockSkew about itself.
	BehindMs int64
	// Log is set only in ReportLogEnd.
	Log LogEnd `json:",omitzero"`
	// Child is set only in ReportSplit.
	Child *Tablet `json:",omitempty"`
	// Salvaged is set in a ReportDiverged if the replica is consistent, but may lack acknowledged writes. An operator can force
	// its chain to start from it. A forced start after Epoch ends the report.
	Salvaged bool `json:",omitempty"`
	// Detail describes for operators what happened and where.
	Detail string
}

// RefusalKind is the reason why a replica refused a request.
type RefusalKind uint8

// The reasons. Except for RefusedUnknown, the request had no effect.
const (
	// RefusedNotHead means that another replica is the head (or, for reads, the tail).
	RefusedNotHead RefusalKind = 1
	// RefusedEpoch means that the request names another epoch.
	RefusedEpoch RefusalKind = 2
	// RefusedBelowMinAck means that fewer than MinAck replicas are serving, so nothing can commit.
	RefusedBelowMinAck RefusalKind = 3
	// RefusedBusy means that the in-flight window is full.
	RefusedBusy RefusalKind = 4
	// RefusedNoLease means that the tail currently has no read lease.
	RefusedNoLease RefusalKind = 5
	// RefusedNotReady means that the replica has not yet reconciled its log with its successor.
	RefusedNotReady RefusalKind = 6
	// RefusedUnknown means that the outcome is unknown, because the head or the epoch changed.
	RefusedUnknown RefusalKind = 7
	// RefusedGone means that the chunk or upload does not exist here.
	RefusedGone RefusalKind = 8
	// RefusedFull means that this store, or one downstream, has no space for creates.
	RefusedFull RefusalKind = 9
	// RefusedFailed means that the store has failed.
	RefusedFailed RefusalKind = 10
	// RefusedInvalid means that the request is malformed.
	RefusedInvalid RefusalKind = 11
	// RefusedDown means that the chain has not served for some time. Only package client returns it.
	RefusedDown RefusalKind = 12
	// RefusedDamaged means that no member has an intact copy of the data. Only package client returns it.
	RefusedDamaged RefusalKind = 13
)

var refusalNames = [...]string{"", "not head", "wrong epoch", "below min_ack", "busy", "no lease", "not ready", "outcome unknown", "not found", "full", "store failed", "invalid", "down", "no intact copy"}

// String returns the description used in error messages.
func (k RefusalKind) String() string {
	if int(k) < len(refusalNames) {
		return refusalNames[k]
	}
	return fmt.Sprintf("refusal(%d)", uint8(k))
}

// NoEffect reports whether an error guarantees that the request had no effect.
func NoEffect(err error) bool {
	r, ok := err.(*Refusal)
	return ok && r.Kind != RefusedUnknown
}

// IsRefusal reports whether err is, or wraps, a refusal of this kind.
func IsRefusal(err error, kind RefusalKind) bool {
	r, ok := errors.AsType[*Refusal](err)
	return ok && r.Kind == kind
}

// Refusal is the error for a request that a replica refused. It carries the newest configuration
// known to the replica, so that the caller can retry at once.
type Refusal struct {
	Kind   RefusalKind
	Chain  ChainID
	Newest Config
	Detail string
	// Damaged qualifies RefusedFailed. The replica's copy of a chunk is damaged, or every member's copy of a payload or of
	// the source of a clone. With RefusedDown, no member has an intact copy, but a store may be restarting with one.
	Damaged bool
}

// Error implements error.
func (r *Refusal) Error() string {
	s := fmt.Sprintf("chain %d: %s (epoch %s)", r.Chain, r.Kind, r.Newest.Epoch)
	if r.Detail != "" {
		s += ": " + r.Detail
	}
	return s
}
