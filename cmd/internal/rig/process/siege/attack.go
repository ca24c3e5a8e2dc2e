package siege

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"catena/chain/transport/retry"
)

// Attack is a set of connections that all misuse the server in the same way.
type Attack struct {
	Name string
	// Connections is the maximum number of concurrent connections.
	Connections int
	// PerSecond is the maximum number of new connections per second.
	PerSecond int
	// Pause is the time before a closed connection is replaced.
	Pause time.Duration
	// Fast attacks continuously cause work on both sides. Others only hold connections.
	Fast bool
	// Holds marks attacks whose requests the server must accept, so that they occupy it.
	Holds bool
	// Admin aims at the admin listener instead of the S3 listener.
	Admin bool
	// misuse uses a connection until it ends. The end of ctx closes it. misuse returns the status
	// of the response, or 0 if there was none.
	misuse func(ctx context.Context, t *Target, c net.Conn) int
}

// All returns all attacks.
func All() []Attack {
	return slices.Concat(holders(), uploads(), readers(), listings(), documents(), refusals(), resets())
}

// Find returns the attack with the given name.
func Find(name string) (Attack, error) {
	var names []string
	for _, a := range All() {
		if a.Name == name {
			return a, nil
		}
		names = append(names, a.Name)
	}
	return Attack{}, fmt.Errorf("siege: no attack %q; there are: %s", name, strings.Join(names, ", "))
}

// Report has the figures of an attack.
type Report struct {
	// Tried is the number of attempts to connect. Opened and Failed are their results, without
	// attempts that were interrupted by the end of the attack.
	Tried, Opened, Failed int
	// Answers has the number of responses by status.
	Answers map[int]int
	// Processor is the processor time that the attackers used, if they ran in their own process.
	Processor time.Duration
}

// CheckTested returns an error if the attack has not tested the server. Either it had no time to try all its
// connections, or the server refused requests as invalid that the attack should hold.
func (a Attack) CheckTested(r Report) error {
	if r.Tried < a.Connections {
		return fmt.Errorf("%s was too short: tried %d of %d connections", a.Name, r.Tried, a.Connections)
	}
	for status, n := range r.Answers {
		if a.Holds && status/100 == 4 && status != http.StatusRequestTimeout {
			return fmt.Errorf("%s should hold requests, but %d were refused with %d", a.Name, n, status)
		}
	}
	return nil
}

// String describes the report on one line.
func (r Report) String() string {
	out := fmt.Sprintf("%d connections", r.Opened)
	if r.Failed > 0 {
		out += fmt.Sprintf(", %d not accepted", r.Failed)
	}
	for _, status := range slices.Sorted(maps.Keys(r.Answers)) {
		out += fmt.Sprintf(", %d answered %d", r.Answers[status], status)
	}
	return out
}

// Run attacks until the context ends. It returns when every connection is closed.
func (a Attack) Run(until context.Context, t Target) Report {
	// ctx has no deadline: a dial can time out before ctx.Err reports that, and would
	// then count as failed.
	ctx, cancel := context.WithCancel(context.WithoutCancel(until))
	defer cancel()
	defer context.AfterFunc(until, cancel)()
	next, tried := time.Now(), 0
	places := make(chan struct{}, a.Connections)
	report := Report{Answers: map[int]int{}}
	var mu sync.Mutex
	var crowd sync.WaitGroup
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
			continue
		case places <- struct{}{}:
		}
		// On a busy machine, catch up with at most a tenth of a second.
		next = next.Add(time.Second / time.Duration(a.PerSecond))
		if earliest := time.Now().Add(-time.Second / 10); next.Before(earliest) {
			next = earliest
		}
		if !retry.Pause(ctx, time.Until(next)) {
			continue
		}
		tried++
		crowd.Go(func() {
			status, err := a.connect(ctx, &t)
			if err == nil || ctx.Err() == nil { // the end of the attack is no refusal
				mu.Lock()
				report.count(status, err)
				mu.Unlock()
			}
			retry.Pause(ctx, a.Pause)
			<-places
		})
	}
	crowd.Wait()
	report.Tried = tried
	return report
}

func (r *Report) count(status int, err error) {
	switch {
	case err != nil:
		r.Failed++
	case status != 0:
		r.Answers[status]++
		fallthrough
	default:
		r.Opened++
	}
}

// connect opens a connection and misuses it. It fails if the connection cannot be opened.
func (a Attack) connect(ctx context.Context, t *Target) (status int, err error) {
	addr := t.S3
	if a.Admin {
		addr = t.Admin
	}
	c, err := t.Dial(ctx, addr)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	return a.misuse(ctx, t, c), nil
}

// send writes a complete request and returns the status of the response. It reads concurrently,
// because the server may refuse the request before it has read all of it.
func send(c net.Conn, request ...[]byte) int {
	written := make(chan struct{})
	go func() {
		defer close(written)
		buffers := net.Buffers(request)
		_, _ = buffers.WriteTo(c)
	}()
	status := readStatus(c)
	_ = c.SetWriteDeadline(time.Now().Add(time.Second))
	<-written
	return status
}

// readStatus reads a response with its body and returns the status, or 0 if there is none. S3 sends
// RequestTimeout with status 400. readStatus returns 408 for it, to tell it from the refusal of an invalid request.
func readStatus(c net.Conn) int {
	resp, err := http.ReadResponse(bufio.NewReaderSize(c, 1<<10), nil)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	start, _ := io.ReadAll(io.LimitReader(resp.Body, 256)) // the status counts even if the body is incomplete
	_, _ = io.Copy(io.Discard, resp.Body)
	if bytes.Contains(start, []byte("<Code>RequestTimeout</Code>")) {
		return http.StatusRequestTimeout
	}
	return resp.StatusCode
}
