package edge

import (
	"context"
	"time"
)

// Data chains and stores serve frames in order. If hundreds of uploads send at once, seconds of work queue up there, and
// every other upload waits behind it several times. So only a few frames are sent at once, and client networks take turns.

// maxFrameTurn ends the turn of a frame whose chain hangs. Each such frame costs the uploads to other chains one turn of this
// length. A turn on a working hard disk is several times shorter.
const maxFrameTurn = 200 * time.Millisecond

// FrameTurns limits how many uploads send a frame to data chains at once.
type FrameTurns struct{ budget *budget }

// NewFrameTurns returns turns for so many disks. One network can use two for each disk, which keeps them busy.
func NewFrameTurns(disks int) FrameTurns {
	b := newBudget(3*int64(disks), 2*int64(disks))
	b.shortFirst = true // as for hashing
	return FrameTurns{b}
}

// Acquire waits until the request that ctx belongs to has a turn, or is cancelled. It must be called in the handler's
// goroutine. Work that no request has caused does not wait.
func (f FrameTurns) Acquire(ctx context.Context) (release func()) {
	ex, ok := ctx.Value(exchangeKey{}).(*exchange)
	if !ok {
		return func() {}
	}
	end := ex.awaitProcessor(f.budget).release
	timer := time.AfterFunc(maxFrameTurn, end)
	return func() {
		timer.Stop()
		end()
	}
}
