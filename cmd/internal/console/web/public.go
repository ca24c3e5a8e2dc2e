package web

import (
	"strconv"
	"strings"

	"catena/s3api/access"
	"catena/s3api/policy"
	"catena/s3api/sigv4"
)

// IsPublic reports whether the gateway lets an anonymous caller from an unknown address read a key at S3URL. It is false if the
// gateway cannot decide, because that caller would then be refused.
func (r *Request) IsPublic(bucket, key string) bool {
	anybody, err := r.console.cfg.Directory.Identify(r.Context(), sigv4.Principal{Anonymous: true})
	if err != nil {
		return false
	}
	isTLS := strings.HasPrefix(r.S3URL(), "https:")
	d, err := r.console.cfg.Authorizer.Simulate(r.Context(), access.Simulation{
		Identity: anybody, Action: "s3:GetObject", Bucket: bucket, Key: key, Keys: policy.Keys{"aws:securetransport": {strconv.FormatBool(isTLS)}},
	})
	return err == nil && d.Effect == policy.Allow
}
