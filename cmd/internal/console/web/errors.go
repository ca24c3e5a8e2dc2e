package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"unicode"
	"unicode/utf8"

	"github.com/minio/minio-go/v7"

	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/s3err"
)

// problem is an error as the user sees it.
type problem struct {
	Status  int    `json:"-"`
	Code    string `json:"code,omitempty"`
	Message string `json:"message"`
}

func (p *problem) Error() string { return p.Message }

// Errorf returns an error with an HTTP status. Its text is a sentence for the user.
func Errorf(status int, format string, args ...any) error {
	return &problem{Status: status, Message: fmt.Sprintf(format, args...)}
}

// problemOf takes an unknown error for bad input, because the packages behind the commands report that with plain errors.
func problemOf(err error) problem {
	if err == nil {
		return problem{Status: http.StatusOK}
	}
	p := problem{Status: http.StatusBadRequest, Message: err.Error()}
	if e, ok := errors.AsType[*problem](err); ok {
		p.Status, p.Code = e.Status, e.Code
	} else if e, ok := errors.AsType[minio.ErrorResponse](err); ok {
		p.Status, p.Code = max(e.StatusCode, p.Status), e.Code
	} else if e, ok := errors.AsType[*s3err.Error](err); ok {
		p = problem{e.Status, string(e.Code), e.Message}
	} else if errors.As(err, new(*adminapi.Refusal)) {
		p.Status = http.StatusConflict
	} else if errors.Is(err, adminapi.ErrUnavailable) {
		p.Status = http.StatusServiceUnavailable
	} else if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		p = problem{Status: http.StatusServiceUnavailable, Message: "The store did not answer in time. A change may still have taken effect."}
	}
	if first, size := utf8.DecodeRuneInString(p.Message); unicode.IsLower(first) {
		p.Message = string(unicode.ToUpper(first)) + p.Message[size:]
	}
	return p
}

// Code returns the code of an error of S3, IAM or STS, or "".
func Code(err error) string { return problemOf(err).Code }

// Status returns the HTTP status of an error.
func Status(err error) int { return problemOf(err).Status }

// IsDenied reports whether err means that the user lacks a permission.
func IsDenied(err error) bool { return problemOf(err).Status == http.StatusForbidden }

// Message returns the text of an error for the user, or "" for nil.
func Message(err error) string { return problemOf(err).Message }

var errorTitles = map[int]string{
	http.StatusForbidden: "Not allowed", http.StatusNotFound: "Not found", http.StatusServiceUnavailable: "Not available right now",
}

func (r *Request) showError(err error) {
	switch p := problemOf(err); {
	case r.wantsJSON():
		err = r.writeJSON(p.Status, p)
	case isSignedOut(err) && r.Method == http.MethodGet:
		err = r.Redirect(URL("sign-in", "next", r.self()))
	case isSignedOut(err):
		next := r.self()
		if r.route.Stream { // its GET may be a download
			next = ""
		}
		err = r.Done(URL("sign-in", "next", next), "You were signed out, so your change was not completed.")
	default:
		err = r.renderPage(r.console.frame(), "error", p.Status, map[string]any{
			"Title": cmp.Or(errorTitles[p.Status], "That did not work"), "Problem": p,
			"Retries": p.Status == http.StatusServiceUnavailable && r.Method == http.MethodGet,
		})
	}
	if err != nil {
		r.console.cfg.Log.Debug("cannot send console error", "err", err)
	}
}

// must is for calls that fail only if a constant or an embedded file is wrong.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
