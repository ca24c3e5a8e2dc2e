package data

import (
	"maps"

	"catena/chain"
)

// lateAnswers counts the responses that the driver still has to send for chunks that were dropped.
//
// Invariant: no operation or copy starts with such a chunk's id, because it would mistake the response for its own.
type lateAnswers map[chain.ChunkID]lateAnswer

type lateAnswer struct {
	count int
	at    chain.Instant
}

// expect records that one more response will arrive for a dropped chunk.
func (a lateAnswers) expect(id chain.ChunkID, now chain.Instant) {
	a[id] = lateAnswer{count: a[id].count + 1, at: now}
}

func (a lateAnswers) has(id chain.ChunkID) bool { return a[id].count > 0 }

// drop reports whether a response belongs to a dropped chunk, and counts it.
func (a lateAnswers) drop(id chain.ChunkID) bool {
	late, ok := a[id]
	if late.count > 1 {
		late.count--
		a[id] = late
	} else {
		delete(a, id)
	}
	return ok
}

func (a lateAnswers) expire(now chain.Instant, maxAge int64) {
	maps.DeleteFunc(a, func(_ chain.ChunkID, late lateAnswer) bool { return now >= late.at.Add(maxAge) })
}
