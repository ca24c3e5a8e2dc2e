package edge

import (
	"context"
	"errors"
	"net"

	"catena/s3api/s3err"
)

// Abort is the reason why a client did not get the whole response. The status cannot show that, because it is sent first.
type Abort string

// The reasons for an abort. They appear in metrics and in the audit log.
const (
	AbortServer   Abort = "server"   // the server could not produce the rest of the body
	AbortClient   Abort = "client"   // the client disconnected or stopped reading
	AbortOverload Abort = "overload" // other clients needed the slot or the connection
	AbortShutdown Abort = "shutdown" // Shutdown did not wait any longer
)

// abort describes the first failure of a response. The zero value means that there was none.
type abort struct {
	reason Abort
	code   s3err.Code // only for AbortServer: the error that the client would have got before the status
	err    error
}

// streamFailed records that the rest of the body cannot be produced. A cancelled request is no failure of the server.
func (ex *exchange) streamFailed(err error) {
	if ex.ctx.Err() != nil {
		ex.noteAbort(abort{reason: ex.whyEnded(), err: err})
		return
	}
	ex.noteAbort(abort{AbortServer, s3err.From(err).Code, err})
}

// writeFailed records that the connection has failed.
func (ex *exchange) writeFailed(err error) {
	reason := AbortClient
	if errors.Is(err, errInterrupted) || errors.Is(err, net.ErrClosed) || ex.srv.ctx.Err() != nil {
		reason = ex.whyEnded()
	}
	ex.noteAbort(abort{reason: reason, err: err})
}

// whyEnded returns the reason for which the server has cancelled the request, or closed its connection.
func (ex *exchange) whyEnded() Abort {
	switch {
	case errors.Is(context.Cause(ex.ctx), errDisconnected):
		return AbortClient
	case ex.srv.ctx.Err() != nil:
		return AbortShutdown
	}
	return AbortOverload
}

// noteAbort keeps the first failure. Later ones are its consequences.
func (ex *exchange) noteAbort(a abort) {
	if ex.abort.reason == "" {
		ex.abort = a
	}
}
