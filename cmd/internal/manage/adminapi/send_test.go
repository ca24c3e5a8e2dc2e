package adminapi

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// crowded is a listener that closes the next connections before their requests arrive.
type crowded struct {
	net.Listener
	next int
}

func (l *crowded) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil || l.next == 0 {
			return c, err
		}
		if l.next--; l.next%2 == 0 {
			_ = c.(*net.TCPConn).SetLinger(0) // resets the connection
		}
		_ = c.Close()
	}
}

// When strangers opened many connections, a healthy server looked dead: the listener had closed the
// connection of `catena healthcheck` to make room.
func TestClientsTryAgainIfTheirConnectionIsClosed(t *testing.T) {
	for want, request := range map[string]func(addr string) error{
		"": func(addr string) error { return Check(t.Context(), addr) },
		`{"from":3,"to":2,"dry_run":false,"accept_data_loss":false}`: func(addr string) error {
			c := Client{Addr: addr, Access: "a", Secret: "hush-hush-77", Now: time.Now}
			_, err := OpFactor.Call(t.Context(), c, FactorRequest{From: 3, To: 2})
			return err
		},
	} {
		var body []byte
		srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ = io.ReadAll(r.Body)
			_, _ = io.WriteString(w, "{}")
		}))
		srv.Listener = &crowded{Listener: srv.Listener, next: maxAttempts - 1}
		srv.Start()
		defer srv.Close()
		require.NoError(t, request(srv.Listener.Addr().String()))
		require.Equal(t, want, string(body))
	}
}

func TestAClientWithTheWrongTLSLearnsOfTheFlag(t *testing.T) {
	srv := httptest.NewUnstartedServer(http.NotFoundHandler())
	srv.Config.ErrorLog = log.New(io.Discard, "", 0)
	srv.StartTLS()
	defer srv.Close()
	for name, conf := range map[string]*tls.Config{"no TLS": nil, "another CA": {RootCAs: x509.NewCertPool()}} {
		c := Client{Addr: srv.Listener.Addr().String(), TLS: conf, Access: "a", Secret: "hush-hush-77", Now: time.Now}
		_, err := OpStatus.Call(t.Context(), c, nil)
		require.ErrorContains(t, err, "--tls-ca", name)
	}
}

func TestAnAnswerThatIsNotFromTheAPIIsExplained(t *testing.T) {
	for want, handler := range map[string]http.HandlerFunc{
		"--admin":     http.NotFound,
		"the console": func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "<!doctype html>", http.StatusNotFound) },
		"ask a master": func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "this node lacks the keys: ask a master", http.StatusNotFound)
		},
		"--tls-ca": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "1000") // the body breaks off, as after a reset
			w.WriteHeader(http.StatusBadRequest)
			_, _ = io.WriteString(w, "Client sent an HTTP request to an HTTPS server.\n")
		},
	} {
		srv := httptest.NewServer(handler)
		defer srv.Close()
		c := Client{Addr: srv.Listener.Addr().String(), Access: "a", Secret: "hush-hush-77", Now: time.Now}
		_, err := OpStatus.Call(t.Context(), c, nil)
		require.ErrorContains(t, err, want)
	}
}
