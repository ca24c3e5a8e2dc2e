//go:build !linux || race

package rawio

import "net"

// Wrap returns c. The race detector needs ordinary system calls to see that a write precedes its read.
func Wrap(c net.Conn) net.Conn { return c }
