package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxBuffered is how many bytes may wait for the writer.
	maxBuffered = 8 << 20
	// maxWait is how long a write may delay requests. A slow writer slows clients down, so that a flood cannot push other
	// entries out of the log. A writer that hangs must not stop the store.
	maxWait = time.Second
	// batchTime is how long entries are collected before they are written.
	batchTime = 20 * time.Millisecond
)

// Log writes entries in the background. If the writer fails or hangs, entries are lost. A line {"time":…,"lost":N} then marks
// the gap. A Log is safe for concurrent use. A nil Log discards entries.
type Log struct {
	w      io.Writer
	logger *slog.Logger
	lost   atomic.Int64
	// marked is the part of lost that the log reports. Only the writing goroutine uses it, and the next two fields.
	marked            int64
	isFailing, isTorn bool

	mu  sync.Mutex
	buf []byte
	// flushed is closed when the writing goroutine has finished its batch. It is nil if there is no such goroutine.
	flushed chan struct{}
	// began is when that batch began.
	began time.Time
}

// NewLog returns a Log that writes to w, and reports its failures to logger.
func NewLog(w io.Writer, logger *slog.Logger) *Log { return &Log{w: w, logger: logger} }

// Lost returns the number of entries that could not be written.
func (l *Log) Lost() int64 {
	if l == nil {
		return 0
	}
	return l.lost.Load()
}

// Add appends an entry.
func (l *Log) Add(e *Entry) {
	if l == nil {
		return
	}
	line, err := json.Marshal(e)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil || !l.awaitRoom() {
		l.lost.Add(1)
		return
	}
	if l.buf = append(append(l.buf, line...), '\n'); l.flushed == nil {
		l.beginBatch()
	}
}

// awaitRoom reports whether the buffer has room. The caller must hold l.mu, which awaitRoom releases while it waits.
func (l *Log) awaitRoom() bool {
	for len(l.buf) >= maxBuffered {
		flushed, left := l.flushed, maxWait-time.Since(l.began)
		if left <= 0 {
			return false
		}
		l.mu.Unlock()
		select {
		case <-flushed:
		case <-time.After(left):
		}
		l.mu.Lock()
	}
	return true
}

// beginBatch schedules a write. The caller must hold l.mu.
func (l *Log) beginBatch() {
	l.flushed, l.began = make(chan struct{}), time.Now()
	time.AfterFunc(batchTime, l.writeBatch)
}

func (l *Log) writeBatch() {
	l.mu.Lock()
	batch := l.buf
	l.buf = nil
	l.mu.Unlock()

	err := l.write(batch)
	if err != nil && !l.isFailing {
		l.logger.Error("cannot write audit log; entries are lost", "err", err)
	}
	l.isFailing = err != nil

	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.flushed)
	if l.flushed = nil; len(l.buf) > 0 {
		l.beginBatch()
	}
}

// write writes a batch, and counts the entries that it could not write.
func (l *Log) write(batch []byte) error {
	n, err := 0, l.markGap()
	if err == nil {
		n, err = l.writeLines(batch)
	}
	l.lost.Add(int64(bytes.Count(batch[n:], []byte{'\n'})))
	return err
}

// markGap writes the number of entries that were lost since the last mark, if there are any.
func (l *Log) markGap() error {
	lost := l.lost.Load() - l.marked
	if lost == 0 {
		return nil
	}
	var line []byte
	if l.isTorn {
		line = append(line, '\n')
	}
	if _, err := l.writeLines(fmt.Appendf(line, `{"time":%q,"lost":%d}`+"\n", time.Now().UTC().Format(time.RFC3339Nano), lost)); err != nil {
		return err
	}
	l.marked += lost
	l.logger.Warn("audit log continues after a gap", "lost", lost)
	return nil
}

// writeLines writes b, and notes whether the output now ends within a line.
func (l *Log) writeLines(b []byte) (int, error) {
	n, err := l.w.Write(b)
	if n > 0 {
		l.isTorn = b[n-1] != '\n'
	}
	return n, err
}

// Flush waits until all entries have been passed to the writer.
func (l *Log) Flush(ctx context.Context) error {
	for l != nil {
		l.mu.Lock()
		flushed := l.flushed
		l.mu.Unlock()
		if flushed == nil {
			return nil
		}
		select {
		case <-flushed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
