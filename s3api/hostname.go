package s3api

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"catena/s3api/edge"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
)

// hostGuard refuses the requests and the buckets for which a host name could be an endpoint as well as begin with a bucket.
type hostGuard struct {
	logger    *slog.Logger
	endpoints endpointList
}

// checkHost refuses a path-style request whose host name starts with the name of a bucket. SDKs
// put the bucket into the host name if the endpoint is a host name. If such a request were taken
// as path style, a PUT of duck/x into the bucket jsc at jsc.example.com would write x into the
// bucket duck.
//
// The absence of a bucket is not cached, because another gateway may create it at any time. So each
// request through such a host name costs a lookup for each bucket name that it could start with.
//
// Version 2 signs the bucket but not the host name. So a URL that is valid as path style cannot mean
// another bucket, and with the check, anyone who has one could find out which buckets exist. For the same
// reason, only buckets that the caller can use count.
func (g *hostGuard) checkHost(ctx context.Context, req *edge.Request) error {
	if !signsHost(req) {
		return nil
	}
	lookups := 0
	for bucket, domain := range req.HostBuckets() {
		if lookups++; lookups > maxHostBuckets {
			return ambiguousHost(req.ForeignHost, bucket, domain)
		}
		switch mayMean, err := permitOf(req).CouldTargetBucket(ctx, bucket); {
		case err != nil:
			return backendError(req, err)
		case mayMean:
			return ambiguousHost(req.ForeignHost, bucket, domain)
		}
	}
	return nil
}

// maxHostBuckets is the number of bucket names in a host name that are looked up. Real endpoints have fewer labels.
const maxHostBuckets = 8

// signsHost reports whether the signature of a request covers its host name.
func signsHost(req *edge.Request) bool {
	return req.Auth == sigv4.AuthHeader || req.Auth == sigv4.AuthPresigned
}

// ambiguousHost returns the error for a host name that may consist of a bucket and a domain.
func ambiguousHost(host, bucket, domain string) error {
	return s3err.NewMessage(s3err.InvalidRequest, "The request was refused because the host name "+host+
		" may contain the bucket "+bucket+" or be an endpoint."+domainHint(host, domain))
}

// checkNewBucket refuses to create a bucket if a known endpoint starts with its name. checkHost would
// then refuse all requests through that endpoint.
func (g *hostGuard) checkNewBucket(req *edge.Request) error {
	for _, host := range append(g.endpoints.list(), req.ForeignHost) {
		if domain, ok := strings.CutPrefix(host, req.Bucket+"."); ok {
			return s3err.NewMessage(s3err.InvalidRequest, "The bucket "+req.Bucket+" was not created because "+host+
				" is used as an endpoint, and its clients would be refused."+domainHint(host, domain))
		}
	}
	return nil
}

// domainHint returns how to resolve an ambiguous host name.
func domainHint(host, domain string) string {
	return " To address buckets by host name, start the server with --domain " + domain +
		". If " + host + " is the endpoint, start it with --domain " + host + "."
}

// noteEndpoint remembers the host name of a successful path-style request, and logs a warning for a
// new one. A known endpoint prevents the creation of some buckets, so only requests signed by the first root count.
func (g *hostGuard) noteEndpoint(ctx context.Context, req *edge.Request) {
	if req.ForeignHost == "" || req.Bucket == "" || !signsHost(req) || !permitOf(req).IsFirstRoot() || !g.endpoints.add(req.ForeignHost) {
		return
	}
	g.logger.WarnContext(ctx, "host name of requests is not a configured domain, so they are treated as path style; "+
		"if it is an endpoint, start the server with --domain and this name", "host", req.ForeignHost)
}

// endpointList has the host names that were used as endpoints without being a domain. It starts empty
// with each process. Clients choose host names, so a full list takes no new ones: they could otherwise
// push out an endpoint, and then create a bucket whose name makes it ambiguous.
type endpointList struct {
	mu    sync.RWMutex
	hosts map[string]bool
}

// maxEndpoints limits how many host names are remembered, and maxReported how many are logged.
const (
	maxEndpoints = 1000
	maxReported  = 16
)

// add adds a host name. It reports whether the name is new and should be logged.
func (l *endpointList) add(host string) bool {
	l.mu.RLock()
	known := l.hosts[host] || len(l.hosts) == maxEndpoints
	l.mu.RUnlock()
	if known {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.hosts[host] || len(l.hosts) == maxEndpoints {
		return false
	}
	if l.hosts == nil {
		l.hosts = map[string]bool{}
	}
	l.hosts[host] = true
	return len(l.hosts) <= maxReported
}

// list returns the host names in alphabetical order.
func (l *endpointList) list() []string {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return slices.Sorted(maps.Keys(l.hosts))
}
