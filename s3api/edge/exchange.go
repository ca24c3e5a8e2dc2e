package edge

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"catena/s3api/body"
	"catena/s3api/bucketsetting"
	"catena/s3api/edge/head"
	"catena/s3api/guess"
	"catena/s3api/quota"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
	"catena/s3api/space"
	"catena/s3api/stage"

	"github.com/valyala/fasthttp"
)

// exchange is a request and its response, from the complete head to the last byte written.
type exchange struct {
	srv   *Server
	c     *conn
	h     *head.Head
	id    string
	start time.Time
	req   *Request    // nil until the request is authenticated
	claim sigv4.Claim // set for a form, and if verification has failed
	keys  guess.Store
	// waitedEarly is set if the request has waited for its body or for keys before it was authenticated.
	waitedEarly bool
	probe       *healthCheck // set if the request asks for health
	call        queryCall
	route       *route.Request
	host        string // the host name that the client signed; set when authenticated
	ctx         context.Context
	cancel      context.CancelCauseFunc // a cause that is an *s3err.Error becomes the response
	peer        peer
	principal   *sigv4.Principal // nil until the request is authenticated
	form        *postedForm      // set for a PostObject once it is authenticated
	// signature is that of a presigned URL. sharesURL is set if another network used the URL first. joinParty sets both.
	signature string
	sharesURL bool

	memory     *claim // for the document in the response, until it has been written
	building   *claim // for the rows of a listing; nil for other requests
	listed     keyRange
	cors       []head.Field // for the response
	expectSent bool
	status     int
	code       string
	err        error // the cause, for logging
	sent       int64
	firstByte  time.Duration
	isEndless  bool          // set once an Endless stream has begun
	idle       time.Duration // the time in Request.Idle
	abort      abort
	stages     stage.Times
	space      space.Usage
	// responseHeader has the headers that the handler has set, for the audit log.
	responseHeader []Header
	// verified is the credential once the signature has been checked. That can be before the request has a slot, and
	// triedEarly is set after such an attempt.
	verified   atomic.Pointer[credential]
	triedEarly bool
	// hadTurn is set once the request has called Semaphore.Turn.
	hadTurn atomic.Bool
	// awaitsHashing is set while the body waits for a turn to be hashed.
	awaitsHashing atomic.Bool
	// clientWait is the total of the finished waits for the client, for other goroutines.
	clientWait atomic.Int64
}

// serve is fasthttp's handler. fasthttp has read only the constant head. The real one is in the
// connection.
func (s *Server) serve(ctx *fasthttp.RequestCtx) {
	c, ok := ctx.Conn().(*conn)
	if !ok {
		panic("edge: connection did not come from our listener")
	}
	ex := &exchange{srv: s, c: c, h: c.head, id: s.ids.next(), start: time.Now()}
	ex.keys.CredentialStore = s.cfg.Credentials
	ex.peer = c.peer() // all that is known if the head was refused
	c.exchange = ex
	c.pace.reset()
	c.wire = newWire(c, c.head)
	if ex.probe = ex.probeOf(); ex.probe == nil {
		s.cfg.Observer.RequestStarted()
	}
	base := stage.WithWaiter(context.WithValue(s.ctx, exchangeKey{}, ex), ex)
	ex.ctx, ex.cancel = context.WithCancelCause(space.With(stage.With(base, &ex.stages), &ex.space))
	c.disconnect.begin(ex)
	defer c.disconnect.end()
	defer func() {
		if v := recover(); v != nil { // from write; run recovers itself
			s.cfg.Logger.Error("panic while writing a response", "request_id", ex.id, "panic", fmt.Sprint(v), "stack", string(debug.Stack()))
			ctx.Response.Reset()
			ex.status, ex.code, ex.sent = 500, string(s3err.InternalError), 0
			ctx.SetStatusCode(ex.status)
			ctx.SetConnectionClose()
			c.closeAfterReply = true
		}
	}()
	resp, err := ex.run()
	if ex.req != nil && ex.req.Body != nil {
		ex.req.Body.Close()
	}
	if err != nil {
		resp = ex.errorResponse(err)
	}
	if ex.lacksSpace() && s.slots.makeRoom(ex) {
		resp = ex.errorResponse(slowDown().WithCause(err)) // SDKs retry this, but not InsufficientStorage
	}
	if err != nil {
		s.slots.noteFailed(ex)
	}
	ex.cors = ex.corsHeaders()
	ex.write(ctx, resp)
}

