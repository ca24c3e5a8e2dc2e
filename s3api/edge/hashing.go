package edge

import (
	"math"
	"time"

	"catena/s3api/stage"
)

// Uploads can keep all processors busy with hashing. A short request passes through dozens of
// goroutines, and each of them then waits behind every upload that has received data. So only some
// uploads are hashed at the same time, and client networks take turns. The others wait without being
// runnable. In one network, as behind a proxy, every other turn goes to the shortest body: a PUT of 2 MiB
// takes 8 turns, and would otherwise wait for each of a hundred large uploads every time. The remaining turns go to the
// upload that has waited longest, so that short ones cannot starve long ones.

// newHashBudget returns the budget for uploads that use a processor. A single client can use all
// of them, because its PUT of 16 MiB was a fifth slower with half of them.
func newHashBudget() *budget {
	processors := int64(Processors())
	b := newBudget(processors, processors)
	b.shortFirst = true
	return b
}

// acquireProcessor waits until the body of ex may be hashed. This takes milliseconds, unless hundreds of uploads
// arrive faster than they can be hashed.
func (ex *exchange) acquireProcessor() (release func()) {
	ex.awaitsHashing.Store(true)
	defer ex.awaitsHashing.Store(false)
	return ex.awaitProcessor(ex.srv.hashing).release
}

// awaitProcessor waits for a place in a budget of work that keeps processors busy. No one holds a place while waiting
// for a client, and only FrameTurns while waiting for a disk. Meanwhile another request can preempt ex. The handler then fails at its next use of the
// context. The caller must release the claim.
func (ex *exchange) awaitProcessor(b *budget) *claim {
	c := b.claim(ex, ex.party(), 1)
	if c.isReady() {
		return c
	}
	defer ex.stages.Record(stage.Queue, time.Now())
	ex.BeginWait()
	defer ex.EndWait()
	select {
	case <-c.ready:
	case <-ex.ctx.Done():
	}
	return c
}

// BeginWait implements stage.Waiter. Until EndWait, another request can preempt ex.
func (ex *exchange) BeginWait() { ex.c.pace.wait.Store(int32(waitTurn)) }

// EndWait implements stage.Waiter.
func (ex *exchange) EndWait() { ex.c.pace.wait.Store(int32(waitNone)) }

// bodyLength returns the announced length of the body, or the largest number if the client has announced none.
func (ex *exchange) bodyLength() int64 {
	if n := ex.req.Body.Length(); n >= 0 {
		return n
	}
	if ex.form != nil && !ex.h.Chunked {
		return ex.h.ContentLength
	}
	return math.MaxInt64
}
