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

// form is a guess at what the client wrote in its canonical request. All forms of a request have the same effect.
type form uint8

const (
	// encodedForm has path and query decoded and encoded again, as at Amazon and in the SDKs.
	encodedForm form = iota
	// rawForm has them exactly as sent.
	rawForm
	// proxiedForm is encodedForm with the values of beforeProxy.
	proxiedForm
	// unsortedForm is encodedForm with the values of a repeated parameter in the order sent, as in MinIO's SDKs.
	unsortedForm
)

// beforeProxy has the values that SDKs sign for headers that a proxy may replace or remove. They concern only the transfer.
// It is read-only.
var beforeProxy = map[string]string{
	"accept-encoding":   "identity",
	"connection":        "keep-alive",
	"expect":            "100-continue",
	"transfer-encoding": "chunked",
}

// valueIfAbsent returns the value of a signed header that means the same as its absence. Proxies and HTTP libraries omit
// such headers.
func valueIfAbsent(name string, fields head.Fields) (value string, ok bool) {
	switch name {
	case "content-length":
		return "0", !fields.Has("transfer-encoding")
	case "content-type", "transfer-encoding":
		return "", true
	}
	value, ok = beforeProxy[name]
	return value, ok
}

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
		if f != rawForm {
			p.name, p.value = encoded(q[i].Name), encoded(q[i].Value)
		}
		pairs = append(pairs, p)
	}
	slices.SortStableFunc(pairs, func(a, b pair) int {
		if c := strings.Compare(a.name, b.name); c != 0 || f == unsortedForm {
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

// appendHeaders appends the canonical headers, up to the first one that is missing, and returns the name of that one. fields
// must be sorted.
func appendHeaders(dst []byte, signed []string, fields head.Fields, host string, f form) (_ []byte, missing string) {
	for _, name := range signed {
		dst = append(append(dst, name...), ':')
		lines := fields.Named(name)
		switch {
		case name == "host":
			dst, lines = append(dst, host...), nil
		case f == proxiedForm && beforeProxy[name] != "":
			dst, lines = append(dst, beforeProxy[name]...), nil
		case len(lines) == 0:
			value, ok := valueIfAbsent(name, fields)
			if !ok {
				return dst, name
			}
			dst = append(dst, value...)
		}
		for i := range lines {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = appendValue(dst, lines[i].Value)
		}
		dst = append(dst, '\n')
	}
	return dst, ""
}

// signedParts are the components of a signature as sent by the client.
type signedParts struct {
	signedAt    time.Time
	accessKey   string
	scope       string // DATE/REGION/SERVICE/aws4_request
	date        string // of the scope, YYYYMMDD
	region      string
	service     string
	timestamp   string   // YYYYMMDDTHHMMSSZ, as in the string to sign
	headers     []string // sorted
	signature   string
	payloadHash string
	presigned   bool
}

// signs reports whether a header is in the list of signed ones.
func (p *signedParts) signs(name string) bool {
	_, ok := slices.BinarySearch(p.headers, name)
	return ok
}

// appendCanonical appends the canonical request to dst. fields are the request's headers, sorted. missing
// is the name of a signed header that they lack.
func (p *signedParts) appendCanonical(dst []byte, r *Request, fields head.Fields, f form) (canonical []byte, missing string) {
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
	if dst, missing = appendHeaders(dst, p.headers, fields, r.Host, f); missing != "" {
		return dst, missing
	}
	separator := byte('\n')
	for _, name := range p.headers {
		dst, separator = append(append(dst, separator), name...), ';'
	}
	dst = append(dst, '\n')
	return append(dst, p.payloadHash...), ""
}

// appendStringToSign appends the string whose HMAC is the signature.
func (p *signedParts) appendStringToSign(dst, canonical []byte) []byte {
	for _, line := range [...]string{algorithm, p.timestamp, p.scope} {
		dst = append(append(dst, line...), '\n')
	}
	sum := sha256.Sum256(canonical)
	return hex.AppendEncode(dst, sum[:])
}
