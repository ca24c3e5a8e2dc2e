package webhook

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/target"
)

const (
	connectTimeout = 10 * time.Second
	// maxResponse bounds the head of a response, and its body. The body is read only to reuse the connection, and for at most drainTimeout.
	maxResponse  = 64 << 10
	drainTimeout = time.Second
	maxRedirects = 5
)

type webhook struct {
	// transport is used without an http.Client, which would follow any redirect and put the URL into errors.
	transport *http.Transport
	dialer    *net.Dialer
	// request is the template of all requests.
	request *http.Request
}

// Open implements sink.Opener.
func Open(t target.Target) (sink.Sink, error) {
	secure, err := sink.TLSConfig(sink.TLSOptionsOf(t))
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequest(http.MethodPost, t.Text("endpoint"), nil)
	if err != nil {
		return nil, errors.New("the endpoint is not a URL") // the cause quotes it
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "Catena")
	// The empty header is not sent. It lets the transport repeat a request if the receiver has just closed the idle connection.
	req.Header["Idempotency-Key"] = nil
	if value := authorization(t.Text("auth_token"), req.URL.User); value != "" {
		req.Header.Set("Authorization", value)
	}
	req.URL.User = nil

	dialer := &net.Dialer{Timeout: connectTimeout}
	return &webhook{dialer: dialer, request: req, transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: dialer.DialContext, TLSClientConfig: secure, TLSHandshakeTimeout: connectTimeout,
		MaxIdleConnsPerHost: int(t.Number("connections")), IdleConnTimeout: time.Minute,
		MaxResponseHeaderBytes: maxResponse, DisableCompression: true,
	}}, nil
}

func authorization(token string, user *url.Userinfo) string {
	token = strings.TrimSpace(token)
	switch {
	case strings.Contains(token, " "):
		return token
	case token != "":
		return "Bearer " + token
	case user != nil:
		password, _ := user.Password()
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password))
	}
	return ""
}

// Send implements sink.Sink. It posts one message after another, so callers get their parallelism from concurrent calls.
func (w *webhook) Send(ctx context.Context, batch []sink.Message) []error {
	results := make([]error, len(batch))
	for i := range batch {
		results[i] = w.post(ctx, &batch[i])
	}
	return results
}

func (w *webhook) post(ctx context.Context, m *sink.Message) error {
	at := w.request.URL
	for range maxRedirects + 1 {
		status, location, err := w.postTo(ctx, at, m)
		if err != nil {
			return err
		}
		if status != http.StatusTemporaryRedirect && status != http.StatusPermanentRedirect {
			return statusError(status)
		}
		at, err = redirect(at, location)
		if err != nil {
			return fmt.Errorf("the webhook answered %d, but %w: set the final URL as the endpoint", status, err)
		}
	}
	return fmt.Errorf("the webhook has redirected more than %d times: set the final URL as the endpoint", maxRedirects)
}

// postTo sends one request, and returns the status and the header Location of its response.
func (w *webhook) postTo(ctx context.Context, at *url.URL, m *sink.Message) (status int, location string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	req := w.request.Clone(ctx)
	req.URL, req.Host = at, at.Host
	req.Header.Set("X-Catena-Message-Id", m.ID)
	for name, value := range m.Header {
		req.Header.Set(name, value)
	}
	req.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(m.Body)), nil }
	req.Body, req.ContentLength = io.NopCloser(bytes.NewReader(m.Body)), int64(len(m.Body))
	res, err := w.transport.RoundTrip(req)
	if err != nil {
		return 0, "", err
	}
	defer res.Body.Close()
	if res.ContentLength != 0 && res.StatusCode != http.StatusSwitchingProtocols { // that body would outlive ctx
		defer time.AfterFunc(drainTimeout, cancel).Stop()
		_, _ = io.CopyN(io.Discard, res.Body, maxResponse) // only the status counts
	}
	return res.StatusCode, res.Header.Get("Location"), nil
}

// redirect returns the URL to which a location leads. The next request has the event and the token, so it must go to the receiver
// that the operator has named. Another port is another receiver, except in a step from http to https.
func redirect(from *url.URL, location string) (*url.URL, error) {
	to, err := from.Parse(location)
	switch {
	case err != nil, location == "", to.Scheme != "http" && to.Scheme != "https":
		return nil, errors.New("it names no valid location") // the cause quotes it
	case !strings.EqualFold(to.Hostname(), from.Hostname()):
		return nil, errors.New("a redirect to another host is not followed")
	case from.Scheme == "https" && to.Scheme == "http":
		return nil, errors.New("a redirect from https to http is not followed")
	case from.Scheme == to.Scheme && portOf(from) != portOf(to):
		return nil, errors.New("a redirect to another port is not followed")
	}
	return to, nil
}

func portOf(u *url.URL) string {
	if u.Scheme == "https" {
		return cmp.Or(u.Port(), "443")
	}
	return cmp.Or(u.Port(), "80")
}

func statusError(status int) error {
	if status/100 == 2 {
		return nil
	}
	text := strings.TrimSpace(fmt.Sprintf("the webhook answered %d %s", status, http.StatusText(status)))
	switch status {
	case http.StatusBadRequest, http.StatusConflict, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		return sink.Refuse(errors.New(text))
	}
	if status/100 == 3 {
		text += ": only the redirects 307 and 308 are followed, so set the final URL as the endpoint"
	}
	return errors.New(text)
}

// Check implements sink.Sink. It only connects, because a receiver may take any request for an event.
func (w *webhook) Check(ctx context.Context) error {
	if proxy, err := w.transport.Proxy(w.request); err != nil || proxy != nil {
		return w.checkThroughProxy(ctx)
	}
	u := w.request.URL
	dial := w.dialer.DialContext
	if u.Scheme == "https" {
		dial = (&tls.Dialer{NetDialer: w.dialer, Config: w.transport.TLSClientConfig}).DialContext
	}
	conn, err := dial(ctx, "tcp", net.JoinHostPort(u.Hostname(), portOf(u)))
	if err != nil {
		return err
	}
	_ = conn.Close() // the connection has shown all that it can
	return nil
}

func (w *webhook) checkThroughProxy(ctx context.Context) error {
	req := w.request.Clone(ctx)
	req.Method = http.MethodHead
	res, err := w.transport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode >= http.StatusBadGateway || res.StatusCode == http.StatusProxyAuthRequired {
		return statusError(res.StatusCode)
	}
	return nil
}

// Close implements sink.Sink.
func (w *webhook) Close() error {
	w.transport.CloseIdleConnections()
	return nil
}
