package objectd

import (
	"slices"
	"sync/atomic"

	"catena/chain"
	"catena/chain/data"
)

// A replica owns the frames that it gets from another process, and recycles their buffers. A frame has two users: the store
// until it has written the bytes, and the link until the successor has acknowledged them. The last of the two recycles the buffer.
//
// Only the common path recycles. Otherwise the garbage collector frees the buffer: if the frame arrives early, is resent, goes
// to a replica in this process, or belongs to a chunk that fails.

// ownedFrame is an event that carries a frame from another process.
type ownedFrame struct {
	data.Event
	bytes []byte
}

// frameRecycler tracks the frames that a replica owns. Only the actor's goroutine uses it.
type frameRecycler struct {
	// recycle takes ownership of a buffer. Any goroutine may call it.
	recycle func([]byte)
	// current is the frame of the ownedFrame that is being served, or nil.
	current []byte
	unacked []unackedFrame
}

// unackedFrame is a frame that the link may still use.
type unackedFrame struct {
	chunk   chain.ChunkID
	end     uint32
	release func()
}

// frameOf returns the bytes of the frame in an envelope, or nil.
func frameOf(env *chain.Envelope) []byte {
	packet, _ := env.Msg.(data.Packet)
	frame, _ := packet.Body.(data.MsgFrame)
	return frame.Bytes
}

func (f *frameRecycler) isCurrent(b []byte) bool { return len(f.current) > 0 && &b[0] == &f.current[0] }

// noteSend forgets all frames if an acknowledgement no longer proves that one is unused. A resent frame may still be queued
// then, and a local successor may still be writing it.
func (f *frameRecycler) noteSend(frame []byte, isLocal bool) {
	if isLocal || !f.isCurrent(frame) {
		f.current, f.unacked = nil, nil
	}
}

// noteWrite returns the function to call when the store has written a frame.
func (f *frameRecycler) noteWrite(e data.WriteFrame) (release func()) {
	if !f.isCurrent(e.Bytes) {
		return func() {}
	}
	var users atomic.Int32
	users.Store(2)
	buffer := f.current
	release = func() {
		if users.Add(-1) == 0 {
			f.recycle(buffer)
		}
	}
	f.unacked = append(f.unacked, unackedFrame{e.Chunk, e.Offset + uint32(len(e.Bytes)), release})
	return release
}

// releaseAcked releases the frames that the link no longer uses. acked is data.Replica.Acked.
func (f *frameRecycler) releaseAcked(acked func(chain.ChunkID) (uint32, bool)) {
	f.unacked = slices.DeleteFunc(f.unacked, func(u unackedFrame) bool {
		bytes, isOpen := acked(u.chunk)
		if bytes >= u.end {
			u.release()
		}
		return bytes >= u.end || !isOpen
	})
}
