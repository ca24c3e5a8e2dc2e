package edge

import (
	"context"
	"errors"
	"io"
	"time"
)

// Endless is the Response.Length of a Stream that produces frames as things happen. The headers are sent before the first frame,
// and each frame at once.
//
// The request has no slot meanwhile, so its connection can be evicted. The handler's context ends when that happens, when the client
// disconnects, and when Shutdown begins. Next must then return. The metrics count the request's time up to its headers.
const Endless = -1

// ErrSlowReader is the error of an Endless stream whose client has fallen too far behind. It counts as an AbortClient.
var ErrSlowReader = errors.New("the client reads too slowly")

// endlessGrace is how long a client has to read the end of an Endless stream during Shutdown.
const endlessGrace = time.Second

// writeEndless sends the frames until the stream ends.
func (f *frames) writeEndless(w io.Writer) (n int64, err error) {
	ex := f.ex
	ex.isEndless = true
	cancel := func() { ex.cancel(nil) }
	stop := context.AfterFunc(ex.srv.draining, func() {
		cancel()
		time.AfterFunc(endlessGrace, ex.c.reset) // no other request follows on this connection
	})
	defer stop()
	ex.c.disconnect.begin(ex)
	defer ex.c.disconnect.end()
	for {
		ex.releaseSlot(cancel) // it also marks the connection as recently used
		frame, err := f.next()
		if err == io.EOF {
			return n, nil
		}
		if errors.Is(err, ErrSlowReader) {
			ex.noteAbort(abort{reason: AbortClient, err: err})
		}
		if err != nil {
			return n, err
		}
		if _, err := w.Write(frame); err != nil {
			return n, err
		}
		n += int64(len(frame))
	}
}
