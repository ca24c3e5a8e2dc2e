package edge

import (
	"errors"
	"math"
	"sync/atomic"
	"time"

	"catena/s3api/s3err"
)

// disconnectInterval is the time between two checks whether the client of a request is still
// connected. Most requests end before the first check.
const disconnectInterval = time.Second

var errDisconnected = errors.New("client disconnected before the response")

// disconnectWatch cancels the request of a connection soon after its client has disconnected. A handler that neither
// reads nor writes would not notice. As in net/http and nginx, a client that closes only its own side counts as
// disconnected.
//
// The requests of a connection share one timer, because resetting it for each request is expensive.
type disconnectWatch struct {
	request atomic.Pointer[exchange] // nil between handlers
	armed   atomic.Bool
	timer   *time.Timer // nil before the first request
}

// begin watches ex until end is called.
func (w *disconnectWatch) begin(ex *exchange) {
	if w.timer == nil {
		w.timer = time.AfterFunc(math.MaxInt64, w.check)
	}
	w.request.Store(ex)
	w.arm(disconnectInterval)
}

func (w *disconnectWatch) end() { w.request.Store(nil) }

// close frees the timer, which keeps the connection's memory alive.
func (w *disconnectWatch) close() {
	if w.timer != nil {
		w.timer.Stop()
	}
}

func (w *disconnectWatch) arm(d time.Duration) {
	if !w.armed.Swap(true) {
		w.timer.Reset(d)
	}
}

func (w *disconnectWatch) check() {
	w.armed.Store(false)
	ex := w.request.Load()
	if ex == nil {
		return
	}
	if age := time.Since(ex.start); age < disconnectInterval {
		w.arm(disconnectInterval - age)
	} else if !ex.cancelIfDisconnected() {
		w.arm(disconnectInterval)
	}
}

// cancelIfDisconnected cancels the request if its client has disconnected. It reports whether it did.
func (ex *exchange) cancelIfDisconnected() bool {
	if !peerClosed(ex.c.raw) {
		return false
	}
	ex.cancel(disconnected())
	return true
}

func disconnected() *s3err.Error {
	return s3err.New(s3err.RequestTimeout).Closing().WithCause(errDisconnected)
}
