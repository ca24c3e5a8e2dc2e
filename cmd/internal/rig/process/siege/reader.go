package siege

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// readers returns attacks that make the server read parts of a large object, and keep them in memory.
func readers() []Attack {
	return []Attack{
		{Name: "stuck-reader", Connections: 520, PerSecond: 200, Pause: 5 * time.Second, Holds: true, misuse: stuckReader},
		{Name: "aborted-download", Connections: 400, PerSecond: 300, Fast: true, misuse: abortedDownload},
	}
}

// stuckReader requests a large object but does not read it.
func stuckReader(ctx context.Context, t *Target, c net.Conn) int { return neverRead(ctx, c, t.GetURL) }

// neverRead requests a presigned URL and reads only the status of the response. It gives up after a minute,
// since it does not notice if the server closes the connection.
func neverRead(ctx context.Context, c net.Conn, u *url.URL) int {
	if tcp, ok := c.(*net.TCPConn); ok {
		_ = tcp.SetReadBuffer(4 << 10) // the attack works with a larger one too
	}
	if _, err := c.Write(presigned(http.MethodGet, u, 0)); err != nil {
		return 0
	}
	patience, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	defer context.AfterFunc(patience, func() { c.Close() })()
	status := readStatusCode(c)
	<-patience.Done()
	return status
}

// readStatusCode reads a response up to its status code and returns the code, or 0 if there is none.
func readStatusCode(c net.Conn) int {
	var start [len("HTTP/1.1 200")]byte
	_, _ = io.ReadFull(c, start[:]) // after an error, the code is no number
	status, _ := strconv.Atoi(string(start[len("HTTP/1.1 "):]))
	return status
}

// abortedDownload requests a large object and disconnects after the first bytes.
func abortedDownload(_ context.Context, t *Target, c net.Conn) int {
	if _, err := c.Write(presigned(http.MethodGet, t.GetURL, 0)); err != nil {
		return 0
	}
	resp, err := http.ReadResponse(bufio.NewReaderSize(c, 1<<10), nil)
	if err != nil {
		return 0
	}
	return resp.StatusCode
}
