package siege

import (
	"context"
	"net"
)

// resets returns an attack that resets each connection right after it was accepted.
func resets() []Attack {
	return []Attack{{Name: "reset", Connections: 50, PerSecond: 300, Fast: true, misuse: reset}}
}

// reset closes the connection with a TCP reset.
func reset(_ context.Context, _ *Target, c net.Conn) int {
	if tcp, ok := c.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // if it fails, the connection ends with FIN
	}
	return 0
}
