package sigv4

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"catena/s3api/edge/head"
	"catena/s3api/route"
)

const (
	algorithm   = "AWS4-HMAC-SHA256"
	terminal    = "aws4_request"
	service     = "s3"
	dateLayout  = "20060102T150405Z"
	emptySHA256 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
)

// form is how path and query are written in a canonical request. Amazon decodes and re-encodes
// them, and SDKs sign the result. Requests of a client that signs exactly what it sends are
// accepted too. Both forms identify the same decoded resource.
type form uint8

const (
	encodedForm form = iota
	rawForm
)

const upperHex = "0123456789ABCDEF"

// appendEncoded appends s percent-encoded, except for the unreserved characters of RFC 3986.
func appendEncoded(dst []byte, s string, keepSlash bool) []byte {
	for i := 0; i < len(s); i++ {
		if c := s[i]; unreserved(c) || c == '/' && keepSlash {
			dst = append(dst, c)
		} else {
			dst = append(dst, '%', upperHex[c>>4], upperHex[c&15])
		}
	}
	return dst
}

func unreserved(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '-' || c == '.' || c == '_' || c == '~'
}

// encoded returns s as appendEncoded writes it.
func encoded(s string) string {
	reserved := 0
	for i := 0; i < len(s); i++ {
		if !unreserved(s[i]) {
			reserved++
		}
	}
	if reserved == 0 {
		return s
	}
	return string(appendEncoded(make([]byte, 0, len(s)+2*reserved), s, false))
}

// appendQuery appends the canonical query. It is encoded and sorted by name and value. Repeated
// parameters are kept, and the signature of a presigned request is omitted.
func appendQuery(dst []byte, q route.Query, f form, presigned bool) []byte {
	type pair struct{ name, value string }
	pairs := make([]pair, 0, len(q))
	for i := range q {
		if presigned && q[i].Name == "X-Amz-Signature" {
			continue
		}
		p := pair{q[i].RawName, q[i].RawValue}
		if f == encodedForm {
			p.name, p.value = encoded(q[i].Name), encoded(q[i].Value)
		}
		pairs = append(pairs, p)
	}
	slices.SortFunc(pairs, func(a, b pair) int {
		if c := strings.Compare(a.name, b.name); c != 0 {
			return c
		}
		return strings.Compare(a.value, b.value)
	})
	for i, p := range pairs {
		if i > 0 {
			dst = append(dst, '&')
		}
		dst = append(dst, p.name...)
		dst = append(dst, '=')
		dst = append(dst, p.value...)
	}
	return dst
}

// appendValue appends a header value. It removes surrounding white space and replaces inner white
// space by a single space.
func appendValue(dst []byte, v string) []byte {
	if strings.IndexByte(v, ' ') < 0 && strings.IndexByte(v, '\t') < 0 { // fast path
		return append(dst, v...)
	}
	v = strings.Trim(v, " \t")
	space := false
	for i := 0; i < len(v); i++ {
		if v[i] == ' ' || v[i] == '\t' {
			space = true
			continue
		}
		if space {
			dst = append(dst, ' ')
			space = false
		}
		dst = append(dst, v[i])
	}
	return dst
}

// appendHeaders appends the canonical headers. It reports whether all signed headers exist. fields
// must be sorted.
func appendHeaders(dst []byte, signed []string, fields head.Fields, host string) ([]byte, bool) {
	for _, name := range signed {
		dst = append(append(dst, name...), ':')
		if name == "host" {
			dst = append(append(dst, host...), '\n')
			continue
		}
		lines := fields.Named(name)
		if len(lines) == 0 {
			if name != "expect" {
				return dst, false
			}
			dst = append(dst, "100-continue"...) // nginx handles Expect itself and does not forward it
		}
		for i := range lines {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = appendValue(dst, lines[i].Value)
		}
		dst = append(dst, '\n')
	}
	return dst, true
}

// signedParts are the components of a signature as sent by the client.
type signedParts struct {
	signedAt    time.Time
	accessKey   string
	scope       string // DATE/REGION/SERVICE/aws4_request
	date        string // of the scope, YYYYMMDD
	region      string
	service     string
	timestamp   string // YYYYMMDDTHHMMSSZ, as in the string to sign
	headerList  string // the names in headers, separated by semicolons
	headers     []string
	signature   string
	payloadHash string
	presigned   bool
}

// appendCanonical appends the canonical request to dst. fields are the request's headers, sorted. ok is
// false if a signed header is missing.
func (p *signedParts) appendCanonical(dst []byte, r *Request, fields head.Fields, f form) (canonical []byte, ok bool) {
	dst = append(dst, r.Route.Method...)
	dst = append(dst, '\n')
	if f == rawForm {
		dst = append(dst, r.Route.RawPath...)
	} else {
		dst = appendEncoded(dst, r.Route.Path, true)
	}
	dst = append(dst, '\n')
	dst = appendQuery(dst, r.Route.Query, f, p.presigned)
	dst = append(dst, '\n')
	if dst, ok = appendHeaders(dst, p.headers, fields, r.Host); !ok {
		return dst, false
	}
	dst = append(dst, '\n')
	dst = append(dst, p.headerList...)
	dst = append(dst, '\n')
	return append(dst, p.payloadHash...), true
}

// appendStringToSign appends the string whose HMAC is the signature.
func (p *signedParts) appendStringToSign(dst, canonical []byte) []byte {
	for _, line := range [...]string{algorithm, p.timestamp, p.scope} {
		dst = append(append(dst, line...), '\n')
	}
	sum := sha256.Sum256(canonical)
	return hex.AppendEncode(dst, sum[:])
}
