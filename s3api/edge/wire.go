package edge

import (
	"bytes"
	"errors"
	"io"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"catena/s3api/edge/head"
	"catena/s3api/s3err"
	"catena/s3api/stage"
)

// Limits of the chunked transfer coding.
const (
	maxWireChunkLine = 256     // a size and possibly an extension
	maxWireTrailer   = 4 << 10 // all trailer fields; they are read and ignored
	// Uploads do not take turns to have their framing parsed, so a body must not be mostly framing. net/http has
	// the same limits. Chunks of a single byte are within them.
	freeFraming = 16       // bytes that the framing of a chunk may have in addition to twice its data
	maxExcess   = 16 << 10 // framing beyond that, in all chunks
	// A chunk of less than tinyChunk bytes costs more to parse than its data, and counts as that many surplus bytes. They
	// are charged once per tinyBatch chunks.
	tinyChunk = 256
	tinyBatch = 256
)

// wire reads the body of one request from its connection and removes the transfer coding. It
// returns io.EOF exactly at the end of the body. All other errors are *s3err.Error. The
// connection cannot be reused after one, because the start of the next request is unknown.
type wire struct {
	c        *conn
	chunked  bool
	left     int64 // of the body, or of the current chunk
	inChunk  bool  // the CRLF after the current chunk has not been read yet
	excess   int64 // bytes of framing beyond what the chunks may have
	tiny     int   // number of tiny chunks
	ended    bool
	err      error
	received atomic.Int64 // atomic because makeRoom reads it
	began    time.Time
	deadline time.Time // if zero, each read gets BodyTimeout
}

func newWire(c *conn, h *head.Head) *wire {
	return &wire{c: c, chunked: h.Chunked, left: max(h.ContentLength, 0), ended: !h.HasBody()}
}

// unread returns the number of unread bytes of the body, or -1 if it is unknown.
func (w *wire) unread() int64 {
	switch {
	case w.ended:
		return 0
	case w.chunked:
		return -1
	}
	return w.left
}

// Read reads bytes of the body. It joins small chunks that are in the buffer, because each call costs
// its caller much more than a byte does.
func (w *wire) Read(p []byte) (int, error) {
	n, err := w.readPart(p)
	for err == nil && n < len(p) && w.hasNextChunk() {
		var more int
		more, err = w.readPart(p[n:])
		n += more
	}
	if n > 0 {
		return n, nil // the next call returns the error
	}
	return 0, err
}

// hasNextChunk reports whether the buffer has the size of the next chunk and some of what follows it.
func (w *wire) hasNextChunk() bool {
	return w.inChunk && w.left == 0 && w.c.w-w.c.r > len("\r\n")+maxWireChunkLine
}

// readPart reads bytes of a single chunk, or of a body without chunks.
func (w *wire) readPart(p []byte) (int, error) {
	if w.err != nil {
		return 0, w.err
	}
	if w.left == 0 && w.chunked && !w.ended {
		w.err = w.nextChunk()
		if w.err != nil {
			return 0, w.err
		}
	}
	if w.left == 0 {
		w.ended = true
		return 0, io.EOF
	}
	n, err := w.read(p[:min(int64(len(p)), w.left)])
	w.left -= int64(n)
	w.received.Add(int64(n))
	w.c.pace.transferred(n)
	w.ended = w.left == 0 && !w.chunked
	if n == 0 && err != nil {
		w.err = err
		return 0, err
	}
	return n, nil
}

// read returns buffered bytes if there are any, and otherwise reads directly into p.
func (w *wire) read(p []byte) (int, error) {
	c := w.c
	if c.r < c.w {
		n := copy(p, (*c.buf)[c.r:c.w])
		c.r += n
		return n, nil
	}
	if err := w.startRead(); err != nil {
		return 0, err
	}
	n, err := c.receive(p)
	return n, wireError(err)
}

// startRead asks the client for the body if it waits for that. Until then, a handler can refuse the request
// without a transfer. startRead also sets the deadline for the next read and checks the average rate. It
// returns an error if the request was cancelled. Otherwise the server would go on with what a disconnected
// client has sent.
func (w *wire) startRead() error {
	if ex := w.c.exchange; ex != nil {
		if ex.ctx.Err() != nil {
			return ex.handleCancellation(s3err.New(s3err.IncompleteBody).Closing().WithCause(ex.ctx.Err()))
		}
		if err := ex.sendContinue(); err != nil {
			return err
		}
	}
	now := time.Now()
	if w.began.IsZero() {
		w.began = now
	}
	if rate, d := w.c.srv.cfg.MinBodyRate, now.Sub(w.began); rate > 0 && d > time.Minute &&
		w.received.Load() < rate*int64(d/time.Second) {
		return s3err.New(s3err.RequestTimeout).Closing().WithCause(errors.New("edge: body is sent too slowly"))
	}
	deadline := w.deadline
	if deadline.IsZero() {
		deadline = now.Add(w.c.srv.cfg.BodyTimeout)
	}
	w.c.raw.SetReadDeadline(deadline)
	return nil
}

