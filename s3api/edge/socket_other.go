//go:build !linux

package edge

import "net"

// peerClosed always returns false. The request then ends when its response cannot be written.
func peerClosed(net.Conn) bool { return false }

// peerReset always returns false, too.
func peerReset(net.Conn) bool { return false }

// unreadBytes always returns 0. The request then ends when its response has been written.
func unreadBytes(net.Conn, int) int { return 0 }
