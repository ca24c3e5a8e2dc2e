package consoletest

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Browser keeps cookies and follows redirects.
type Browser struct {
	*http.Client
	// Base is the address of the console. Header is added to each request.
	Base   string
	Header http.Header

	t testing.TB
}

// Page is a response.
type Page struct {
	Status int
	// URL is the address after all redirects, relative to Browser.Base.
	URL    string
	Header http.Header
	Body   string
}

// Browser returns a Browser that is not signed in.
func (s *Server) Browser(t testing.TB) *Browser { return NewBrowser(t, s.URL) }

// NewBrowser is like Server.Browser for the console at any address.
func NewBrowser(t testing.TB, base string) *Browser {
	jar, err := cookiejar.New(nil)
	require.NoError(t, err)
	return &Browser{Client: &http.Client{Jar: jar}, Base: base, Header: http.Header{}, t: t}
}

// SignIn returns a Browser that is signed in.
func (s *Server) SignIn(t testing.TB, k Key) *Browser {
	t.Helper()
	b := s.Browser(t)
	require.Equal(t, "buckets", b.SignIn(k).URL)
	return b
}

// SignIn submits the form for signing in.
func (b *Browser) SignIn(k Key) Page {
	return b.Post("sign-in", "access-key", k.Access, "secret-key", k.Secret)
}

// Get requests a page.
func (b *Browser) Get(page string) Page { return b.Do(http.MethodGet, page, "", nil) }

// Post submits a form. fields alternates names and values. The field "confirmed" with an empty value agrees to a confirmation.
func (b *Browser) Post(page string, fields ...string) Page {
	form := url.Values{}
	for i := 0; i < len(fields); i += 2 {
		form.Add(fields[i], fields[i+1])
	}
	return b.Do(http.MethodPost, page, "application/x-www-form-urlencoded", strings.NewReader(form.Encode()))
}

// Do sends any request.
func (b *Browser) Do(method, page, contentType string, body io.Reader) Page {
	b.t.Helper()
	req, err := http.NewRequestWithContext(b.t.Context(), method, b.Base+page, body)
	require.NoError(b.t, err)
	req.Header = b.Header.Clone()
	req.Header.Set("Content-Type", contentType)
	res, err := b.Client.Do(req)
	require.NoError(b.t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	require.NoError(b.t, err)
	return Page{res.StatusCode, strings.TrimPrefix(res.Request.URL.String(), b.Base), res.Header, string(text)}
}
