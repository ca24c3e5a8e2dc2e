package route

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"catena/s3api/s3err"
)

// Limits for targets.
const (
	MaxKeyLength   = 1024 // bytes of UTF-8
	maxQueryParams = 200
)

// Parse parses a request target. Errors are *s3err.Error.
func Parse(in Input) (*Request, error) {
	if !knownMethod(in.Method) {
		return nil, s3err.New(s3err.MethodNotAllowed).With("Method", printable(in.Method))
	}
	r := &Request{Method: in.Method}
	r.RawPath, r.RawQuery, _ = strings.Cut(in.Target, "?")
	if r.RawPath == "" || r.RawPath[0] != '/' || strings.IndexByte(in.Target, '#') >= 0 {
		return nil, invalidURI(in.Target, "The path must start with '/', and '#' must be sent as %23.")
	}
	if in.Queue {
		if err := r.parseQueueCall(); err != nil {
			return nil, err
		}
		return r, nil
	}
	if in.Account && strings.HasPrefix(r.RawPath, controlPrefix) {
		if err := r.parseControl(); err != nil {
			return nil, err
		}
		return r, nil
	}
	if err := r.parsePath(in); err != nil {
		return nil, err
	}
	var err error
	if r.Query, err = parseQuery(r.RawQuery); err != nil {
		return nil, err
	}
	if in.Extension && r.Style == PathStyle {
		r.Op, r.Bucket, r.Key = Extension, "", ""
		return r, nil
	}
	if err := r.selectOperation(in); err != nil {
		return nil, err
	}
	if err := r.parseParams(); err != nil {
		return nil, err
	}
	return r, nil
}

func knownMethod(m string) bool {
	switch m {
	case "GET", "HEAD", "PUT", "POST", "DELETE", "OPTIONS":
		return true
	}
	return false
}

// parseQueueCall parses the target of a QueueAPI. Its path is "/", or that of a queue's URL.
func (r *Request) parseQueueCall() (err error) {
	if err := r.decodePath(); err != nil {
		return err
	}
	r.Op = QueueAPI
	r.Query, err = parseQuery(r.RawQuery)
	return err
}

func (r *Request) decodePath() error {
	var ok bool
	if r.Path, ok = unescape(r.RawPath, false); !ok || !cleanText(r.Path) {
		return invalidURI(r.RawPath, badEncoding)
	}
	return nil
}

// parsePath sets the bucket and the key. It splits the path before decoding it, so an encoded
// slash cannot end the bucket name.
func (r *Request) parsePath(in Input) error {
	if err := r.decodePath(); err != nil {
		return err
	}
	rest := r.RawPath[1:]
	if r.Bucket, r.ForeignHost = bucketOfHost(in.Host, in.Domains); r.Bucket != "" {
		r.Style = VirtualHostStyle
	} else {
		if rest == "" || rest == "/" { // some clients append a slash to an endpoint that has one
			return nil
		}
		var rawBucket string
		rawBucket, rest, _ = strings.Cut(rest, "/")
		r.Bucket, _ = unescape(rawBucket, false)
		if r.Bucket == "" { // a proxy that merges slashes would take "//b/k" for another bucket
			return invalidURI(r.RawPath, "The path starts with two slashes. Remove the slash at the end of the endpoint.")
		}
	}
	if err := ValidBucketName(r.Bucket); err != nil {
		return r.WithHostHint(s3err.From(err))
	}
	r.Key, _ = unescape(rest, false)
	return r.checkKey()
}

func (r *Request) checkKey() error {
	if len(r.Key) > MaxKeyLength {
		return s3err.New(s3err.KeyTooLongError).
			With("Size", strconv.Itoa(len(r.Key))).With("MaxSizeAllowed", strconv.Itoa(MaxKeyLength))
	}
	if escapesBucket(r.Key) {
		return invalidURI(r.RawPath, "The '..' segments of the key lead out of the bucket.")
	}
	return nil
}

// escapesBucket reports whether the ".." segments of a key lead above the bucket when a client or
// proxy resolves them. Empty and "." segments do not count.
func escapesBucket(key string) bool {
	if !strings.Contains(key, "..") {
		return false
	}
	depth := 0
	for seg := range strings.SplitSeq(key, "/") {
		switch seg {
		case "", ".":
		case "..":
			if depth--; depth < 0 {
				return true
			}
		default:
			depth++
		}
	}
	return false
}

// cleanText reports whether s is valid as a key or parameter, that is UTF-8 without NUL.
func cleanText(s string) bool {
	return strings.IndexByte(s, 0) < 0 && utf8.ValidString(s)
}

// unescape decodes percent escapes once. It returns false for an invalid escape.
func unescape(s string, plusIsSpace bool) (string, bool) {
	if strings.IndexByte(s, '%') < 0 && (!plusIsSpace || strings.IndexByte(s, '+') < 0) {
		return s, true
	}
	out := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		c := s[i]
		switch {
		case c == '%':
			if i+2 >= len(s) {
				return "", false
			}
			hi, ok1 := unhex(s[i+1])
			lo, ok2 := unhex(s[i+2])
			if !ok1 || !ok2 {
				return "", false
			}
			c = hi<<4 | lo
			i += 2
		case c == '+' && plusIsSpace:
			c = ' '
		}
		out = append(out, c)
	}
	return string(out), true
}

func unhex(c byte) (byte, bool) {
	switch {
	case c >= '0' && c <= '9':
		return c - '0', true
	case c >= 'a' && c <= 'f':
		return c - 'a' + 10, true
	case c >= 'A' && c <= 'F':
		return c - 'A' + 10, true
	}
	return 0, false
}

func parseQuery(raw string) (Query, error) {
	if raw == "" {
		return nil, nil
	}
	n := strings.Count(raw, "&") + 1
	if n > maxQueryParams {
		return nil, s3err.NewMessage(s3err.InvalidURI, "The query string has too many parameters.")
	}
	q := make(Query, 0, n)
	for pair := range strings.SplitSeq(raw, "&") {
		if pair == "" {
			continue
		}
		var p Param
		p.RawName, p.RawValue, p.HasValue = strings.Cut(pair, "=")
		var ok1, ok2 bool
		p.Name, ok1 = unescape(p.RawName, true)
		p.Value, ok2 = unescape(p.RawValue, true)
		if !ok1 || !ok2 || !cleanText(p.Name) || !cleanText(p.Value) {
			return nil, invalidURI("?"+pair, badEncoding)
		}
		q = append(q, p)
	}
	return q, nil
}

const badEncoding = "It must be percent-encoded UTF-8 without NUL, with '%' sent as %25."

func invalidURI(what, why string) error {
	err := s3err.New(s3err.InvalidURI)
	return err.WithMessage(err.Message+" "+why).With("URI", s3err.HideKeys(printable(what)))
}

// printable returns s in a form that is safe to repeat in an error: valid UTF-8 and not too long.
func printable(s string) string {
	const most = 256
	if len(s) > most {
		s = s[:most]
	}
	return strings.ToValidUTF8(s, "\uFFFD")
}
