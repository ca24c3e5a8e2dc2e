package edge

import (
	"context"
	"crypto/tls"
	"fmt"
	"html"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"catena/s3api/edge/head"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
	"catena/s3api/website"
)

// A request to a website has the same connections, slots and logs as one to S3. It reaches objects only as an anonymous
// GetObject or HeadObject without a query, which passes through Config.Authorize and Config.Handler like any other.

// Websites configures a listener for websites.
type Websites struct {
	// BucketOf returns the bucket that a request to a host is for, or the error to answer with.
	BucketOf func(host string, header head.Fields) (string, error)
	// Handler is like Config.Handler.
	Handler func(context.Context, *Visit) (*Response, error)
	TLS     *tls.Config // optional
}

// ServeWebsites is like Serve, but the connections reach websites instead of S3.
func (s *Server) ServeWebsites(ln net.Listener, sites Websites) error {
	if sites.TLS != nil {
		ln = tls.NewListener(handshakeListener{ln, s}, sites.TLS)
	}
	return s.serveListener(&listener{Listener: ln, srv: s, sites: &sites})
}

// IsVisit reports whether the request reads an object for a website.
func (r *Request) IsVisit() bool { return r.ex != nil && r.ex.isVisit() }

func (ex *exchange) isVisit() bool { return ex.c.sites != nil }

// Visit is a GET or HEAD of a website. Its methods must be called in the handler's goroutine.
type Visit struct {
	website.Page
	Bucket string

	ex *exchange
}

// A read sees only these headers, so it has no credentials. Policies and CORS need visitorHeaders.
var (
	visitorHeaders = []string{"origin", "referer", "user-agent"}
	pageHeaders    = slices.Concat(visitorHeaders, []string{"range", "if-range", "if-match", "if-none-match", "if-modified-since", "if-unmodified-since"})
)

var visitOps = map[string]route.Operation{"GET": route.GetObject, "HEAD": route.HeadObject, "OPTIONS": route.OptionsPreflight}

// visit is the rest of run for a website.
func (ex *exchange) visit() (*Response, error) {
	ex.waitedEarly = true // each read replaces fields that others may see
	ex.triedEarly = true  // a signature must not even help to get a slot
	ex.principal = &sigv4.Principal{Anonymous: true}
	if err := ex.arrive(); err != nil {
		return nil, err
	}
	op, ok := visitOps[ex.h.Method]
	if !ok {
		return nil, s3err.NewMessage(s3err.MethodNotAllowed, "A website can only be read.").WithHeader("Allow", "GET, HEAD, OPTIONS")
	}
	page, err := ex.page()
	if err != nil {
		return nil, err
	}
	bucket, err := ex.c.sites.BucketOf(page.Host, ex.h.Fields)
	if err != nil {
		return nil, err
	}
	ex.host = page.Host
	ex.publish(func() { ex.route = &route.Request{Method: ex.h.Method, Op: op, Bucket: bucket, Key: page.Key} })
	if op == route.OptionsPreflight {
		return ex.preflight()
	}
	return ex.c.sites.Handler(ex.ctx, &Visit{Page: page, Bucket: bucket, ex: ex})
}

func (ex *exchange) page() (website.Page, error) {
	path, query, _ := strings.Cut(ex.h.Target, "?")
	key, err := url.PathUnescape(strings.TrimPrefix(path, "/"))
	if err != nil {
		return website.Page{}, s3err.NewMessage(s3err.InvalidURI, "The address has an invalid escape. Write '%' as %25.")
	}
	if len(key) > route.MaxKeyLength {
		return website.Page{}, s3err.New(s3err.KeyTooLongError)
	}
	page := website.Page{Protocol: "http", Host: ex.hosts()[0], Key: key, RawQuery: query}
	if ex.peer.tls {
		page.Protocol = "https"
	}
	return page, nil
}

// Read returns the object that the visitor wants, with the range and the conditions of the request. It precedes all other
// reads, and the logs describe it.
func (v *Visit) Read(key string) (*Response, error) { return v.read(v.ex.h.Method, key, pageHeaders) }

// Check returns an error unless the visitor could read an object.
func (v *Visit) Check(key string) error {
	_, err := v.readOther("HEAD", key)
	return err
}

// ReadInstead returns a whole object after an error of Read, as a success. It returns that error if the object cannot be sent.
func (v *Visit) ReadInstead(key string, failure *s3err.Error) (*Response, error) {
	resp, err := v.readOther(v.ex.h.Method, key)
	if err != nil || resp.Status == http.StatusMovedPermanently {
		return nil, failure
	}
	// These headers describe another object than the address names.
	resp.Header = slices.DeleteFunc(resp.Header, func(h Header) bool {
		return h.Name == "ETag" || h.Name == "Last-Modified" || h.Name == "Accept-Ranges"
	})
	return resp, nil
}

// Substitute is like ReadInstead, but the object is the page for the error, and has its status.
func (v *Visit) Substitute(key string, failure *s3err.Error) (*Response, error) {
	resp, err := v.ReadInstead(key, failure)
	if err != nil {
		return nil, err
	}
	v.ex.code, v.ex.err = string(failure.Code), failure
	resp.Status = failure.Status
	return resp.Set(errorCodeHeader, string(failure.Code)), nil
}

// readOther reads a whole object, and keeps the earlier read for the logs.
func (v *Visit) readOther(method, key string) (*Response, error) {
	ex := v.ex
	parsed, req := ex.route, ex.req
	defer ex.publish(func() { ex.route, ex.req = parsed, req })
	return v.read(method, key, visitorHeaders)
}

func (v *Visit) read(method, key string, headers []string) (*Response, error) {
	ex := v.ex
	parsed, err := route.Parse(route.Input{Method: method, Target: "/" + v.Bucket + "/" + website.EscapeKey(key)})
	if err != nil {
		return nil, err
	}
	if parsed.Op != visitOps[method] { // an empty key would list the bucket
		return nil, s3err.New(s3err.NoSuchKey)
	}
	h := *ex.h
	h.Fields = slices.DeleteFunc(slices.Clone(h.Fields), func(f head.Field) bool { return !slices.Contains(headers, f.Name) })
	ex.publish(func() { ex.route, ex.h = parsed, &h })
	anonymous, err := ex.srv.verifier.Verify(&sigv4.Request{Route: parsed, Host: ex.host, ContentLength: h.ContentLength})
	if err != nil {
		return nil, err
	}
	return ex.execute(anonymous)
}

const errorCodeHeader = "x-amz-error-code"

const errorPage = `<!DOCTYPE html>
<html lang="en">
<meta name="viewport" content="width=device-width">
<title>%[1]d %[2]s</title>
<h1>%[1]d %[2]s</h1>
<p>%[3]s</p>
<p><small>%[4]s, request %[5]s</small></p>
</html>
`

// setErrorPage makes resp the page for an error of a website.
func setErrorPage(resp *Response, e *s3err.Error, requestID string) {
	resp.Body = fmt.Appendf(nil, errorPage, e.Status, http.StatusText(e.Status), html.EscapeString(e.Message), e.Code, requestID)
	resp.Set("Content-Type", "text/html; charset=utf-8").Set(errorCodeHeader, string(e.Code))
}
