package index

import "catena/chain"

// Message is a message between two replicas of an index chain. A receiver acts on it only in the
// epoch that it names.
//
// A stream is one attempt to keep a successor or joiner up to date. The sender numbers its streams,
// and the receiver accepts each with a number of its own. Later messages on the stream carry both.
// Both numbers contain the replica's persisted boot number and are never reused, not even after a
// restart. Messages of an earlier stream can therefore not be mistaken for current ones, whichever
// side has crashed.
type Message interface{ MsgEpoch() chain.Epoch }

// Mark identifies a log position by its entry and the digest of the log up to and including that
// entry. The mark of an empty log is the zero Mark.
type Mark struct {
	Epoch  chain.Epoch
	Seq    uint64
	Digest uint64
}

// Channel identifies a stream by the sender's and the receiver's number.
type Channel struct {
	Epoch  chain.Epoch
	Stream uint64
	Accept uint64
}

// MsgEpoch implements Message.
func (c Channel) MsgEpoch() chain.Epoch { return c.Epoch }

// Holding is what a receiver has besides its log.
type Holding uint8

// A replica holds rows, or nothing at all, or a partly installed snapshot. HoldsPartialNoBase means
// that the snapshot's start position is not known either.
const (
	HoldsRows          Holding = 0
	HoldsNothing       Holding = 1
	HoldsPartial       Holding = 2
	HoldsPartialNoBase Holding = 3
)

