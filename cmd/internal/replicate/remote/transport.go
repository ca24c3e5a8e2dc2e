package remote

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"time"
)

const (
	connectTime = 10 * time.Second
	// stallTime is how long a target may neither accept nor send a byte.
	stallTime = time.Minute
	maxIdle   = 256
)

var errStalled = errors.New("the target has not responded for a minute")

// Connect opens a connection, like net.Dialer.DialContext.
type Connect func(ctx context.Context, network, address string) (net.Conn, error)

// NewPool returns the connections to one server. ca has certificates in PEM, or is empty. connect may be nil.
// A transport follows no redirect, so requests reach only the address that the operator has named.
func NewPool(ca string, connect Connect) (*http.Transport, error) {
	t := &http.Transport{
		DialContext: connect, TLSHandshakeTimeout: connectTime, MaxIdleConnsPerHost: maxIdle, IdleConnTimeout: 20 * time.Second,
		WriteBufferSize:    16 << 10,
		DisableCompression: true, // or Go unpacks objects that are stored with Content-Encoding: gzip
	}
	if connect == nil {
		t.DialContext, t.Proxy = dial, http.ProxyFromEnvironment
	}
	if ca == "" {
		return t, nil
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool() // a container may have no certificates
	}
	if !roots.AppendCertsFromPEM([]byte(ca)) {
		return nil, errors.New("the target's CA has no certificate in PEM")
	}
	t.TLSClientConfig = &tls.Config{RootCAs: roots}
	return t, nil
}

// dial opens a connection that discards its unsent bytes when it is closed, also by the death of the process. Otherwise the kernel
// delivers an abandoned request once a broken link is back, and that may replace a newer copy.
func dial(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: connectTime}
	conn, err := dialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	if err := conn.(*net.TCPConn).SetLinger(0); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// Transport limits the rate at which bodies are sent, and ends the requests that make no progress.
type Transport struct {
	Pool    http.RoundTripper
	Limiter *Limiter
}

// RoundTrip implements http.RoundTripper.
func (t Transport) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	stall := func() { cancel(errStalled) }
	timer := time.AfterFunc(stallTime, stall)
	defer timer.Stop()
	req = req.WithContext(ctx)
	if req.Body != nil && req.Body != http.NoBody {
		req.Body, req.GetBody = &sentBody{ReadCloser: req.Body, ctx: ctx, timer: timer, limiter: t.Limiter}, nil
	}
	res, err := t.Pool.RoundTrip(req)
	if err != nil {
		err = cmp.Or(context.Cause(ctx), err)
		cancel(nil)
		return nil, err
	}
	res.Body = &receivedBody{body: res.Body, stall: stall, cancel: cancel}
	return res, nil
}

// sentBody stops the timer during a read, so that a slow disk or the limit does not count as a stall.
type sentBody struct {
	io.ReadCloser
	ctx     context.Context
	timer   *time.Timer
	limiter *Limiter
}

func (b *sentBody) Read(p []byte) (int, error) {
	if b.timer.Stop() {
		defer b.timer.Reset(stallTime)
	}
	n, err := b.ReadCloser.Read(p[:b.limiter.step(len(p))])
	if waitErr := b.limiter.wait(b.ctx, n); waitErr != nil {
		return 0, waitErr
	}
	return n, err
}

// receivedBody runs a timer only during a read, so that a slow consumer does not count as a stall.
type receivedBody struct {
	body   io.ReadCloser
	stall  func()
	cancel context.CancelCauseFunc
}

func (b *receivedBody) Read(p []byte) (int, error) {
	defer time.AfterFunc(stallTime, b.stall).Stop()
	return b.body.Read(p)
}

func (b *receivedBody) Close() error {
	defer b.cancel(nil)
	return b.body.Close()
}
