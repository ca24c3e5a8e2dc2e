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
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

const (
	// maxBuffered is how many bytes may wait for the writer.
	maxBuffered = 8 << 20
	// maxWait is how long a write may delay requests. A slow writer slows clients down, so that a flood cannot push other
	// entries out of the log. A writer that hangs must not stop the store.
	maxWait = time.Second
	// hangTime is how long a write may take before it is reported, and how long it may delay a start or a stop.
	hangTime = 5 * time.Second
	// batchTime is how long entries are collected before they are written.
	batchTime = 20 * time.Millisecond
)

var errHangs = fmt.Errorf("a write has not returned for %s", hangTime)

// Log writes entries in the background. If the writer fails or hangs, entries are lost. A line {"time":…,"lost":N} then marks
// the gap. A Log is safe for concurrent use. A nil Log discards entries.
type Log struct {
	w      io.Writer
	logger *slog.Logger
	lost   atomic.Int64
	// forward is optional.
	forward func(*Entry)
	// marked is the part of lost that the log reports. Only the writing goroutine uses it, and isTorn.
	marked int64
	isTorn bool

	mu  sync.Mutex
	buf []byte
	// flushed is closed when the writing goroutine has finished its batch. It is nil if there is no such goroutine.
	flushed chan struct{}
	// began is when that batch began.
	began time.Time
	// writing is the batch that the writer has.
	writing []byte
	// err is the error of the last write, or errHangs.
	err error
}

// NewLog returns a Log that writes to w, and reports its failures to logger.
func NewLog(w io.Writer, logger *slog.Logger) *Log { return &Log{w: w, logger: logger} }

// NewForwardingLog is like NewLog, but the Log also passes each entry to forward, which must neither block nor keep the entry.
// If w is nil, the Log writes nothing.
func NewForwardingLog(w io.Writer, logger *slog.Logger, forward func(*Entry)) *Log {
	return &Log{w: w, logger: logger, forward: forward}
}

// IsForwarding reports whether entries need the field HTTP.
func (l *Log) IsForwarding() bool { return l != nil && l.forward != nil }

// Probe returns an error if an empty write fails or hangs.
func Probe(w io.Writer) error {
	done := make(chan error, 1)
	go func() {
		_, err := w.Write(nil)
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-time.After(hangTime):
		return errHangs
	}
}

// Err returns an error if the last write has failed, or if the current one hangs.
func (l *Log) Err() error {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// Lost returns the number of entries that could not be written.
func (l *Log) Lost() int64 {
	if l == nil {
		return 0
	}
	return l.lost.Load()
}

// Add appends an entry.
func (l *Log) Add(e *Entry) {
	if l.IsForwarding() {
		l.forward(e)
	}
	if l == nil || l.w == nil {
		return
	}
	text, err := EncodeLine(e)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil || !l.awaitRoom() {
		l.lost.Add(1)
		return
	}
	l.buf = append(l.buf, text...)
	if l.flushed == nil {
		l.beginBatch()
	}
}

// EncodeLine returns v as a line of JSON that is safe to show in a terminal.
func EncodeLine(v any) ([]byte, error) {
	var line bytes.Buffer
	enc := json.NewEncoder(&line)
	enc.SetEscapeHTML(false) // it would turn each > or & of a key into six bytes
	err := enc.Encode(v)
	return escapeControls(line.Bytes()), err
}

// escapeControls escapes the control and format characters that JSON permits in strings. In a terminal they could
// move the cursor, or reorder or hide the text around them.
func escapeControls(line []byte) []byte {
	isControl := func(c rune) bool { return c > '~' && unicode.In(c, unicode.Cc, unicode.Cf) }
	if !bytes.ContainsFunc(line, isControl) {
		return line
	}
	var escaped []byte
	for _, c := range string(line) {
		if !isControl(c) {
			escaped = utf8.AppendRune(escaped, c)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, c) {
			escaped = fmt.Appendf(escaped, `\u%04x`, unit)
		}
	}
	return escaped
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
	batch, flushed := l.buf, l.flushed
	l.buf, l.writing = nil, batch
	l.mu.Unlock()

	watchdog := time.AfterFunc(hangTime, func() { l.reportHang(flushed) })
	err := l.write(batch)
	watchdog.Stop()

	l.mu.Lock()
	defer l.mu.Unlock()
	l.setErr(err)
	close(flushed)
	l.flushed, l.writing = nil, nil
	if len(l.buf) > 0 {
		l.beginBatch()
	}
}

// reportHang reports a batch, unless it has just been written.
func (l *Log) reportHang(flushed chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.flushed == flushed {
		l.setErr(errHangs)
	}
}

// setErr logs the first of a series of failures. The caller must hold l.mu.
func (l *Log) setErr(err error) {
	if err != nil && l.err == nil {
		l.logger.Error("cannot write audit log", "err", err)
	}
	l.err = err
}

// write writes a batch, and counts the entries that it could not write.
func (l *Log) write(batch []byte) error {
	n, err := 0, l.markGap()
	if err == nil {
		n, err = l.writeLines(batch)
	}
	l.lost.Add(countLines(batch[n:]))
	return err
}

func countLines(b []byte) int64 { return int64(bytes.Count(b, []byte{'\n'})) }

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

// Close is the last Flush before the process exits. It waits at most hangTime, and counts what is left as lost.
func (l *Log) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, hangTime, errHangs)
	defer cancel()
	err := l.Flush(ctx)
	if err == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	left := countLines(l.writing) + countLines(l.buf)
	l.buf, l.writing = nil, nil
	return fmt.Errorf("audit log: up to %d entries lost since the start: %w", l.lost.Add(left), err)
}
