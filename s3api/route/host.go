package route

import (
	"iter"
	"strings"

	"catena/s3api/s3err"
)

// bucketOfHost returns the bucket in a virtual-host style Host, or "". foreign is the host name
// if it belongs to none of the domains. It may then still start with a bucket.
func bucketOfHost(host string, domains []string) (bucket, foreign string) {
	host = strings.TrimSuffix(strings.ToLower(hostWithoutPort(host)), ".")
	best := ""
	for _, d := range domains { // find the longest one, because domains can be nested
		if host == d {
			return "", ""
		}
		if len(d) > len(best) && len(host) > len(d)+1 && host[len(host)-len(d)-1] == '.' && strings.HasSuffix(host, d) {
			best = d
		}
	}
	switch {
	case best != "":
		return host[:len(host)-len(best)-1], ""
	case isAddress(host) || !strings.Contains(host, "."):
		return "", ""
	}
	return "", host
}

// isAddress reports whether a host is an IP address. A domain name cannot end in a number.
func isAddress(host string) bool {
	last := host[strings.LastIndexByte(host, '.')+1:]
	return strings.HasPrefix(host, "[") || strings.Trim(last, "0123456789") == ""
}

func hostWithoutPort(host string) string {
	if strings.HasPrefix(host, "[") { // IPv6 is never a domain
		return host
	}
	if i := strings.IndexByte(host, ':'); i >= 0 {
		return host[:i]
	}
	return host
}

// HostBuckets returns each valid bucket name at the start of ForeignHost, with the rest as its
// domain. There can be several, because bucket names may contain dots.
func (r *Request) HostBuckets() iter.Seq2[string, string] {
	return func(yield func(bucket, domain string) bool) {
		for i := range len(r.ForeignHost) {
			if r.ForeignHost[i] == '.' && bucketNameOK(r.ForeignHost[:i]) && !yield(r.ForeignHost[:i], r.ForeignHost[i+1:]) {
				return
			}
		}
	}
}

// WithHostHint adds a hint to an error about the bucket if its name was taken from the host name.
// An endpoint below a domain, such as s3.localhost, looks like a bucket.
func (r *Request) WithHostHint(err *s3err.Error) *s3err.Error {
	if r.Style != VirtualHostStyle {
		return err
	}
	return err.WithMessage(err.Message + " Its name was taken from the host name. If that is the endpoint itself, start the server with --domain and the host name.")
}

// hostHint returns advice for a client that meant the bucket in its host name. It is for requests
// without a bucket that only make sense with one.
func (r *Request) hostHint() string {
	_, domain, ok := strings.Cut(r.ForeignHost, ".")
	if !ok {
		return ""
	}
	return " If the host name " + printable(r.ForeignHost) + " starts with the name of a bucket, start the server with --domain " + printable(domain) +
		". If it is the endpoint, start it with --domain " + printable(r.ForeignHost) + "."
}
