package body

import "runtime"

const (
	// bytesWithoutTurn is the number of bytes that a body hashes before its first turn. Most small objects are
	// shorter, so they never wait for other bodies.
	bytesWithoutTurn = 32 << 10
	// bytesPerTurn is about what a fast client delivers in one read. If slow clients needed a turn for each of their short
	// reads, a few hundred of them would use up the turns of a busy server.
	bytesPerTurn = 256 << 10
)

// hashing limits how many bodies are hashed at the same time.
type hashing struct {
	// acquire waits until this body may be hashed. release is called soon after.
	acquire func() (release func())
	left    int // bytes until the next turn
}

func noLimit() (release func()) { return func() {} }

// begin is called before n bytes are hashed. The caller calls end once they are, and before it waits
// for anything.
func (h *hashing) begin(n int) (end func()) {
	if h.left -= n; h.left >= 0 {
		return noLimit()
	}
	h.left = max(h.left+bytesPerTurn, 0)
	end = h.acquire()
	// Uploads that wake each other would otherwise run before all other goroutines.
	runtime.Gosched()
	return end
}
