package edge

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime/debug"
	"strings"
	"time"

	"catena/s3api/edge/head"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
	"catena/s3api/stage"

	"github.com/valyala/fasthttp"
)

// errorResponse returns the response for an error. An error that is not an *s3err.Error is a 500.
func (ex *exchange) errorResponse(err error) *Response {
	err = ex.handleCancellation(err)
	e, appendError := s3err.From(err), s3xml.AppendError
	switch {
	case ex.route == nil:
	case ex.route.Op.IsCall():
		e, appendError = queryError(e), s3xml.AppendQueryError
	case ex.route.Op.IsControl():
		appendError = s3xml.AppendControlError
	}
	ex.code, ex.err = string(e.Code), err
	resp := &Response{Status: e.Status, Close: e.Close}
	if !head.HasControl(e.Message) {
		resp.message, resp.place = e.Message, e.Repeat
	}
	switch {
	case ex.isVisit():
		setErrorPage(resp, e, ex.id)
	case ex.isJSONCall():
		setJSONError(resp, e, ex.id)
	case e.Status != http.StatusNotModified && e.Status != http.StatusNoContent:
		resource := ex.h.Target
		if ex.route != nil {
			resource = ex.route.Path
		} else if i := strings.IndexByte(resource, '?'); i >= 0 {
			resource = resource[:i] // the query may contain a signature
		}
		resp.Body = appendError(nil, e, resource, ex.id)
		resp.Set("Content-Type", "application/xml")
	}
	for _, f := range e.Headers {
		resp.Set(f.Name, f.Value)
	}
	if ex.route != nil && ex.route.Bucket != "" && ex.srv.cfg.Region != "" {
		resp.Set("x-amz-bucket-region", ex.srv.cfg.Region)
	}
	return resp
}

// write passes the response to fasthttp, which sends it after serve has returned.
func (ex *exchange) write(ctx *fasthttp.RequestCtx, resp *Response) {
	resp, stream := ex.checkResponse(resp)
	ex.status, ex.responseHeader = cmp.Or(resp.Status, http.StatusOK), resp.Header
	ctx.SetStatusCode(ex.status)
	if resp.place == s3err.InStatusLine {
		ctx.Response.Header.SetStatusMessage([]byte(http.StatusText(ex.status) + ": " + resp.message))
	}
	ex.setHeader(&ctx.Response.Header, resp)
	ex.setBody(&ctx.Response, resp, stream)
	if ex.mustClose(resp) {
		ex.c.closeAfterReply = true
		ctx.SetConnectionClose()
	}
}

// checkResponse returns the response and its open stream, which is nil if it has none. If the
// handler's response cannot be sent, it returns an error response.
func (ex *exchange) checkResponse(resp *Response) (*Response, *frames) {
	if resp == nil {
		resp = ex.errorResponse(errors.New("edge: handler returned neither a response nor an error"))
	}
	var stream *frames
	if resp.Stream != nil {
		var err error
		if stream, err = ex.openStream(resp); err != nil {
			resp, stream = ex.errorResponse(err), nil
		}
	}
	if bad := badHeader(resp); bad != "" {
		if stream != nil {
			stream.release()
		}
		return ex.errorResponse(fmt.Errorf("edge: response header %s has an invalid name or value", bad)), nil
	}
	return resp, stream
}

func (ex *exchange) setHeader(out *fasthttp.ResponseHeader, resp *Response) {
	out.DisableNormalizing()
	out.Set("x-amz-request-id", ex.id)
	out.Set("x-amz-id-2", ex.id)
	out.SetServer(ex.srv.cfg.ServerName)
	if !ex.hidesStages() {
		var timing [256]byte
		out.SetBytesV("Server-Timing", ex.stages.AppendHeader(timing[:0], time.Since(ex.start)))
	}
	if ex.route != nil && ex.route.Op == route.HeadBucket {
		out.Set("x-amz-bucket-region", ex.srv.cfg.Region) // the handler may override it
	}
	for _, h := range resp.Header {
		out.Set(h.Name, h.Value)
	}
	for _, h := range ex.cors {
		out.Set(h.Name, h.Value)
	}
	if vary := ex.vary(); vary != "" {
		out.Set("Vary", vary)
	}
}

// hidesStages reports whether access was refused, or is undecided. The stages would then show whether the bucket or object exists.
func (ex *exchange) hidesStages() bool {
	if ex.isVisit() { // it looks up more than its Permit covers
		return true
	}
	if ex.req == nil || ex.req.Permit == nil { // nothing was looked up
		return false
	}
	deletedNothing := ex.req.Op == route.DeleteObjects && ex.stages[stage.IndexWrite] == 0
	return ex.code == string(s3err.AccessDenied) || deletedNothing || !ex.req.Permit.IsAllowed()
}

