package data

import "catena/chain"

// outbox collects the effects of the current step, in order. It also has the step's time, and numbers the replica's requests.
//
// Invariant: neither the time nor the numbers go back within a start.
type outbox struct {
	now     chain.Instant
	effects []Effect
	// requests is the number of requests made to neighbours and to the driver in this start.
	requests uint64
}

// begin starts a step. Its time is never 0, which means "never" in other fields.
func (b *outbox) begin(now chain.Instant) { b.now, b.effects = max(b.now, now, 1), nil }

// take ends a step, and returns its effects.
func (b *outbox) take() []Effect {
	effects := b.effects
	b.effects = nil
	return effects
}

func (b *outbox) emit(e Effect) { b.effects = append(b.effects, e) }

// newRequest returns a number that no other request of this start has.
func (b *outbox) newRequest() uint64 {
	b.requests++
	return b.requests
}

func (b *outbox) reply(id uint64, ref *chain.Refusal) {
	if ref == nil {
		b.emit(Reply{ID: id})
		return
	}
	b.emit(Reply{ID: id, Err: ref})
}
