package adminapi

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"catena/s3api/audit"
	"catena/s3api/policy"
)

// TracedRequest is a finished request to S3. It omits `keys` and `params`, which can be large.
type TracedRequest struct {
	audit.Entry
	Gateway  string        `json:"gateway"`     // the host that has served it
	Duration time.Duration `json:"duration_ns"` // how long it took, in nanoseconds
}

const s3Prefix = "arn:aws:s3:::"

// Path returns the bucket and key, or the ARN of another kind of resource. It is empty if there is none.
func (r *TracedRequest) Path() string {
	if path := strings.TrimPrefix(r.Resource, s3Prefix); path != "*" {
		return path
	}
	return ""
}

// User returns the principal without its account: "root", the name of a user, or ROLE/SESSION.
func (r *TracedRequest) User() string {
	if _, session, ok := strings.Cut(r.Principal, ":assumed-role/"); ok && strings.HasPrefix(r.Principal, "arn:aws:sts:") {
		return session
	}
	return r.Principal[strings.LastIndexAny(r.Principal, ":/")+1:]
}

// IsDenied reports whether the policies have refused the request.
func (r *TracedRequest) IsDenied() bool {
	return r.Status == http.StatusForbidden && r.Reason != "" && r.Decision != policy.Allow.String()
}

// Problem returns why the request has failed, or "".
func (r *TracedRequest) Problem() string {
	switch {
	case audit.IsExpected(r.Via, r.Status):
		return ""
	case r.IsDenied() && r.Statement > 0:
		return fmt.Sprintf("%s for %s: %s (%s, statement %d)", r.Error, r.Action, r.Reason, r.Policy, r.Statement)
	case r.IsDenied():
		return fmt.Sprintf("%s for %s: %s", r.Error, r.Action, r.Reason)
	case r.Error != "":
		return r.Error
	case r.DeniedKeys > 0:
		return fmt.Sprintf("denied for %d of the keys", r.DeniedKeys)
	case r.Aborted != "":
		return strings.TrimSpace("aborted: " + r.Aborted + " " + r.AbortError)
	}
	return ""
}
