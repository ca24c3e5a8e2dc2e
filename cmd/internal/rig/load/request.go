package load

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/url"
)

// Request sends any S3 request once, and returns the response. target is an escaped path with its query.
func (g Gateway) Request(ctx context.Context, method, target string, header http.Header, body []byte) (http.Header, []byte, error) {
	return g.do(ctx, method, target, header, body)
}

// CallIAM sends an action of IAM once, and returns the XML of the response. params alternates names and values.
func (g Gateway) CallIAM(ctx context.Context, action string, params ...string) ([]byte, error) {
	form := url.Values{"Action": {action}, "Version": {"2010-05-08"}}
	for i := 0; i < len(params); i += 2 {
		form.Set(params[i], params[i+1])
	}
	body := []byte(form.Encode())
	header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
	_, got, err := g.send(ctx, signing{service: "iam", payload: fmt.Sprintf("%x", sha256.Sum256(body))}, http.MethodPost, "/", header, body)
	return got, err
}

// StatusOf returns the HTTP status in an error of a Gateway, or 0 if there was no response.
func StatusOf(err error) int {
	e, ok := errors.AsType[*statusError](err)
	if !ok {
		return 0
	}
	return e.status
}
