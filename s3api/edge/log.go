package edge

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"time"

	"catena/s3api/audit"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
)

// log writes a log line for the request. Warnings and errors are limited to one per second for
// each operation and error code. The others are logged at debug level. The line never contains
// headers, queries or bodies, which may contain secrets.
func (ex *exchange) log(ev Event) {
	level, suppressed := levelOf(ev), 0
	if level >= slog.LevelWarn {
		var ok bool
		if ok, suppressed = ex.srv.logLimit.allow(ev.Op.String()+" "+ev.Code+" "+ev.AbortCode, time.Now()); !ok {
			level = slog.LevelDebug
		}
	}
	l := ex.srv.cfg.Logger
	if !l.Enabled(ex.ctx, level) {
		return
	}
	attrs := []slog.Attr{
		slog.String("request_id", ex.id), slog.String("method", ex.h.Method), slog.String("op", ev.Op.String()),
		slog.Int("status", ev.Status), slog.Int64("received", ev.Received), slog.Int64("sent", ev.Sent),
		slog.Duration("total", ev.Total),
	}
	for s, d := range ev.Stages.All() {
		attrs = append(attrs, slog.Duration(s.String(), d))
	}
	if ex.peer.ip.IsValid() { // a pipe has no address
		attrs = append(attrs, slog.String("remote", ex.peer.ip.String()))
	}
	if ex.route != nil {
		attrs = append(attrs, slog.String("bucket", ex.route.Bucket), slog.String("key", ex.route.Key))
	}
	if ex.req != nil {
		attrs = append(attrs, slog.String("access_key", ex.req.Principal.AccessKey))
	}
	if ev.Code != "" {
		attrs = append(attrs, slog.String("code", ev.Code))
	}
	if ex.err != nil {
		attrs = append(attrs, slog.String("err", ex.err.Error()))
	}
	if ev.Abort != "" {
		attrs = append(attrs, slog.String("aborted", string(ev.Abort)), slog.String("write_err", ex.abort.err.Error()))
	}
	if ev.AbortCode != "" {
		attrs = append(attrs, slog.String("abort_code", ev.AbortCode))
	}
	if suppressed > 0 {
		attrs = append(attrs, slog.Int("suppressed", suppressed))
	}
	l.LogAttrs(ex.ctx, level, "request", attrs...)
}

// Tracer receives requests for a live view. Its methods must be safe for concurrent use.
type Tracer interface {
	// IsTracing reports whether Trace should be called.
	IsTracing() bool
	// Trace must not block or change the entry.
	Trace(*audit.Entry, Event)
}

// audit passes the request to the audit log and the tracer.
func (ex *exchange) audit(ev Event) {
	tracer := ex.srv.cfg.Tracer
	isTraced := tracer != nil && tracer.IsTracing()
	if ex.srv.cfg.Audit == nil && !isTraced {
		return
	}
	e := &audit.Entry{
		Time: ex.start.UTC(), RequestID: ex.id, Principal: audit.Unknown, Operation: ev.Op.String(), Verdict: audit.Verdict{Decision: audit.NoDecision},
		Credential: ex.auditCredential(), Status: ev.Status, Error: ev.Code, Received: ev.Received, Sent: ev.Sent,
		Aborted: string(ev.Abort), AbortError: ev.AbortCode, Via: ev.Via,
	}
	if ex.peer.ip.IsValid() {
		e.Remote = ex.peer.ip.String()
	}
	if ex.route != nil && ex.route.Bucket != "" {
		e.Resource = route.ARN(ex.route.Bucket, ex.route.Key)
	}
	if ex.principal != nil && ex.principal.Anonymous {
		e.Principal = audit.Anonymous
	}
	if ex.srv.cfg.Audit.IsForwarding() {
		e.HTTP = ex.auditHTTP(ev)
	}
	if ex.req != nil && ex.req.Permit != nil {
		ex.req.Permit.Describe(e)
	}
	if isTraced {
		tracer.Trace(e, ev)
	}
	ex.srv.cfg.Audit.Add(e)
}

func (ex *exchange) auditHTTP(ev Event) *audit.HTTP {
	h := &audit.HTTP{Host: ex.h.Host, FirstByte: ev.FirstByte, Total: ev.Total}
	if ex.route != nil {
		h.Path, h.Bucket, h.Key = ex.route.Path, ex.route.Bucket, ex.route.Key
		for _, p := range ex.route.Query {
			h.AddParam(p.Name, p.Value)
		}
	}
	for _, f := range ex.h.Fields {
		h.AddRequestHeader(f.Name, f.Value)
	}
	h.AddResponseHeader("x-amz-request-id", ex.id)
	for _, f := range ex.responseHeader {
		h.AddResponseHeader(f.Name, f.Value)
	}
	return h
}

// via returns how the request has arrived. It follows from the connection, so no client can choose it.
func (ex *exchange) via() string {
	if _, isLocal := ex.c.raw.(*localConn); isLocal {
		return audit.ViaConsole
	}
	if ex.isVisit() {
		return audit.ViaWebsite
	}
	return ""
}

// auditCredential describes the request's key for the audit log.
func (ex *exchange) auditCredential() audit.Credential {
	claim, verified := ex.claim, audit.Credential{}
	if p := ex.principal; p != nil {
		claim, verified.AccessKey = sigv4.Claim{AccessKey: p.AccessKey, Token: p.Token}, p.AccessKey
	}
	if ex.srv.cfg.TraceKey == nil {
		return verified
	}
	return cmp.Or(ex.srv.cfg.TraceKey(claim), verified) // the request may have deleted its own key
}

// levelOf returns error for failures of the server, warn for temporary ones, and debug for
// everything that depends on the client. Clients must not be able to fill the log.
func levelOf(ev Event) slog.Level {
	switch {
	case ev.AbortCode == string(s3err.ServiceUnavailable), ev.AbortCode == string(s3err.SlowDown):
		return slog.LevelWarn
	case ev.Abort == AbortServer:
		return slog.LevelError
	case ev.Status < 500, ev.Status == http.StatusNotImplemented, ev.Status == http.StatusHTTPVersionNotSupported:
		return slog.LevelDebug
	case ev.Code == string(s3err.SlowDown): // overloadLog counts these
		return slog.LevelDebug
	case ev.Status == http.StatusServiceUnavailable, ev.Status == http.StatusInsufficientStorage:
		return slog.LevelWarn
	}
	return slog.LevelError
}

// LogHandler returns a handler that adds the request id in the context to each log line. It is
// meant for the loggers of all packages that serve requests.
func LogHandler(h slog.Handler) slog.Handler { return idHandler{h} }

type idHandler struct{ slog.Handler }

// Handle implements slog.Handler.
func (h idHandler) Handle(ctx context.Context, r slog.Record) error {
	if id := RequestID(ctx); id != "" {
		r = r.Clone()
		r.AddAttrs(slog.String("request_id", id))
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h idHandler) WithAttrs(a []slog.Attr) slog.Handler { return idHandler{h.Handler.WithAttrs(a)} }

// WithGroup implements slog.Handler.
func (h idHandler) WithGroup(name string) slog.Handler { return idHandler{h.Handler.WithGroup(name)} }
