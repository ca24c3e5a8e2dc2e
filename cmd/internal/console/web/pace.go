package web

import (
	"io"
	"net/http"
	"time"
)

// stallTimeout is how long a browser may neither send nor receive. It replaces the listener's limits for whole requests.
// Setting a deadline fails only on a closed connection, which the next read or write reports.
const stallTimeout = time.Minute

// pacedWriter extends the deadline with each write.
type pacedWriter struct {
	http.ResponseWriter
	hasBegun bool
}

func (w *pacedWriter) extend() {
	w.hasBegun = true
	_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(stallTimeout))
}

func (w *pacedWriter) WriteHeader(status int) {
	w.extend()
	w.ResponseWriter.WriteHeader(status)
}

func (w *pacedWriter) Write(p []byte) (int, error) {
	w.extend()
	return w.ResponseWriter.Write(p)
}

// Unwrap is for http.ResponseController.
func (w *pacedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// pacedBody extends the deadline with each read.
type pacedBody struct {
	io.ReadCloser
	conn *http.ResponseController
}

func (b pacedBody) Read(p []byte) (int, error) {
	_ = b.conn.SetReadDeadline(time.Now().Add(stallTimeout))
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF { // the server now reads to detect a disconnect, and would take a timeout for one
		_ = b.conn.SetReadDeadline(time.Time{})
	}
	return n, err
}
