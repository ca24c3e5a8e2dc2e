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
	// Via is `console` or `website` if the client has not used the S3 listener.
	Via string `json:"via,omitempty"`
	// Principal is an ARN, Anonymous or Unknown.
	Principal string `json:"principal"`
	Credential
	Operation string `json:"operation"`
	Verdict
	// Source is the ARN of the source of a copy. Keys has the verdicts on the keys of a DeleteObjects: all that
	// were allowed, and the first ten of the DeniedKeys.
	Source     string    `json:"source,omitempty"`
	Keys       []Verdict `json:"keys,omitempty"`
	DeniedKeys int       `json:"denied_keys,omitempty"`

	// Params has the parameters that tell what an IAM or STS call changes. IssuedKey is the id of the key that it created.
	Params    map[string]string `json:"params,omitempty"`
	IssuedKey string            `json:"issued_key,omitempty"`

	Status   int    `json:"status"`
	Error    string `json:"error,omitempty"`
	Received int64  `json:"bytes_received"`
	Sent     int64  `json:"bytes_sent"`
	// Aborted is the reason why the client did not get the whole response. AbortError is the S3 error code if the server failed.
	Aborted    string `json:"aborted,omitempty"`
	AbortError string `json:"abort_error,omitempty"`

	// HTTP is set for a request to the gateway, if the Log forwards its entries. It is not part of the line.
	HTTP *HTTP `json:"-"`
}

// The values of Entry.Via.
const (
	ViaConsole = "console"
	ViaWebsite = "website"
)

// IsExpected reports whether a status of 400 or more is no error. The console asks whether settings and objects exist, and these
// are its answers.
func IsExpected(via string, status int) bool {
	return via == ViaConsole && (status == 404 || status == 412)
}

// Credential describes the key that a request named. The request may have been refused.
type Credential struct {
	// AccessKey is only set if the key is known to exist. A client may have sent its secret in that place.
	AccessKey string `json:"access_key,omitempty"`
	// OriginKey is the long-term key with which a chain of sessions began.
	OriginKey      string `json:"origin_key,omitempty"`
	SourceIdentity string `json:"source_identity,omitempty"`
	// Person is the name that the key's owner has at their LDAP or OpenID provider.
	Person string `json:"person,omitempty"`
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

// NewVerdict returns the Verdict for a decision. The zero Decision means that no policy was evaluated.
func NewVerdict(action, resource string, d policy.Decision) Verdict {
	if d == (policy.Decision{}) {
		return Verdict{Action: action, Resource: resource, Decision: NoDecision}
	}
	return Verdict{
		Action: action, Resource: resource, Decision: d.Effect.String(),
		Policy: d.Policy, Statement: d.Statement, Sid: d.Sid[:min(len(d.Sid), maxSid)], Reason: d.Reason,
	}
}
