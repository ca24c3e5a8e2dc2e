package head

import (
	"strconv"
	"strings"

	"catena/s3api/s3err"
)

// checkHost checks that there is exactly one valid Host header. It removes the authority from an
// absolute-form target, which must match the header.
func (h *Head) checkHost() error {
	if n := h.Fields.Count("host"); n == 0 && h.HTTP10 { // as in the health checks of HAProxy
		return nil
	} else if n != 1 {
		return bad("A request must have exactly one Host header.")
	}
	h.Host = h.Fields.Get("host")
	if !ValidHost(h.Host) {
		return bad("The Host header is malformed.")
	}
	scheme, rest, ok := strings.Cut(h.Target, "://")
	if !ok || h.Target[0] == '/' || (!strings.EqualFold(scheme, "http") && !strings.EqualFold(scheme, "https")) {
		return nil
	}
	end := strings.IndexAny(rest, "/?#")
	if end < 0 {
		end = len(rest)
	}
	if !strings.EqualFold(rest[:end], h.Host) {
		return bad("The request target and the Host header contain different hosts.")
	}
	if h.Target = rest[end:]; h.Target == "" || h.Target[0] != '/' {
		h.Target = "/" + h.Target
	}
	return nil
}

// ValidHost reports whether host is valid in a Host header. It accepts a DNS name (including '_',
// which is used in practice), an IPv4 or bracketed IPv6 address, and a port.
func ValidHost(host string) bool {
	name, port := host, ""
	if strings.HasPrefix(host, "[") {
		end := strings.IndexByte(host, ']')
		if end < 3 || strings.Trim(host[1:end], "0123456789abcdefABCDEF:.") != "" {
			return false
		}
		if name, port = host[:end+1], host[end+1:]; port != "" && port[0] != ':' {
			return false
		}
		port = strings.TrimPrefix(port, ":")
	} else {
		name, port, _ = strings.Cut(host, ":")
		for i := 0; i < len(name); i++ {
			c := name[i] | 0x20
			if (c < 'a' || c > 'z') && (name[i] < '0' || name[i] > '9') && strings.IndexByte("-._", name[i]) < 0 {
				return false
			}
		}
	}
	if name == "" || len(name) > 255 {
		return false
	}
	if len(port) == 0 {
		return !strings.HasSuffix(host, ":")
	}
	_, err := strconv.ParseUint(port, 10, 16)
	return err == nil
}

// checkFraming determines where the body ends. It refuses everything that two readers could
// interpret differently (RFC 9112 section 6.3).
func (h *Head) checkFraming() error {
	lengths, codings := h.Fields.Count("content-length"), h.Fields.Count("transfer-encoding")
	switch {
	case lengths > 1:
		return bad("A request must not have two Content-Length headers.")
	case codings > 1:
		return bad("A request must not have two Transfer-Encoding headers.")
	case lengths == 1 && codings == 1:
		return bad("A request must not have both Content-Length and Transfer-Encoding.")
	case codings == 1:
		if h.HTTP10 {
			return bad("Transfer-Encoding is not allowed in HTTP/1.0.")
		}
		if !strings.EqualFold(h.Fields.Get("transfer-encoding"), "chunked") {
			return bad("The only supported Transfer-Encoding is chunked.")
		}
		h.Chunked = true
	case lengths == 1:
		n, err := strconv.ParseUint(h.Fields.Get("content-length"), 10, 63)
		if err != nil {
			return bad("The Content-Length header is not a number.")
		}
		h.ContentLength = int64(n)
	}
	return nil
}

func (h *Head) checkConnection() error {
	h.KeepAlive = h.connectionHas("keep-alive") || !h.HTTP10
	if h.connectionHas("close") {
		h.KeepAlive = false
	}
	return h.checkExpect()
}

func (h *Head) connectionHas(token string) bool {
	for _, f := range h.Fields {
		if f.Name != "connection" {
			continue
		}
		for t := range strings.SplitSeq(f.Value, ",") {
			if strings.EqualFold(strings.Trim(t, " \t"), token) {
				return true
			}
		}
	}
	return false
}

func (h *Head) checkExpect() error {
	for _, f := range h.Fields {
		if f.Name != "expect" || f.Value == "" { // an empty value has no effect
			continue
		}
		if !strings.EqualFold(f.Value, "100-continue") {
			return s3err.New(s3err.ExpectationFailed).Closing()
		}
		h.Expect100 = !h.HTTP10
	}
	return nil
}