// run checks the request and calls the handler.
func (ex *exchange) run() (resp *Response, err error) {
	defer func() {
		if v := recover(); v != nil {
			ex.srv.cfg.Logger.ErrorContext(ex.ctx, "panic while serving a request", "request_id", ex.id,
				"panic", fmt.Sprint(v), "stack", string(debug.Stack()))
			resp, err = nil, s3err.New(s3err.InternalError).Closing().WithCause(fmt.Errorf("panic: %v", v))
		}
	}()
	if ex.c.headErr != nil {
		return nil, ex.c.headErr
	}
	if ex.peer, err = ex.srv.peerOf(ex.c.peer(), ex.h); err != nil {
		return nil, err
	}
	if ex.c.requests == 1 && peerReset(ex.c.raw) { // as in a flood of new connections
		return nil, disconnected()
	}
	if ex.probe != nil {
		return ex.answerProbe()
	}
	if ex.isVisit() {
		return ex.visit()
	}
	if err := ex.arrive(); err != nil {
		return nil, err
	}
	res, err := ex.authenticate()
	if err != nil {
		return nil, err
	}
	if ex.route.Op == route.OptionsPreflight {
		return ex.preflight()
	}
	return ex.execute(res)
}

// execute authorizes an authenticated request, and calls the handler.
func (ex *exchange) execute(res *sigv4.Result) (*Response, error) {
	if !res.Principal.Anonymous {
		ex.c.authenticated = true
	}
	ex.principal = &res.Principal
	ex.noteVerified(res)
	ex.joinParty(res.URLSignature)
	if err := ex.createRequest(res); err != nil {
		return nil, err
	}
	if !ex.h.HasBody() { // nothing will be read, but the client waits
		if err := ex.sendContinue(); err != nil {
			return nil, err
		}
	}
	if !takesBody(ex.route.Op) {
		if _, err := ex.req.Body.Finish(); err != nil {
			return nil, err
		}
	}
	if err := ex.checkBacklog(); err != nil {
		return nil, err
	}
	return ex.handle()
}

// handleCancellation returns the reason for which the server cancelled the request, or err if it did not.
//
// Some errors mean that a write may have had an effect. After a cancellation that is no failure of the server. But any
// other response would deny the effect, so the connection of a write is closed without one.
func (ex *exchange) handleCancellation(err error) error {
	cause, _ := context.Cause(ex.ctx).(*s3err.Error)
	if cause == nil {
		return err
	}
	if !s3err.MayHaveEffect(err) {
		return cause
	}
	if ex.h.Method != "GET" && ex.h.Method != "HEAD" {
		ex.c.reset()
	}
	return fmt.Errorf("%w: %v", cause, err)
}

// arrive takes the first slot of the request. While slots are scarce, it first waits for the start of the body.
func (ex *exchange) arrive() error {
	if !ex.c.wire.ended && ex.srv.slots.areScarce(ex.client()) {
		if err := ex.awaitBody(); err != nil {
			return err
		}
	}
	return ex.takeSlot()
}

// takeSlot waits up to QueueWait for a slot. The connection cannot be evicted while the request
// has one. The request may hold memory, so takeSlot must not wait for its client.
func (ex *exchange) takeSlot() error {
	s := ex.srv
	if !s.slots.take(ex, s.cfg.QueueWait) {
		return slowDown()
	}
	if !s.conns.protect(ex.c) {
		return s3err.New(s3err.SlowDown).Closing().WithCause(errors.New("edge: connection was evicted before its request started"))
	}
	return nil
}

// releaseSlot releases the request's slot, if it has one. If the connection is evicted after that,
// cancelWait is called unless it is nil.
func (ex *exchange) releaseSlot(cancelWait func()) {
	ex.srv.slots.release(ex)
	ex.srv.conns.allowEviction(ex.c, cancelWait)
}

// slowDown returns the response to a request for which there is no room.
func slowDown() *s3err.Error { return s3err.New(s3err.SlowDown).WithHeader("Retry-After", "1") }

// client returns the network of the client, as reported by a trusted proxy if there is one.
func (ex *exchange) client() netip.Prefix { return clientNetwork(ex.peer.ip) }

