package listener

import (
	"errors"
	"net/http"
	"strings"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/edge/head"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
)

// signatures verifies that a request and its body were signed with the cluster's keys. It
// ignores cookies and other credentials that a browser sends automatically, so a malicious web
// page cannot send valid requests.
type signatures struct{ v *sigv4.Verifier }

func newSignatures(store sigv4.CredentialStore, now func() time.Time) (signatures, error) {
	v, err := sigv4.New(sigv4.Config{Store: store, Now: now, Service: adminapi.Service, RefuseSigV2: true})
	return signatures{v}, err
}

// errBody is returned if the signature does not cover the body.
var errBody = errors.New("the signature does not cover the body: x-amz-content-sha256 must be its SHA-256")

// check verifies the signature of a request. It accepts signatures only in the Authorization header,
// because URLs are copied, logged and followed.
func (s signatures) check(r *http.Request) (*sigv4.Result, error) {
	if !strings.HasPrefix(r.RequestURI, "/") || r.URL.RawQuery != "" || r.URL.ForceQuery {
		return nil, errors.New("the request must not have a query")
	}
	res, err := s.v.Verify(&sigv4.Request{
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
