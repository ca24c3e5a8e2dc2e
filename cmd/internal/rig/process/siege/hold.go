package siege

import (
	"context"
	"fmt"
	"io"
	"net"
	"time"

	"catena/chain/transport/retry"
)

// thousands exceeds the 4,096 descriptors that a siege gives the server by default, and so its limit of connections.
// It is below the default of --max-connections, which applies with more descriptors.
const thousands = 4200

// holders returns attacks that occupy connections with almost no requests.
func holders() []Attack {
	crowd := func(name string, admin bool, misuse func(context.Context, *Target, net.Conn) int) Attack {
		return Attack{Name: name, Connections: thousands, PerSecond: 700, Pause: 10 * time.Second, Admin: admin, misuse: misuse}
	}
	return []Attack{
		crowd("idle-after-get", false, idleAfter("/leaked/large")),
		crowd("idle-admin", true, idleAfter("/healthz")),
		crowd("profile-admin", true, idleAfter("/debug/pprof/heap?seconds=60")),
		crowd("silent", false, silent),
		crowd("slow-head", false, slowHead),
	}
}

// idleAfter sends an anonymous GET, reads the response and keeps the connection open.
func idleAfter(path string) func(context.Context, *Target, net.Conn) int {
	return func(ctx context.Context, t *Target, c net.Conn) int {
		if _, err := fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", path, t.S3); err != nil {
			return 0
		}
		status := readStatus(c)
		silent(ctx, t, c)
		return status
	}
}

// silent sends nothing and waits until the server closes the connection.
func silent(_ context.Context, _ *Target, c net.Conn) int {
	_, _ = io.Copy(io.Discard, c)
	return 0
}

// slowHead sends an endless request head, one byte per second.
func slowHead(ctx context.Context, t *Target, c net.Conn) int {
	return trickle(ctx, c, fmt.Appendf(nil, "GET / HTTP/1.1\r\nHost: %s\r\nX-Padding: ", t.S3), time.Second)
}

// trickle sends a text and then endless letters, one byte per interval.
func trickle(ctx context.Context, c net.Conn, text []byte, interval time.Duration) int {
	for i := 0; ; i++ {
		next := []byte("a")
		if i < len(text) {
			next = text[i : i+1]
		}
		if _, err := c.Write(next); err != nil || !retry.Pause(ctx, interval) {
			return 0
		}
	}
}
