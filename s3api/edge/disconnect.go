package edge

import (
	"errors"
	"sync/atomic"
	"time"

	"catena/s3api/s3err"
)

// disconnectInterval is the time between two checks whether the client of a request is still
// connected. Most requests end before the first check.
const disconnectInterval = time.Second

var errDisconnected = errors.New("client disconnected before the response")

// cancelOnDisconnect cancels the request soon after its client has disconnected, until stop is
// called. A handler that neither reads nor writes would not notice.
//
// As in net/http and nginx, a client that closes only its own side counts as disconnected.
func (ex *exchange) cancelOnDisconnect() (stop func()) {
	var stopped atomic.Bool
	first := time.AfterFunc(disconnectInterval, func() {
		for !stopped.Load() && !ex.cancelIfDisconnected() {
			time.Sleep(disconnectInterval)
		}
	})
	return func() {
		stopped.Store(true)
		first.Stop()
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
