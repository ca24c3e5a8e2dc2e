package index

import "catena/chain"

// outbox collects the effects of the current step, in order, and numbers the reads that they request.
//
// Invariant: no two reads of a start have the same ID.
type outbox struct {
	chain   chain.ChainID
	self    chain.ReplicaID
	effects []Effect
	reads   uint64
}

// begin starts a step, and reuses the memory of the previous one.
func (b *outbox) begin() {
	clear(b.effects)
	b.effects = b.effects[:0]
}

func (b *outbox) emit(e Effect) { b.effects = append(b.effects, e) }

func (b *outbox) send(to chain.ReplicaID, msg Message) {
	b.emit(Send{Env: chain.Envelope{Chain: b.chain, From: b.self, To: to, Msg: msg}})
}

// newRead returns the ID for a ReadPage or ReadEntries. A link ignores the responses to all but its latest.
func (b *outbox) newRead() uint64 {
	b.reads++
	return b.reads
}
