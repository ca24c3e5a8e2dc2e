// Package frames recycles the buffers of frames.
//
// A replica owns the frames that it gets from another process, and recycles their buffers. A frame has two users: the store
// until it has written the bytes, and the link until the successor has acknowledged them. The last of the two recycles the buffer.
//
// Only the common path recycles. Otherwise the garbage collector frees the buffer: if the frame arrives early, is resent, goes
// to a replica in this process, or belongs to a chunk that fails.
package frames
