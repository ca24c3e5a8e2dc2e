package adminapi

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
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
	return res, explainTLS(err, conf)
}

// tlsAdvice tells the user of a command how to reach a server with TLS.
const tlsAdvice = "name its CA with --tls-ca, give --tls-self-signed and --dir, or give the server's file with --config"

// explainTLS adds advice to an error that the settings of TLS may have caused. A server with TLS answers a plain request, but the reset
// for the part that it has not read usually destroys that answer.
func explainTLS(err error, conf *tls.Config) error {
	switch {
	case conf == nil && errors.Is(err, syscall.ECONNRESET):
		return fmt.Errorf("%w; if the server uses TLS, %s", err, tlsAdvice)
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("%w; name the CA of the server's certificate with --tls-ca", err)
	}
	return err
}

// isClosed reports whether a request failed because the server closed the connection.
func isClosed(err error) bool {
	return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) || errors.Is(err, io.EOF) ||
		strings.Contains(err.Error(), "server closed idle connection") // the text of net/http
}
