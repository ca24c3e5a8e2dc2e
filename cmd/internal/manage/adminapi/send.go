package adminapi

import (
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"strings"
	"syscall"
)

// maxAttempts is how often send tries a request.
const maxAttempts = 20

// send sends a request on a connection of its own. It tries again if the server closes the
// connection without a response: at its limit, the listener closes new connections whose request has
// not arrived yet. A repeated change takes effect at most once, because it has the same signature.
func send(req *http.Request, conf *tls.Config) (res *http.Response, err error) {
	tr := &http.Transport{TLSClientConfig: conf, DisableKeepAlives: true}
	for range maxAttempts {
		if req.GetBody != nil {
			if req.Body, err = req.GetBody(); err != nil {
				return nil, err
			}
		}
		// RoundTrip does not follow redirects. The signature is for this server only.
		if res, err = tr.RoundTrip(req); err == nil || !isClosed(err) {
			break
		}
	}
	return res, err
}

// isClosed reports whether a request failed because the server closed the connection.
func isClosed(err error) bool {
	return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) || errors.Is(err, io.EOF) ||
		strings.Contains(err.Error(), "server closed idle connection") // the text of net/http
}
