package adminapi

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"catena/s3api/audit"
)

// TraceFilter selects requests. An empty field matches all.
type TraceFilter struct {
	Bucket string `json:"bucket,omitempty"` // a [filter](docs/console.md#live-requests) by bucket, which also matches the source of a copy
	User   string `json:"user,omitempty"`   // the name of a user, role or session, an ARN, an access key, `root`, `anonymous` or `unknown`
	Status string `json:"status,omitempty"` // a code such as `404`, a class such as `5xx`, or `errors`
}

// maxFilter limits the texts of a TraceFilter, in bytes.
const maxFilter = 1024

var statusPattern = regexp.MustCompile(`^(|errors|[1-5](xx|\d\d))$`)

// Validate returns an error if the filter is malformed.
func (f TraceFilter) Validate() error {
	switch {
	case !statusPattern.MatchString(f.Status):
		return fmt.Errorf("status %.20q: want a code such as 404, a class such as 5xx, or errors", f.Status)
	case strings.ContainsAny(f.Bucket, "/*: "):
		return fmt.Errorf("bucket %.70q: want only the name of a bucket", f.Bucket)
	case len(f.Bucket)+len(f.User) > maxFilter:
		return errors.New("the name of the bucket or user is too long")
	}
	return nil
}

// Matches reports whether the filter selects a request.
func (f TraceFilter) Matches(r *TracedRequest) bool {
	return f.matchesStatus(r) && f.matchesUser(r) && (f.Bucket == "" || f.Bucket == bucketOf(r.Resource) || f.Bucket == bucketOf(r.Source))
}

func (f TraceFilter) matchesStatus(r *TracedRequest) bool {
	if f.Status == "errors" && audit.IsExpected(r.Via, r.Status) {
		return false
	}
	if f.Status == "errors" {
		return r.Status >= 400 || r.Error != "" || r.Aborted != "" || r.DeniedKeys > 0
	}
	return strings.HasPrefix(strconv.Itoa(r.Status), strings.TrimRight(f.Status, "x"))
}

func (f TraceFilter) matchesUser(r *TracedRequest) bool {
	if f.User == "" {
		return true
	}
	role, session, _ := strings.Cut(r.User(), "/")
	return slices.ContainsFunc([]string{r.User(), role, session, r.Principal, r.AccessKey, r.OriginKey},
		func(name string) bool { return strings.EqualFold(name, f.User) })
}

func bucketOf(arn string) string {
	bucket, _, _ := strings.Cut(strings.TrimPrefix(arn, s3Prefix), "/")
	return bucket
}
