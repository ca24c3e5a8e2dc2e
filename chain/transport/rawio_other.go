//go:build !linux || race

package transport

import "net"

// withRawIO returns c. The race detector needs ordinary system calls to see that a write precedes its read.
func withRawIO(c net.Conn) net.Conn { return c }