func wireError(err error) error {
	switch {
	case err == nil:
		return nil
	case os.IsTimeout(err), err == errInterrupted:
		return s3err.New(s3err.RequestTimeout).Closing().WithCause(err)
	}
	return s3err.New(s3err.IncompleteBody).Closing().WithCause(err)
}

func badChunk(why string) error {
	return s3err.New(s3err.IncompleteBody).Closing().WithCause(errors.New("edge: " + why))
}

// nextChunk reads the end of the previous chunk and the size of the next one. After the last
// chunk it also reads the trailer fields and the empty line.
func (w *wire) nextChunk() error {
	if w.inChunk {
		line, err := w.line(2)
		if err != nil || len(line) > 0 {
			return errors.Join(err, badChunk("chunk does not end with CRLF"))
		}
		w.inChunk = false
	}
	line, err := w.line(maxWireChunkLine)
	if err != nil {
		return err
	}
	size, ok := chunkSize(line)
	if !ok {
		return badChunk("malformed chunk size")
	}
	w.excess = max(w.excess+int64(len(line)+len("\r\n\r\n"))-freeFraming-2*size, 0)
	if w.excess > maxExcess {
		return s3err.NewMessage(s3err.InvalidRequest, "The chunk extensions of the body are much longer than its data.").Closing()
	}
	w.left, w.inChunk = size, size > 0
	if size > 0 {
		return w.paceTiny(size)
	}
	return w.skipTrailer()
}

// paceTiny limits the rate of tiny chunks. Its wait counts as one for a slow client.
func (w *wire) paceTiny(size int64) error {
	if size >= tinyChunk {
		return nil
	}
	if w.tiny++; w.tiny%tinyBatch != 0 {
		return nil
	}
	c := w.c
	began := c.srv.clock()
	c.pace.begin(waitRead, began)
	c.readSurplus(tinyBatch * tinyChunk)
	c.endWait(stage.Body, began)
	if c.interruptedIn(waitRead) {
		return wireError(errInterrupted)
	}
	return nil
}

// skipTrailer reads the trailer fields and the empty line.
func (w *wire) skipTrailer() error {
	for total := 0; ; {
		line, err := w.line(maxWireTrailer - total)
		if err != nil {
			return err
		}
		if len(line) == 0 {
			w.ended = true
			return nil
		}
		total += len(line) + 2
	}
}

// chunkSize parses up to 15 hex digits and ignores an extension.
func chunkSize(line []byte) (int64, bool) {
	digits, _, _ := bytes.Cut(line, []byte(";"))
	if len(digits) > 15 {
		return 0, false
	}
	size, err := strconv.ParseUint(string(digits), 16, 63)
	return int64(size), err == nil
}

// line reads a line of at most max bytes and returns it without its CRLF. Other control
// characters are errors. The result is valid until the next read.
func (w *wire) line(max int) ([]byte, error) {
	c := w.c
	for scanned := 0; ; {
		var have []byte
		if c.buf != nil {
			have = (*c.buf)[c.r:c.w]
		}
		if i := bytes.IndexByte(have[scanned:], '\n'); i >= 0 {
			i += scanned
			c.r += i + 1
			if i+1 > max || i == 0 || have[i-1] != '\r' || head.HasControl(have[:i-1]) {
				return nil, badChunk("line is too long or malformed")
			}
			return have[:i-1], nil
		}
		if scanned = len(have); scanned >= max {
			return nil, badChunk("line is too long")
		}
		if err := w.startRead(); err != nil {
			return nil, err
		}
		if err := c.fill(); err != nil {
			return nil, wireError(err)
		}
	}
}

// drain reads the rest of the body, at most limit bytes and for at most LingerTimeout. It reports
// whether it reached the end, so that the connection can be reused.
func (w *wire) drain(limit int64) bool {
	if w.err != nil && w.err != io.EOF {
		return false
	}
	if w.ended {
		return true
	}
	if w.left > limit {
		return false
	}
	w.deadline = time.Now().Add(w.c.srv.cfg.LingerTimeout)
	n, err := io.CopyN(io.Discard, w, limit+1)
	w.c.readSurplus(int(n)) // only now, so that the wait does not count against the deadline
	return err == io.EOF
}
