package harness

import (
	"bytes"
	"sync/atomic"
)

// electedMessage is logged once for each term in which a master of the process leads.
const electedMessage = "master elected"

// Elections is a writer that counts the elections in a server's log. Polling the status would miss a leader
// that steps down and is elected again. Write must not be called concurrently.
type Elections struct {
	count atomic.Int64
	rest  []byte // the end of the log, which may be the beginning of a message
}

// Write implements io.Writer.
func (e *Elections) Write(p []byte) (int, error) {
	e.rest = append(e.rest, p...)
	e.count.Add(int64(bytes.Count(e.rest, []byte(electedMessage))))
	e.rest = e.rest[max(len(e.rest)-len(electedMessage)+1, 0):]
	return len(p), nil
}

// Count returns the number of elections so far.
func (e *Elections) Count() int { return int(e.count.Load()) }
