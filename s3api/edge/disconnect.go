package edge

import (
	"context"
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

// blameDisconnect returns err, unless it is the unknown outcome of a request whose client has disconnected. That is no failure
// of the server. But any other response would deny an effect, so the connection is closed without one.
func (ex *exchange) blameDisconnect(err error) error {
	if s3err.From(err).Code != s3err.InternalError || !errors.Is(context.Cause(ex.ctx), errDisconnected) {
		return err
	}
	ex.c.reset()
	return disconnected()
}
