package website

import (
	"net/url"
	"slices"
	"strings"

	"catena/s3api/route"
)

// Hosts maps host names to buckets. All its names are results of HostName.
type Hosts struct {
	// Domains are the names below which a site is BUCKET.DOMAIN.
	Domains []string
	// Reserved are the names of other services. No site gets one of them on any port, because cookies ignore ports.
	Reserved []string
}

// HostName returns the name in a Host header: in lower case, and without a port or a final dot.
func HostName(host string) string {
	u := url.URL{Host: strings.ToLower(host)}
	return strings.TrimSuffix(u.Hostname(), ".")
}

// Bucket returns the bucket for a Host header, or "". The longest domain applies. Outside all domains, a name with a dot is a
// custom domain: the bucket has that whole name.
func (h Hosts) Bucket(host string) (bucket string, isCustom bool) {
	name := HostName(host)
	bucket = name
	for _, domain := range h.Domains {
		if rest := strings.TrimSuffix(name, "."+domain); len(rest) < len(bucket) {
			bucket = rest
		}
	}
	if !strings.Contains(name, ".") || slices.Contains(h.Reserved, name) || route.ValidBucketName(bucket) != nil {
		return "", false
	}
	return bucket, bucket == name
}
