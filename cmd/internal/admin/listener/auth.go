package listener

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/edge/head"
	"catena/s3api/guess"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
)

// signatures verifies that a request and its body were signed with the cluster's keys. It
// ignores cookies and other credentials that a browser sends automatically, so a malicious web
// page cannot send valid requests.
type signatures struct {
	v       *sigv4.Verifier
	store   sigv4.CredentialStore
	guesses *guess.Pacer
}

func newSignatures(store sigv4.CredentialStore, now func() time.Time) (signatures, error) {
	v, err := sigv4.New(sigv4.Config{Store: store, Now: now, Service: adminapi.Service, RefuseSigV2: true})
	return signatures{v, store, new(guess.Pacer)}, err
}

// errBody is returned if the signature does not cover the body.
var errBody = errors.New("the signature does not cover the body: x-amz-content-sha256 must be its SHA-256")

// errPaced is returned in place of a result that the client must not know yet.
var errPaced = fail(http.StatusServiceUnavailable, "unavailable", "too many requests from this address have had a wrong secret key; stop the program that sends them")

// check is like verify, but first lets the request wait if its network has sent wrong signatures with its key.
func (s signatures) check(ctx context.Context, r *http.Request) (*sigv4.Result, error) {
	keys := guess.Store{CredentialStore: s.store}
	res, err := verify(s.v.WithStore(&keys), r)
	if keys.Key == "" {
		return res, err
	}
	remote, _ := netip.ParseAddrPort(r.RemoteAddr) // zero for a pipe
	wait := s.guesses.Admit(guess.SourceOf(remote.Addr(), keys.Key), err != nil)
	if wait != nil && wait(ctx) != nil {
		return nil, errPaced
	}
	return res, err
}

// verify verifies the signature of a request. It accepts signatures only in the Authorization header,
// because URLs are copied, logged and followed.
func verify(v *sigv4.Verifier, r *http.Request) (*sigv4.Result, error) {
	if !strings.HasPrefix(r.RequestURI, "/") || r.URL.RawQuery != "" || r.URL.ForceQuery {
		return nil, errors.New("the request must not have a query")
	}
	res, err := v.Verify(&sigv4.Request{
		Route:   &route.Request{Method: r.Method, RawPath: r.RequestURI, Path: r.URL.Path},
		Headers: fieldsOf(r), Host: r.Host, ContentLength: r.ContentLength,
	})
	var e *s3err.Error
	switch {
	case errors.As(err, &e):
		return nil, errors.New(string(e.Code) + ": " + e.Message)
	case err != nil:
		return nil, err
	case res.Kind != sigv4.AuthHeader:
		return nil, errors.New("the request is not signed: it needs an Authorization header with Signature Version 4 for service " +
			adminapi.Service + ", made with the admin credentials")
	case res.Payload.Kind != sigv4.PayloadHash:
		return nil, errBody
	}
	return res, nil
}

func fieldsOf(r *http.Request) head.Fields {
	fields := make(head.Fields, 0, len(r.Header))
	for name, values := range r.Header {
		for _, v := range values {
			fields = append(fields, head.Field{Name: strings.ToLower(name), Value: v})
		}
	}
	return fields
}
