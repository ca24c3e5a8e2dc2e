package data

import "catena/chain"

// LinkHeader is the common header of all messages between two neighbours. A message is valid only
// for the epoch and the starts that it names.
type LinkHeader struct {
	Epoch chain.Epoch
	// From and To are the State.Boot of sender and receiver. To is 0 in a Hello if the sender does
	// not know the receiver's yet.
	From, To uint64
	// Ack is the Seq of the last Packet that the sender received in order.
	Ack uint64
	// Released is the number of frame bytes from the receiver that the sender no longer holds, for
	// flow control. It never decreases.
	Released uint64
	// Free is the least free space, in bytes, among the sender and the replicas after it.
	Free int64
	// Mark is the number of packets and datagrams that the sender has transmitted, without polls. Echo is
	// the highest Mark that it has received in a Packet or Datagram.
	Mark, Echo uint64
}

// The messages. Packets are resent until acknowledged, and delivered once and in order. Datagrams
// may be lost or reordered; a requester that gets no response repeats its request.
// The network should keep packets and datagrams in order, because a message that is overtaken may be
// resent. Hello and Ack may overtake them at no cost.
type (
	// Hello opens a link. It also sends the current configuration to a replica of an older epoch.
	Hello struct {
		LinkHeader
		Config chain.Config
	}
	// Packet carries the next body in a link's order.
	Packet struct {
		LinkHeader
		Seq  uint64
		Body Body
	}
	// Ack acknowledges packets when there is nothing else to send.
	Ack struct{ LinkHeader }
	// Datagram carries a body outside a link's order.
	Datagram struct {
		LinkHeader
		Body Body
	}
)

// Body is the content of a Packet or Datagram.
type Body interface{ isBody() }

// Bodies of packets that flow down the chain. Op is the sender's number for an operation. It is
// unique within one start of the sender.
type (
	// MsgOpen opens a chunk.
	MsgOpen struct {
		Op     uint64
		Header Header
	}
	// MsgFrame carries the next bytes of a chunk.
	MsgFrame struct {
		Op     uint64
		Offset uint32
		Bytes  []byte
	}
	// MsgSeal asks the receiver to seal the chunk if its bytes have these checksums.
	MsgSeal struct {
		Op   uint64
		Sums Sums
	}
	// MsgAbort aborts an operation. Chunks that are already sealed stay.
	MsgAbort struct{ Op uint64 }
	// MsgSkip replaces a frame that is no longer needed.
	MsgSkip struct{ Bytes uint32 }
	// MsgClone creates a clone.
	MsgClone struct {
		Op     uint64
		Header Header
		Old    chain.ChunkID
		Offset uint32
	}
	// MsgRemove removes chunks.
	MsgRemove struct {
		Op     uint64
		Chunks []chain.ChunkID
	}
	// MsgProbe asks every replica to confirm the epoch.
	MsgProbe struct{ Op uint64 }
	// MsgFeed starts or resumes a join stream: the joiner receives every change from here on.
	MsgFeed struct {
		Feed FeedID
		// Resume reports that the joiner's SyncedTo is still valid.
		Resume bool
	}
	// MsgBacklog lists chunks that the joiner has to copy and removals that it missed. Sums are nil
	// if the source does not know them.
	MsgBacklog struct {
		Copy    []Chunk
		Removed []chain.ChunkID
	}
)

// Bodies of packets that flow up the chain.
type (
	// MsgOpened reports that the chunk is open on the sender and the replicas after it.
	MsgOpened struct{ Op uint64 }
	// MsgDone reports that the operation is durable on the sender and the replicas after it.
	MsgDone struct{ Op uint64 }
	// MsgFailed reports that the sender or a replica after it gave up the operation.
	MsgFailed struct {
		Op     uint64
		Kind   chain.RefusalKind
		Detail string
	}
	// MsgJoin requests a stream from the source, if possible the one to which SyncedTo applies.
	MsgJoin struct{ Feed FeedID }
	// MsgScanned reports that the joiner has everything that the source listed in this stream.
	MsgScanned struct{ Feed FeedID }
	// MsgBacklogDone reports the changes of a MsgBacklog that are durable on the joiner.
	MsgBacklogDone struct {
		Copied  []chain.ChunkID
		Removed []chain.ChunkID
	}
)

// Bodies of datagrams.
type (
	// MsgPoll requests an Ack, whose Echo shows that earlier messages are no longer in flight.
	MsgPoll struct{}
	// MsgList requests the sealed chunks after After.
	MsgList struct {
		Req   uint64
		After chain.ChunkID
		Max   int
		// InDiskOrder requests the next page of a pass over the receiver's disk instead. From is the joiner's State.PassedTo.
		// An older release ignores both.
		InDiskOrder bool
		From        uint64
		// Digests requests MsgPage.Digests instead of chunks. An older release ignores it.
		Digests bool
	}
	// MsgPage is the response to MsgList. Pending lists chunks that were being written when the
	// list was read, and Lost those that the sender lacks although they may exist. The page says
	// nothing about them.
	MsgPage struct {
		Req     uint64
		Chunks  []Chunk
		More    bool
		Pending []chain.ChunkID
		Lost    []Header
		// InDiskOrder is set on the page of a pass, which may be empty although more follow. Reached is Listed.Reached.
		InDiskOrder bool
		Reached     uint64
		Digests     *Digests
	}
	// MsgFetch requests a chunk's bytes from From up to Until, or only its description. An Until of 0 means the
	// end. A source may send more.
	MsgFetch struct {
		Req         uint64
		Chunk       chain.ChunkID
		From, Until uint32
		NoBytes     bool
		// Paced is set if the copy takes turns. No client waits for it, so the source may let it wait too.
		Paced bool
	}
	// MsgPiece is the response to MsgFetch, in pieces of at most chain.MaxFrame. If the chunk
	// cannot be read, Kind is RefusedGone or RefusedFailed. Lost is set if the sender has no source for an
	// intact copy either.
	MsgPiece struct {
		Req    uint64
		Info   Chunk
		Offset uint32
		Bytes  []byte
		Kind   chain.RefusalKind
		Lost   bool
	}
)

func (MsgOpen) isBody()        {}
func (MsgFrame) isBody()       {}
func (MsgSeal) isBody()        {}
func (MsgAbort) isBody()       {}
func (MsgSkip) isBody()        {}
func (MsgClone) isBody()       {}
func (MsgRemove) isBody()      {}
func (MsgProbe) isBody()       {}
func (MsgFeed) isBody()        {}
func (MsgBacklog) isBody()     {}
func (MsgOpened) isBody()      {}
func (MsgDone) isBody()        {}
func (MsgFailed) isBody()      {}
func (MsgJoin) isBody()        {}
func (MsgScanned) isBody()     {}
func (MsgBacklogDone) isBody() {}
func (MsgPoll) isBody()        {}
func (MsgList) isBody()        {}
func (MsgPage) isBody()        {}
func (MsgFetch) isBody()       {}
func (MsgPiece) isBody()       {}
