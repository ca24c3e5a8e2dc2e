package adminapi

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// Client sends signed requests to a server's API. Operation.Call takes it.
type Client struct {
	// Addr is the server's listen address. It may be a wildcard address.
	Addr string
	// TLS makes the client use https, if set.
	TLS            *tls.Config
	Access, Secret string
	Now            func() time.Time
	// Direct replaces the network in a client of its own process.
	Direct func(ctx context.Context, r *Route, body []byte) ([]byte, error)
}

// PollEvery is how often a client that waits asks for the status.
const PollEvery = 500 * time.Millisecond

// maxResponse bounds how much of a response is read.
const maxResponse = 64 << 20

// exchange sends the body of a request, and returns that of a successful response.
func (c Client) exchange(ctx context.Context, r *Route, body []byte) ([]byte, error) {
	if c.Direct != nil {
		return c.Direct(ctx, r, body)
	}
	scheme := "http"
	if c.TLS != nil {
		scheme = "https"
	}
	req, err := http.NewRequestWithContext(ctx, r.Methods[0], scheme+"://"+dialable(c.Addr)+r.Path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	res, err := c.sendSigned(req, body)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	response, err := io.ReadAll(io.LimitReader(res.Body, maxResponse))
	// A server with TLS resets the connection after its answer to a plain request, so the start of an error has to do.
	if res.StatusCode != http.StatusOK {
		return nil, responseError(r, res.StatusCode, response)
	}
	if err != nil {
		return nil, err
	}
	return response, nil
}

// hasReason reports whether the body of a 404 explains it. A web page and the default text of net/http do not.
func hasReason(response []byte) bool {
	text := strings.TrimSpace(string(response))
	return text != "" && text != "404 page not found" && !strings.HasPrefix(text, "<")
}

func responseError(r *Route, status int, response []byte) error {
	switch {
	case bytes.Contains(response, []byte("<Error>")): // S3 errors are XML
		return errors.New("this is the S3 listener: give the address of the admin listener (--admin)")
	case bytes.Contains(response, []byte("HTTP request to an HTTPS server")): // the text of net/http
		return errors.New("the server uses TLS: " + tlsAdvice)
	case status == http.StatusNotFound && !hasReason(response):
		return errors.New("404 Not Found: this is the console or another server: give the address of the admin listener (--admin), or run the command in the server's container")
	}
	var p Problem
	if json.Unmarshal(response, &p) != nil || p.Code == "" {
		return fmt.Errorf("%d %s: %.200s", status, http.StatusText(status), strings.TrimSpace(string(response)))
	}
	switch p.Code {
	case "refused":
		return &Refusal{Reason: p.Message, Cause: p.Cause}
	case "not_found":
		return unknownPathError(p.Message)
	case "removed":
		return ErrRemoved
	case "unavailable":
		return Temporary(errors.New(p.Message))
	case "unauthorized":
		if r.IsForTokens {
			return errors.New("it does not accept the token: " + p.Message + "\nMake a new one there with `catena replicate token`")
		}
		return errors.New("the server does not accept the keys: " + p.Message + "\nIt accepts only the admin credentials, which `catena keys` prints")
	}
	return errors.New(p.Message)
}
