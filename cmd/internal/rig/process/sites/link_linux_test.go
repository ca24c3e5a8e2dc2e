package sites

import (
	"errors"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"sync/atomic"
	"testing"
	"time"
)

// The conditions of a link.
const (
	linkWorks int32 = iota
	linkIsCut
	// linkLosesReplies breaks a third of the connections after the target has done its work.
	linkLosesReplies
	// linkThrottles answers a third of the requests with SlowDown, and delays the others.
	linkThrottles
)

// link is the way from a source to its target.
type link struct {
	*httptest.Server
	proxy     httputil.ReverseProxy
	condition atomic.Int32
	// harmed counts the requests that the link has failed, and full those that the target has answered with 507.
	harmed, full atomic.Int64
}

func newLink(t *testing.T, target string) *link {
	l := &link{}
	l.proxy = httputil.ReverseProxy{
		Rewrite:        func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", target },
		Transport:      &http.Transport{MaxIdleConnsPerHost: 64, DisableCompression: true},
		ModifyResponse: l.inspect,
		ErrorHandler:   func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
		ErrorLog:       log.New(io.Discard, "", 0),
	}
	l.Server = httptest.NewServer(l)
	t.Cleanup(l.Close)
	return l
}

func (l *link) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch l.condition.Load() {
	case linkIsCut:
		l.harmed.Add(1)
		panic(http.ErrAbortHandler)
	case linkThrottles:
		if rand.IntN(3) == 0 {
			l.harmed.Add(1)
			http.Error(w, "<Error><Code>SlowDown</Code><Message>Please reduce your request rate.</Message></Error>", http.StatusServiceUnavailable)
			return
		}
		time.Sleep(rand.N(time.Second))
	}
	l.proxy.ServeHTTP(w, r)
}

func (l *link) inspect(res *http.Response) error {
	if res.StatusCode == http.StatusInsufficientStorage {
		l.full.Add(1)
	}
	condition := l.condition.Load()
	if condition == linkIsCut || condition == linkLosesReplies && rand.IntN(3) == 0 {
		l.harmed.Add(1)
		return errors.New("the reply is lost")
	}
	return nil
}
