package listener

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"catena/cmd/internal/manage/adminapi"
)

// Handler serves one operation. Bind creates it.
type Handler struct {
	*adminapi.Route
	serve func(ctx context.Context, body []byte) (any, error)
}

// Bind returns a handler that decodes and validates a request, and passes it to handle.
//
// handle may be called from any goroutine. It returns an *adminapi.Refusal, adminapi.ErrUnavailable, adminapi.ErrRemoved, or an unexpected error.
// It may wait for a disk that hangs after ctx has ended. CallOf(ctx) describes the request.
func Bind[In, Out any](op adminapi.Operation[In, Out], handle func(ctx context.Context, in In) (Out, error)) Handler {
	return Handler{Route: op.Route, serve: func(ctx context.Context, body []byte) (any, error) {
		var in In
		if err := decode(op.Route, body, &in); err != nil {
			return nil, err
		}
		if err := validate(&in); err != nil {
			return nil, err
		}
		return handle(ctx, in)
	}}
}

// decode decodes the body of an operation, if it needs or has one.
func decode(r *adminapi.Route, body []byte, in any) error {
	switch {
	case len(body) == 0 && (!r.HasBody() || r.IsBodyOptional):
		return nil
	case !r.HasBody():
		return fail(http.StatusBadRequest, "bad_request", "%s accepts no body", r.Path)
	}
	return decodeStrict(body, in)
}

// decodeStrict decodes a body that must be a single JSON object without unknown fields.
func decodeStrict(body []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return fail(http.StatusBadRequest, "bad_request", "invalid JSON body: %s",
			strings.TrimPrefix(err.Error(), "json: "))
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return fail(http.StatusBadRequest, "bad_request", "the body has data after the JSON object")
	}
	return nil
}

// validate calls the method Validate of a request, if it has one. Any error but a refusal makes it a bad request.
func validate(in any) error {
	v, ok := in.(interface{ Validate() error })
	if !ok {
		return nil
	}
	err := v.Validate()
	if _, isRefusal := errors.AsType[*adminapi.Refusal](err); err == nil || isRefusal {
		return err
	}
	return fail(http.StatusBadRequest, "bad_request", "%v", err)
}

// Call describes the request that a handler serves.
type Call struct {
	adminapi.Caller
	Log *slog.Logger
	// Time is when the request arrived.
	Time time.Time
}

// callKey is the context key of the Call.
type callKey struct{}

// CallOf returns the Call in the context of a handler.
func CallOf(ctx context.Context) Call {
	c, _ := ctx.Value(callKey{}).(Call)
	return c
}

// Info logs what the caller has done, with its access key.
func (c Call) Info(msg string, args ...any) {
	c.Log.Info(msg, append(args, "access_key", c.AccessKey)...)
}

// Warn is like Info, for a change that affects the safety of data or secrets.
func (c Call) Warn(msg string, args ...any) {
	c.Log.Warn(msg, append(args, "access_key", c.AccessKey)...)
}
