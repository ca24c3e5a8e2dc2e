package edge

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"net/url"

	"catena/s3api/s3err"
)

// IAM and STS clients sign the hash of the body, but do not send the hash. The body must therefore be read before
// authentication, so it is limited to the size that is exempt from the memory budget for documents.

// queryCall is the input of a call of the IAM or STS API.
type queryCall struct {
	params     url.Values
	bodySHA256 string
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
	params, err := url.ParseQuery(string(body))
	if err != nil { // it may contain a token
		return s3err.NewMessage(s3err.InvalidRequest, "The body is not a valid application/x-www-form-urlencoded document.")
	}
	for _, p := range ex.route.Query {
		params.Add(p.Name, p.Value)
	}
	sum := sha256.Sum256(body)
	ex.call = queryCall{params, hex.EncodeToString(sum[:])}
	return nil
}

// queryError returns an authentication error with the code and status that it has in the IAM and STS APIs.
func queryError(e *s3err.Error) *s3err.Error {
	switch e.Code {
	case s3err.InvalidAccessKeyId, s3err.InvalidToken:
		return &s3err.Error{Code: "InvalidClientTokenId", Status: http.StatusForbidden, Message: "The security token included in the request is invalid."}
	case s3err.ExpiredToken:
		return &s3err.Error{Code: e.Code, Status: http.StatusForbidden, Message: e.Message}
	}
	return e
}
