package head

import "catena/s3api/s3err"

// UnknownLength is the ContentLength of a request with a chunked body or without a length.
const UnknownLength = -1

// Head is a request head that passed all checks.
type Head struct {
	Method string
	// Target is the request target as sent. For an absolute form it starts at the path.
	Target string
	// Host is the value of the Host header, with the port. Only HTTP/1.0 may lack it.
	Host string
	// HTTP10 reports whether the version is HTTP/1.0.
	HTTP10 bool
	Fields Fields

	// ContentLength is the Content-Length, or UnknownLength if there is none.
	ContentLength int64
	// Chunked reports whether the body is chunked. There is then no Content-Length. It is never
	// set for HTTP/1.0.
	Chunked bool
	// Expect100 reports whether the client is waiting for "100 Continue". It is never set for
	// HTTP/1.0, which does not define that header.
	Expect100 bool
	// KeepAlive reports whether the client may send another request.
	KeepAlive bool
}

// HasBody reports whether the request has a body (RFC 9112 section 6).
func (h *Head) HasBody() bool { return h.Chunked || h.ContentLength > 0 }

// Limits are the limits for a head. Zero fields get the defaults.
type Limits struct {
	MaxRequestLine int // bytes of the request line without CRLF; default 16 KiB
	MaxFields      int // bytes of all header lines; default 8 KiB, as at Amazon
	MaxFieldCount  int // number of header lines; default 200
}

// WithDefaults returns the limits with defaults for zero fields.
func (l Limits) WithDefaults() Limits {
	if l.MaxRequestLine <= 0 {
		l.MaxRequestLine = 16 << 10
	}
	if l.MaxFields <= 0 {
		l.MaxFields = 8 << 10
	}
	if l.MaxFieldCount <= 0 {
		l.MaxFieldCount = 200
	}
	return l
}

// bad returns a framing error. It closes the connection, because the start of the next request is
// unknown.
func bad(message string) *s3err.Error {
	return s3err.NewMessage(s3err.BadRequest, message).Closing()
}
