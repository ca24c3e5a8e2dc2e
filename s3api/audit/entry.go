package audit

import (
	"time"

	"catena/s3api/policy"
)

// Entry is a line of the audit log.
type Entry struct {
	Time      time.Time `json:"time"`
	RequestID string    `json:"request_id"`
	Remote    string    `json:"remote,omitempty"`
	// Principal is an ARN, Anonymous or Unknown.
	Principal string `json:"principal"`
	// AccessKey is only set once the key is known to exist. A client may have sent its secret in that place.
	AccessKey string `json:"access_key,omitempty"`
	Operation string `json:"operation"`
	Verdict
	// Source is the ARN of the source of a copy. Keys has the verdicts on the keys of a DeleteObjects: all that
	// were allowed, and the first ten of the DeniedKeys.
	Source     string    `json:"source,omitempty"`
	Keys       []Verdict `json:"keys,omitempty"`
	DeniedKeys int       `json:"denied_keys,omitempty"`

	Status   int    `json:"status"`
	Error    string `json:"error,omitempty"`
	Received int64  `json:"bytes_received"`
	Sent     int64  `json:"bytes_sent"`
}

// Principals that have no ARN.
const (
	Anonymous = "anonymous"
	Unknown   = "unknown" // the request was not authenticated
)

// NoDecision is the Decision of a request on which no policy was evaluated.
const NoDecision = "none"

// Verdict is the decision on one action.
type Verdict struct {
	Action   string `json:"action,omitempty"`
	Resource string `json:"resource,omitempty"`
	Version  string `json:"version,omitempty"`
	// Decision is the name of a policy.Effect, or NoDecision.
	Decision string `json:"decision"`
	// Policy, Statement and Sid name the statement that decided, if there is one. Statements count from 1.
	Policy    string `json:"policy,omitempty"`
	Statement int    `json:"statement,omitempty"`
	Sid       string `json:"sid,omitempty"`
	Reason    string `json:"reason,omitempty"`
}

// maxSid limits a Sid, which a DeleteObjects repeats up to 1,000 times.
const maxSid = 128

// NewVerdict returns the Verdict for a decision.
func NewVerdict(action, resource string, d policy.Decision) Verdict {
	return Verdict{
		Action: action, Resource: resource, Decision: d.Effect.String(),
		Policy: d.Policy, Statement: d.Statement, Sid: d.Sid[:min(len(d.Sid), maxSid)], Reason: d.Reason,
	}
}