// keyOrigin returns the origin of the request's key, or "" if it is not known yet. Other goroutines
// may call it under the lock of slots while pace shows that the request is waiting (see publish).
func (ex *exchange) keyOrigin() string {
	if ex.req == nil {
		return ""
	}
	return ex.req.Principal.Origin
}

// publish changes req, route or h. Other goroutines read them under the lock of slots once they have seen the request wait.
// Most requests do not wait before these fields are final, and need no lock.
func (ex *exchange) publish(change func()) {
	if ex.waitedEarly {
		ex.srv.slots.mu.Lock()
		defer ex.srv.slots.mu.Unlock()
	}
	change()
}

// addQueryHeaders adds the headers in a presigned query to the request's headers.
func (ex *exchange) addQueryHeaders(fields head.Fields) {
	if len(fields) == 0 {
		return
	}
	h := *ex.h
	h.Fields = append(slices.Clone(h.Fields), fields...)
	ex.publish(func() { ex.h = &h })
}

// createRequest makes the checks that need no handler, and creates the Request.
func (ex *exchange) createRequest(res *sigv4.Result) (err error) {
	ex.addQueryHeaders(res.FromQuery)
	if err := ex.refuseRepeated(); err != nil {
		return err
	}
	if err := ex.checkPayloadKind(res); err != nil {
		return err
	}
	if ex.route.Op.Support() == route.Unimplemented {
		return s3err.NewMessage(s3err.NotImplemented, "The operation "+ex.route.Op.String()+" is not implemented.")
	}
	if err := checkOverrides(ex.route); err != nil {
		return err
	}
	req := &Request{
		Request: ex.route, RequestID: ex.id, Start: ex.start, Header: ex.h.Fields,
		Principal: res.Principal, Auth: res.Kind, RemoteIP: ex.peer.ip, TLS: ex.peer.tls, Host: ex.host, ex: ex,
		Service: res.Service, SignedAt: res.SignedAt, Params: ex.call.params, JSONAction: ex.call.jsonAction, JSON: ex.call.json,
	}
	ex.publish(func() { ex.req = req })
	if ex.req.Permit, err = ex.srv.cfg.Authorize(ex.ctx, ex.req); err != nil {
		return err
	}
	return ex.openBody(res)
}

func (ex *exchange) openBody(res *sigv4.Result) error {
	lim := body.Limits{MaxLength: ex.srv.cfg.MaxXMLBody, TooLarge: s3err.MaxMessageLengthExceeded}
	switch op := ex.route.Op; {
	case op == route.PostObject:
		return ex.openFile(res)
	case op == route.PutObject || op == route.UploadPart:
		if !ex.h.Chunked && ex.h.ContentLength < 0 && !res.SignsLength {
			return s3err.New(s3err.MissingContentLength)
		}
		lim = body.Limits{MaxLength: ex.srv.cfg.MaxObjectSize}
	case op.IsCall(): // its body has been read
		ex.req.Body = body.New(ex.c.wire, body.Spec{})
		return nil
	case !takesBody(op):
		if ex.h.ContentLength > 0 {
			return s3err.New(s3err.UnexpectedContent)
		}
		// A chunked body may turn out to be empty. Proxies that translate HTTP/2 send such bodies.
		lim = body.Limits{TooLarge: s3err.UnexpectedContent, ObjectChecksum: true}
	case op == route.CompleteMultipartUpload:
		lim.ObjectChecksum = true
	}
	spec, err := body.SpecOf(ex.h, res, lim)
	if err != nil {
		return err
	}
	var wire io.Reader = ex.c.wire
	if ex.route.Op == route.DeleteObjects {
		wire = deleteBody{ex}
	}
	ex.req.Body = body.New(wire, spec)
	if takesBody(ex.route.Op) {
		ex.req.Body.LimitHashing(ex.acquireProcessor)
		ex.req.Body.HashWith(&ex.srv.md5)
	} else {
		ex.req.Body.WithoutMD5()
	}
	return nil
}

// takesBody reports whether an implemented operation has a body.
func takesBody(op route.Operation) bool {
	switch op {
	case route.PutObject, route.UploadPart, route.CompleteMultipartUpload, route.DeleteObjects, route.CreateBucket,
		route.PostObject, route.Extension, route.TagResource,
		route.PutObjectAcl, route.PutObjectTagging, route.PutObjectRetention, route.PutObjectLegalHold:
		return true
	}
	_, method := bucketsetting.Of(op)
	return method == "PUT"
}

