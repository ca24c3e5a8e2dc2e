package frames

import (
	"slices"
	"sync/atomic"

	"catena/chain"
	"catena/chain/data"
)

// Owned is an event that carries a frame from another process.
type Owned struct {
	data.Event
	Bytes []byte
}

// Recycler tracks the frames that a replica owns. Only the actor's goroutine uses it.
type Recycler struct {
	// Recycle takes ownership of a buffer. Any goroutine may call it.
	Recycle func([]byte)
	// Current is the frame of the Owned event that is being served, or nil.
	Current []byte
	unacked []unackedFrame
}

// unackedFrame is a frame that the link may still use.
type unackedFrame struct {
	chunk   chain.ChunkID
	end     uint32
	release func()
}

// Of returns the bytes of the frame in an envelope, or nil.
func Of(env *chain.Envelope) []byte {
	packet, _ := env.Msg.(data.Packet)
	frame, _ := packet.Body.(data.MsgFrame)
	return frame.Bytes
}

func (f *Recycler) isCurrent(b []byte) bool { return len(f.Current) > 0 && &b[0] == &f.Current[0] }

// NoteSend forgets all frames if an acknowledgement no longer proves that one is unused. A resent frame may still be queued
// then, and a local successor may still be writing it.
func (f *Recycler) NoteSend(frame []byte, isLocal bool) {
	if isLocal || !f.isCurrent(frame) {
		f.Forget()
	}
}

// Forget leaves all frames to the garbage collector.
func (f *Recycler) Forget() { f.Current, f.unacked = nil, nil }

// NoteWrite returns the function to call when the store has written a frame.
func (f *Recycler) NoteWrite(e data.WriteFrame) (release func()) {
	if !f.isCurrent(e.Bytes) {
		return func() {}
	}
	var users atomic.Int32
	users.Store(2)
	buffer := f.Current
	release = func() {
		if users.Add(-1) == 0 {
			f.Recycle(buffer)
		}
	}
	f.unacked = append(f.unacked, unackedFrame{e.Chunk, e.Offset + uint32(len(e.Bytes)), release})
	return release
}

// ReleaseAcked releases the frames that the link no longer uses. acked is data.Replica.Acked.
func (f *Recycler) ReleaseAcked(acked func(chain.ChunkID) (uint32, bool)) {
	f.unacked = slices.DeleteFunc(f.unacked, func(u unackedFrame) bool {
		bytes, isOpen := acked(u.chunk)
		if bytes >= u.end {
			u.release()
		}
		return bytes >= u.end || !isOpen
	})
}