type (
	// Hello opens a stream from predecessor to successor or from tail to joiner. It carries the
	// configuration in case the master has not reached the receiver yet.
	Hello struct {
		Config chain.Config
		Stream uint64
	}
	// Welcome answers a Hello once the receiver has agreed with its own successor.
	Welcome struct {
		Channel
		// Marks are the receiver's applied position and all entries above it, in order. The last
		// one is the end of its log.
		Marks   []Mark
		Holding Holding
		Free    int64
	}
	// Append carries entries, the durable position upstream, and the head's probe.
	Append struct {
		Channel
		Entries []*Entry
		// Durable is the position up to which every replica from the head to the sender has the log
		// on disk.
		Durable uint64
		// Committed is only for a joiner, which has no successor to learn it from.
		Committed uint64
		// Probe is the latest probe for which the head requests confirmation.
		Probe uint64
		// Poll requests an immediate Ack, even if there is nothing new.
		Poll bool
		// Sent is the last position sent, in a poll on a link without progress. A shorter log has a gap.
		Sent uint64
	}
	// Ack flows upstream and is cumulative.
	Ack struct {
		Channel
		// Received is the end of the sender's log. It is used for flow control only.
		Received uint64
		// Durable is the position up to which the sender has the log on disk. It is used only from
		// a joiner.
		Durable uint64
		// Committed is the position up to which the tail has committed.
		Committed uint64
		// Confirmed is the latest probe that has reached the tail.
		Confirmed uint64
		// Free is the least free space among the replicas from the sender to the tail and its
		// joiner.
		Free int64
		// Gap requests that entries be resent from Received+1.
		Gap bool
		// HasBase reports that a joiner has a base position to append to. Complete reports that its
		// rows are consistent: it has no snapshot, or has all entries up to its last page's
		// position.
		HasBase, Complete bool
		// WallMs is a joiner's wall clock; 0 from other replicas.
		WallMs int64
		// Installing reports that a joiner waits for pages, which entries should not overtake.
		Installing bool
		// Paused is that of a joiner's latest PauseBacklog.
		Paused bool
	}
	// Reset reports that the receiver does not know the stream, and asks the sender for a new
	// Hello. If Stream is zero, it refers to every stream that the receiver accepted in a start
	// other than Accept's. If Accept is zero, it answers a Hello with an outdated number, and
	// Stream is the latest number that the receiver knows.
	Reset struct{ Channel }
	// FetchRequest asks the successor for entries that the predecessor lost in a crash.
	FetchRequest struct {
		Channel
		From uint64
	}
	// FetchReply carries the entries.
	FetchReply struct {
		Channel
		Entries []*Entry
	}
	// Resume sends a joiner the position up to which its log matches its source's. The joiner
	// truncates its log there and receives the entries that follow.
	Resume struct {
		Channel
		At Mark
	}
	// Offer asks a joiner to take a snapshot, because the source's log does not reach back to it.
	Offer struct{ Channel }
	// PageRequest requests a snapshot page from the source.
	PageRequest struct {
		Channel
		From  []byte
		First bool
		// AtLeast is the position that the source must have applied.
		AtLeast uint64
		// Poll requests a reply without a page. That reply travels behind the page, so it shows that a missing
		// page is lost. Round alternates each time the joiner requests a page.
		Poll, Round bool
	}
	// PageReply carries the page. At is a position that the source had applied before it read the
	// page, Upper the position applied afterwards.
	PageReply struct {
		Channel
		From  []byte
		First bool
		At    Applied
		Upper uint64
		Page  Page
		// Poll and Round are those of a poll. Its reply has only From and First besides.
		Poll, Round bool
	}
	// LeaseRequest asks the predecessor for a lease. Sent is the requester's clock and Boot its
	// boot number; the grant echoes both. TailBoot is the latest boot number of the tail that is
	// known to want a lease.
	LeaseRequest struct {
		Epoch    chain.Epoch
		Boot     uint64
		Sent     chain.Instant
		TailBoot uint64
		// WallMs is the requester's wall clock.
		WallMs int64
	}
	// LeaseGrant grants a lease of Duration nanoseconds, counted from Sent.
	LeaseGrant struct {
		Epoch    chain.Epoch
		Boot     uint64
		Sent     chain.Instant
		Duration int64
	}
	// HandBack reports that the tail serves no more reads in this epoch, unless it restarts with a
	// boot number above Boot and requests a new lease.
	HandBack struct {
		Epoch chain.Epoch
		Boot  uint64
	}
	// DigestQuery asks all replicas downstream whether their log up to At.Seq has the head's
	// digest, At.Digest. One follower could not reproduce it.
	DigestQuery struct {
		Channel
		At Mark
	}
	// DigestReply reports whether any follower from the sender down agrees with the head.
	DigestReply struct {
		Channel
		At     Mark
		Agrees bool
	}
	// ConfigRequest asks for a configuration newer than Epoch, the sender's.
	ConfigRequest struct{ Epoch chain.Epoch }
	// ConfigUpdate sends a newer configuration to a replica that missed it.
	ConfigUpdate struct{ Config chain.Config }
)

// MsgEpoch implements Message.
func (m *Hello) MsgEpoch() chain.Epoch { return m.Config.Epoch }

// MsgEpoch implements Message.
func (m *LeaseRequest) MsgEpoch() chain.Epoch { return m.Epoch }

// MsgEpoch implements Message.
func (m *LeaseGrant) MsgEpoch() chain.Epoch { return m.Epoch }

// MsgEpoch implements Message.
func (m *HandBack) MsgEpoch() chain.Epoch { return m.Epoch }

// MsgEpoch implements Message.
func (m *ConfigRequest) MsgEpoch() chain.Epoch { return m.Epoch }

// MsgEpoch implements Message.
func (m *ConfigUpdate) MsgEpoch() chain.Epoch { return m.Config.Epoch }

// entryOverhead is the estimated size of an entry's other fields and framing, in bytes.
const entryOverhead = 128

// Size returns the number of bytes that the entry counts towards windows and budgets.
func (e *Entry) Size() int { return entryOverhead + len(e.Body) + len(e.Payload) }

// Size returns the number of bytes that the row counts towards a page.
func (r *Row) Size() int { return 16 + len(r.Key) + len(r.Value) + len(r.Payload) }