// checkPayloadKind refuses streaming bodies that are not objects, and unsigned bodies if they are
// not allowed.
func (ex *exchange) checkPayloadKind(res *sigv4.Result) error {
	op := ex.route.Op
	if res.Payload.Kind.Streaming() && op != route.PutObject && op != route.UploadPart {
		return s3err.NewMessage(s3err.InvalidRequest, "A streaming payload is not allowed for this operation.")
	}
	unsigned := res.Payload.Kind == sigv4.PayloadUnsigned || res.Payload.Kind == sigv4.PayloadUnsignedTrailer
	if ex.srv.cfg.RequireSignedPayload && unsigned && ex.h.HasBody() && !ex.peer.tls && res.Kind != sigv4.AuthAnonymous {
		return s3err.NewMessage(s3err.InvalidRequest, "An unsigned payload is only accepted over TLS.")
	}
	return nil
}

// refuseRepeated refuses a repeated header of which only one value is used. Two readers could use
// different ones.
func (ex *exchange) refuseRepeated() error {
	seen := make(map[string]bool, 8) // allocates nothing for up to eight names
	for i := range ex.h.Fields {
		name := ex.h.Fields[i].Name
		if !singleton(name) {
			continue
		}
		if seen[name] {
			return s3err.NewMessage(s3err.InvalidArgument, "The header "+name+" was given more than once.").With("ArgumentName", name)
		}
		seen[name] = true
	}
	return nil
}

func singleton(name string) bool {
	switch name {
	case "content-type", "content-disposition", "range", "if-match", "if-none-match", "if-modified-since",
		"if-unmodified-since", "expires":
		return true
	case "x-amz-object-attributes", "x-amz-optional-object-attributes":
		return false // the two lists of the S3 API: SDKs send a line for each element
	}
	return strings.HasPrefix(name, "x-amz-") && !strings.HasPrefix(name, "x-amz-meta-") &&
		!strings.HasPrefix(name, "x-amz-checksum-")
}

// checkOverrides refuses response-* parameters that could split a header.
func checkOverrides(r *route.Request) error {
	for _, p := range r.Query {
		if strings.HasPrefix(p.Name, "response-") && head.HasControl(p.Value) {
			return s3err.NewMessage(s3err.InvalidArgument, "A response header must not contain control characters.").With("ArgumentName", p.Name)
		}
	}
	return nil
}

// firstWrite is called before each write of the response.
func (ex *exchange) firstWrite() {
	if ex.firstByte == 0 && ex.status != 0 {
		ex.firstByte = time.Since(ex.start) - ex.idle
	}
}

// end is called after the response was written, or writing it failed.
func (ex *exchange) end() {
	ex.cancel(nil)
	if ex.memory != nil {
		ex.memory.release()
	}
	ex.releaseSlot(nil)
	ex.leaveParty()
	if ex.probe != nil { // no S3 request; it would distort the error rate and fill the audit log
		return
	}
	ev := Event{
		RequestID: ex.id, Status: ex.status, Code: ex.code, Sent: ex.sent, Abort: ex.abort.reason, AbortCode: string(ex.abort.code),
		FirstByte: ex.firstByte, Total: time.Since(ex.start) - ex.idle, Stages: ex.stages, Via: ex.via(),
	}
	if ex.isEndless {
		ev.Total = ev.FirstByte
	}
	if ex.route != nil {
		ev.Op = ex.route.Op
	}
	if ex.c.wire != nil {
		ev.Received = ex.c.wire.received.Load()
	}
	ex.srv.cfg.Observer.RequestDone(ev)
	if ev.Code == string(s3err.SlowDown) {
		ex.srv.overload.note(ex.refusal(), nil)
	}
	ex.log(ev)
	ex.audit(ev)
}

// refusal returns the reason for a SlowDown.
func (ex *exchange) refusal() Overload {
	switch {
	case errors.Is(ex.err, errBacklog):
		return UploadRefused
	case errors.Is(ex.err, quota.ErrBusy):
		return QuotaBusy
	case ex.lacksSpace():
		return SpaceAwaited
	}
	return RequestRefused
}
