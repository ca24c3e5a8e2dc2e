package harness

import (
	"bytes"
	"cmp"
	"regexp"
	"sync"
)

// electedMessage is logged once for each term in which a master of the process leads.
const electedMessage = "master elected"

// Log is a writer that keeps the end of a server's output. It is safe for concurrent use.
type Log struct {
	// Limit is the number of bytes that it keeps. The default is 32 KiB.
	Limit int

	mu        sync.Mutex
	text      []byte
	elections int
}

// Write implements io.Writer.
func (l *Log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	uncounted := max(len(l.text)-len(electedMessage)+1, 0) // a message may have begun in the previous write
	l.text = append(l.text, p...)
	l.elections += bytes.Count(l.text[uncounted:], []byte(electedMessage))
	l.text = l.text[max(len(l.text)-cmp.Or(l.Limit, 32<<10), 0):]
	return len(p), nil
}

func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return string(l.text)
}

// Matches reports whether the kept text contains a match of a regular expression.
func (l *Log) Matches(pattern string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return regexp.MustCompile(pattern).Match(l.text)
}

// Reset discards the kept text.
func (l *Log) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = nil
}

// Elections returns the number of elections in all output so far. Polling the status would miss a leader
// that steps down and is elected again.
func (l *Log) Elections() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.elections
}
