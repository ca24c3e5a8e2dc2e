package admin

import (
	"crypto/sha256"
	"errors"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"catena/s3api/edge/head"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
)

// Service is the service name in the scope of a signature. It differs from that of S3, so that
// neither accepts requests signed for the other.
const Service = "catena"

// signatures verifies that a request and its body were signed with the cluster's keys. It
// ignores cookies and other credentials that a browser sends automatically, so a malicious web
// page cannot send valid requests.
type signatures struct{ v *sigv4.Verifier }

func newSignatures(store sigv4.CredentialStore, now func() time.Time) (signatures, error) {
	v, err := sigv4.New(sigv4.Config{Store: store, Now: now, Service: Service, RefuseSigV2: true})
	return signatures{v}, err
}

// errBody is returned if the signature does not cover the body.
var errBody = errors.New("the signature does not cover the body: x-amz-content-sha256 must be its SHA-256")

// nonceHeader distinguishes equal requests that a client sends within one second. Every
// x-amz-* header must be signed, so an attacker cannot change it.
const nonceHeader = "x-amz-nonce"

// seenWindow is longer than any signature is valid: 15 minutes in each direction.
const seenWindow = 31 * time.Minute

// maxSeen bounds the number of remembered changes. Only clients with the keys can reach it.
const maxSeen = 4096

// maxSeenIAM is that bound for calls to IAM. A script that adds 10,000 users makes about 40,000.
const maxSeenIAM = 1 << 17

// seenChanges remembers the signed changes within seenWindow, so that an attacker cannot replay
// a recorded request. After a restart it is empty, and only the factor or epoch in the change
// protects against a replay.
type seenChanges struct {
	mu    sync.Mutex
	at    map[[32]byte]time.Time
	limit int
	// swept is when expired changes were last removed.
	swept time.Time
}

func newSeenChanges(limit int) seenChanges {
	return seenChanges{at: map[[32]byte]time.Time{}, limit: limit}
}

// errReplay is returned for a change that was already received.
var errReplay = errors.New("this request was already made: sign it again to repeat it")

// add remembers a verified change, or returns an error if it is already known. The identity of
// a change consists of signed values only.
func (s *seenChanges) add(r *http.Request, access string, body []byte, now time.Time) error {
	sum := sha256.Sum256(body)
	id := sha256.Sum256([]byte(strings.Join([]string{
		access, r.Header.Get("X-Amz-Date"), r.Header.Get("Date"), r.Header.Get(nonceHeader), r.Method, r.RequestURI, string(sum[:]),
	}, "\n")))
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.swept).Abs() >= time.Second {
		s.swept = now
		maps.DeleteFunc(s.at, func(_ [32]byte, at time.Time) bool { return now.Sub(at) > seenWindow })
	}
	if _, ok := s.at[id]; ok {
		return errReplay
	}
	if len(s.at) >= s.limit {
		return errors.New("too many changes in the last half hour")
	}
	s.at[id] = now
	return nil
}

// check returns the access key that signed the request and the signed SHA-256 of its body, or an
// error if the signature is not valid. It accepts signatures only in the Authorization header,
// because URLs are copied, logged and followed.
func (s signatures) check(r *http.Request) (access string, payload [sha256.Size]byte, err error) {
	if !strings.HasPrefix(r.RequestURI, "/") || r.URL.RawQuery != "" || r.URL.ForceQuery {
		return "", payload, errors.New("the request must not have a query")
	}
	fields := make(head.Fields, 0, len(r.Header))
	for name, values := range r.Header {
		for _, v := range values {
			fields = append(fields, head.Field{Name: strings.ToLower(name), Value: v})
		}
	}
	res, err := s.v.Verify(&sigv4.Request{
		Route:   &route.Request{Method: r.Method, RawPath: r.RequestURI, Path: r.URL.Path},
		Headers: fields, Host: r.Host, ContentLength: r.ContentLength,
	})
	var e *s3err.Error
	switch {
	case errors.As(err, &e):
		return "", payload, errors.New(string(e.Code) + ": " + e.Message)
	case err != nil:
		return "", payload, err
	case res.Kind != sigv4.AuthHeader:
		return "", payload, errors.New("the request is not signed: it needs an Authorization header with Signature Version 4 for service " +
			Service + ", made with the cluster's keys")
	case res.Payload.Kind != sigv4.PayloadHash:
		return "", payload, errBody
	}
	return res.Principal.AccessKey, res.Payload.SHA256, nil
}