func (ex *exchange) setBody(out *fasthttp.Response, resp *Response, stream *frames) {
	switch {
	case ex.h.Method == "HEAD":
		out.SkipBody = true
		if len(resp.Body) == 0 && ex.status != http.StatusNoContent && ex.status != http.StatusNotModified {
			out.Header.SetContentLength(int(resp.Length))
		}
		if stream != nil {
			stream.release()
		}
	case stream != nil:
		out.ImmediateHeaderFlush = resp.Length == Endless
		out.SetBodyStream(stream, int(resp.Length))
	case resp.place == s3err.InBrokenTrailer:
		ex.sent = int64(len(resp.Body))
		out.SetBodyStream(bufio.NewReader(bytes.NewReader(resp.Body)), -1) // only a chunked body has trailers
		_ = out.Header.AddTrailer("Error")                                 // the name is allowed
		out.Header.Set("Error", resp.message+"\x7f")                       // terminals do not show this control character
	default:
		ex.sent = int64(len(resp.Body))
		out.SetBodyRaw(resp.Body)
	}
}

// mustClose reports whether the connection cannot be reused. The rest of a small body is drained
// after the response (conn.next), so that a slow client does not delay its own response. The rest
// of a chunked body has an unknown length, so the connection is closed: the response must already
// announce whether it will be.
func (ex *exchange) mustClose(resp *Response) bool {
	w := ex.c.wire
	return resp.Close || resp.Length == Endless || !ex.h.KeepAlive || ex.c.headErr != nil || ex.srv.stopping.Load() ||
		(w.err != nil && w.err != io.EOF) || // the end of the body is unknown
		(ex.h.Expect100 && !ex.expectSent && w.unread() != 0) || // the client may or may not send the body
		ex.pipelines() && (ex.code != "" || ex.c.pipelined >= maxPipelined) ||
		w.unread() < 0 || w.unread() > ex.srv.cfg.MaxDrain
}

// maxPipelined is how many requests in a row a client may send before the previous response. The goroutine of
// such a connection never waits. So a few hundred of them, with cheap requests, kept the processors from all others.
// For the same reason, a client that pipelines gets at most one error. SDKs do not pipeline.
const maxPipelined = 8

// pipelines reports whether the client has already sent more than this request.
func (ex *exchange) pipelines() bool {
	return ex.c.wire.unread() >= 0 && int64(ex.c.w-ex.c.r) > ex.c.wire.unread()
}

func badHeader(resp *Response) string {
	for _, h := range resp.Header {
		if h.Name == "" || head.HasControl(h.Value) || strings.ContainsFunc(h.Name, func(r rune) bool { return r <= ' ' || r == ':' }) {
			return h.Name
		}
	}
	return ""
}

// openStream reads the first frame. If the object cannot be read, the client gets an error
// response and not a broken one.
func (ex *exchange) openStream(resp *Response) (_ *frames, err error) {
	f := &frames{ex: ex, s: resp.Stream, length: resp.Length}
	if ex.h.Method == "HEAD" || f.length == Endless {
		return f, nil
	}
	f.first, err = f.next()
	if err == io.EOF {
		err = nil
		if f.length != 0 {
			err = fmt.Errorf("edge: stream is empty, want %d bytes", f.length)
		}
	}
	if err != nil {
		f.release()
	}
	return f, err
}

// recoverStream turns a panic of a Stream into an error. fasthttp would report it only at debug level.
func recoverStream(err *error) {
	if v := recover(); v != nil {
		*err = s3err.New(s3err.InternalError).Closing().WithCause(fmt.Errorf("panic in a stream: %v\n%s", v, debug.Stack()))
	}
}

// frames is the body stream that fasthttp sends.
type frames struct {
	ex     *exchange
	s      Stream
	first  []byte
	length int64
	closed bool
	// leftInTurn is the number of bytes until the download needs another turn.
	leftInTurn int
}

// SupportsBodyWriteTo makes fasthttp write whole frames without copying them.
func (f *frames) SupportsBodyWriteTo() bool { return true }

// WriteTo sends the frames. After an error the connection is closed before Content-Length is
// reached, so that a client cannot take an incomplete object for a complete one.
func (f *frames) WriteTo(w io.Writer) (n int64, err error) {
	defer func() {
		f.ex.sent = n
		if err != nil {
			f.ex.streamFailed(err) // conn has already recorded a failed write
		}
	}()
	if f.length == Endless {
		return f.writeEndless(w)
	}
	frame := f.first
	f.first = nil // so that a client that stops reading holds only the current frame
	for {
		if n += int64(len(frame)); n > f.length {
			return n - int64(len(frame)), fmt.Errorf("edge: stream has more than %d bytes", f.length)
		}
		if len(frame) > 0 {
			if _, err = w.Write(frame); err != nil {
				return n, err
			}
		}
		if n == f.length {
			return n, nil
		}
		if frame, err = f.next(); err != nil {
			return n, fmt.Errorf("edge: stream failed after %d of %d bytes: %w", n, f.length, err)
		}
	}
}

// Read implements io.Reader. fasthttp uses WriteTo instead.
func (f *frames) Read(p []byte) (int, error) {
	for len(f.first) == 0 {
		var err error
		if f.first, err = f.next(); err != nil {
			return 0, err
		}
	}
	n := copy(p, f.first)
	f.first = f.first[n:]
	return n, nil
}

// Close is called by fasthttp after the body. After an error, fasthttp discards the bytes that it has buffered.
func (f *frames) Close() error {
	err := f.release()
	if err != nil {
		f.ex.streamFailed(fmt.Errorf("edge: close stream: %w", err))
	}
	return err
}

// release closes the stream once.
func (f *frames) release() (err error) {
	if f.closed {
		return nil
	}
	defer recoverStream(&err)
	f.closed = true
	return f.s.Close()
}
