package cors

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"catena/s3api/edge/head"
	"catena/s3api/s3err"
)

// Vary lists the request headers on which the result of Match depends.
const Vary = "Origin, Access-Control-Request-Headers, Access-Control-Request-Method"

// maxRequestHeaders bounds the work for one preflight request, which compares each header with each pattern.
const maxRequestHeaders = 64

// Request is what a page wants to do.
type Request struct {
	Origin, Method string
	Headers        []string // in lower case
}

// ParseRequest parses the CORS headers of a preflight or an ordinary request. As at Amazon, the Access-Control-Request headers
// apply to both; a page cannot set them. Errors are *s3err.Error.
func ParseRequest(method string, h head.Fields) (Request, error) {
	r := Request{Origin: h.Joined("origin"), Method: cmp.Or(h.Joined("access-control-request-method"), method)}
	switch {
	case r.Origin == "":
		return r, s3err.NewMessage(s3err.BadRequest, "Insufficient information. Origin request header needed.")
	case !isOrigin(r.Origin):
		return r, s3err.NewMessage(s3err.BadRequest, "The Origin header is invalid.")
	case !isMethod(r.Method):
		return r, s3err.NewMessage(s3err.BadRequest, "Access-Control-Request-Method must be GET, HEAD, PUT, POST or DELETE.")
	}
	for name := range strings.SplitSeq(h.Joined("access-control-request-headers"), ",") {
		if name = strings.Trim(name, " \t"); name == "" {
			continue
		}
		if !head.ValidName(name) || len(r.Headers) == maxRequestHeaders {
			return r, s3err.NewMessage(s3err.BadRequest, "Access-Control-Request-Headers must list at most 64 header names.")
		}
		r.Headers = append(r.Headers, strings.ToLower(name))
	}
	return r, nil
}

// Match returns the response headers that allow a request, or nil if no rule does or they would exceed maxResponse.
func (rs Rules) Match(req Request) []head.Field {
	origin := canonicalOrigin(req.Origin)
	for i := range rs {
		r := &rs[i]
		at := slices.IndexFunc(r.Origins, func(pattern string) bool {
			return matches(pattern, req.Origin) || matches(canonicalOrigin(pattern), origin)
		})
		if at >= 0 && slices.Contains(r.Methods, req.Method) && r.allowsHeaders(req.Headers) {
			return r.response(req, canonicalOrigin(r.Origins[at]) == "*")
		}
	}
	return nil
}

// canonicalOrigin returns an origin or a pattern as browsers write it: in lower case, without a final slash, and without the
// default port. A port stays after a wildcard, which would otherwise match all ports.
func canonicalOrigin(s string) string {
	s = strings.TrimSuffix(strings.ToLower(s), "/")
	for _, d := range [...]struct{ scheme, port string }{{"https://", ":443"}, {"http://", ":80"}} {
		if rest, ok := strings.CutSuffix(s, d.port); ok && strings.HasPrefix(s, d.scheme) && !strings.HasSuffix(rest, "*") {
			return rest
		}
	}
	return s
}

// Cost returns the most comparisons that Match makes for a request.
func (rs Rules) Cost(req Request) (n int) {
	for i := range rs {
		n += len(rs[i].Origins) + len(rs[i].Headers)*len(req.Headers)
	}
	return n
}

func (r *Rule) allowsHeaders(names []string) bool {
	missing := slices.Clone(names)
	for i := 0; i < len(r.Headers) && len(missing) > 0; i++ {
		pattern := strings.ToLower(r.Headers[i])
		missing = slices.DeleteFunc(missing, func(name string) bool { return matches(pattern, name) })
	}
	return len(missing) == 0
}

// matches reports whether s matches a pattern with at most one wildcard.
func matches(pattern, s string) bool {
	prefix, suffix, hasWildcard := strings.Cut(pattern, "*")
	if !hasWildcard {
		return pattern == s
	}
	rest, ok := strings.CutPrefix(s, prefix)
	return ok && strings.HasSuffix(rest, suffix)
}

// response returns the headers for a matching request. A rule for all origins does not allow credentials. Otherwise any
// page could use the cookies that its visitor has for a proxy in front of the store.
func (r *Rule) response(req Request, anyOrigin bool) (h []head.Field) {
	size := 0
	add := func(name string, values ...string) {
		if len(values) > 0 {
			value := strings.Join(values, ", ")
			h, size = append(h, head.Field{Name: name, Value: value}), size+len(value)
		}
	}
	if anyOrigin {
		add("Access-Control-Allow-Origin", "*")
	} else {
		add("Access-Control-Allow-Origin", req.Origin)
		add("Access-Control-Allow-Credentials", "true")
	}
	add("Access-Control-Allow-Methods", r.Methods...)
	add("Access-Control-Allow-Headers", req.Headers...)
	add("Access-Control-Expose-Headers", r.Expose...)
	if r.MaxAge != nil {
		add("Access-Control-Max-Age", strconv.FormatInt(*r.MaxAge, 10))
	}
	if size > maxResponse {
		return nil
	}
	return h
}
