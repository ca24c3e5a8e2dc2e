package objectd

import (
	"slices"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/internal/flow"
	"catena/objectd/internal/frames"
)

// Frames wait at the head while a link of their chain is slow. A caller sends one frame of a chunk at a time, which keeps their
// order and bounds their memory.

// newFrameGate returns the gate of a head. Its wait is well below the timeout of a call, and it opens only when
// operations begin to fail by the default of data.Config.FinishWithin.
func newFrameGate() flow.Gate[any] {
	return flow.Gate[any]{Least: chain.MaxFrame, MaxWait: 5 * time.Second, HangsAfter: 10 * time.Second}
}

// needsLinks reports whether a caller's event is a frame that will travel to another node.
func (r *dataReplica) needsLinks(event data.Event) bool {
	switch event.(type) {
	case data.Frame, frames.Owned:
		return slices.ContainsFunc(r.config().Serving, func(m chain.ReplicaID) bool { return !r.node.IsLocal(m.Store) })
	}
	return false
}

// admitFrames passes the machine the frames for which there is room.
func (r *dataReplica) admitFrames() {
	for now := r.elapsed(); !r.ended.Load(); {
		r.gate.SetInFlight(now, r.core.Outstanding())
		frame, ok := r.gate.Pop(now)
		if !ok {
			return
		}
		r.dispatch(frame)
	}
}

func (r *dataReplica) elapsed() time.Duration { return time.Duration(r.node.cfg.Clock.Now().Mono) }
