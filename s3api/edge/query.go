package edge

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"net/url"

	"catena/s3api/route"
	"catena/s3api/s3err"
)

// IAM, STS and SQS clients sign the hash of the body, but do not send the hash. The body must therefore be read before
// authentication, so it is limited to the size that is exempt from the memory budget for documents.

const (
	// maxQueryParams is about twice what the largest valid call has. A parsed parameter takes thirty times the
	// memory of a short one in the body.
	maxQueryParams = 512
	// queryReadMemory is the memory for building a page of 256 KiB, which is copied several times.
	queryReadMemory = 2 << 20
)

// queryCall is the input of a call of the IAM, STS or SQS API.
type queryCall struct {
	params     url.Values // not nil once the body has been read
	bodySHA256 string
	jsonAction string
	json       []byte
}

// readQueryCall reads the parameters in the body and in the query string.
func (ex *exchange) readQueryCall() error {
	body, err := io.ReadAll(io.LimitReader(ex.c.wire, smallDocument+1))
	switch {
	case err != nil:
		return err
	case len(body) > smallDocument:
		return &s3err.Error{Code: "ValidationError", Status: http.StatusBadRequest, Message: "The request is larger than 64 KiB."}
	}
	sum := sha256.Sum256(body)
	ex.call.bodySHA256 = hex.EncodeToString(sum[:])
	if action, ok := jsonAction(ex.h); ok && ex.route.Op == route.QueueAPI {
		ex.call.params, ex.call.jsonAction, ex.call.json = url.Values{}, action, body
		return nil
	}
	if bytes.Count(body, []byte("&")) >= maxQueryParams {
		return &s3err.Error{Code: "ValidationError", Status: http.StatusBadRequest, Message: "The request has too many parameters."}
	}
	params, err := url.ParseQuery(string(body))
	if err != nil { // it may contain a token
		return s3err.NewMessage(s3err.InvalidRequest, "The body is not a valid application/x-www-form-urlencoded document.")
	}
	for _, p := range ex.route.Query {
		params.Add(p.Name, p.Value)
	}
	ex.call.params = params
	return nil
}

// isQueryRead reports whether the request is a call that Config.IsQueryRead accepts.
func (ex *exchange) isQueryRead() bool {
	isRead := ex.srv.cfg.IsQueryRead
	return ex.route.Op == route.QueryAPI && isRead != nil && isRead(ex.call.params.Get("Action"))
}

// queryError returns an authentication error with the code and status that it has in the IAM, STS and SQS APIs.
func queryError(e *s3err.Error) *s3err.Error {
	switch e.Code {
	case s3err.InvalidAccessKeyId, s3err.InvalidToken:
		return &s3err.Error{Code: "InvalidClientTokenId", Status: http.StatusForbidden, Message: "The security token included in the request is invalid."}
	case s3err.ExpiredToken:
		return &s3err.Error{Code: e.Code, Status: http.StatusForbidden, Message: e.Message}
	}
	return e
}
