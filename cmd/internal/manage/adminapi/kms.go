package adminapi

import (
	"errors"
	"fmt"
	"time"
)

// OpKMS manages named keys and the KMS root key.
var OpKMS = declare[KMSRequest, KMSResponse](Route{Path: "/v1/kms", Parallel: 4, Replay: ReplayIAM})

// OpEncrypt starts, shows or stops the background encryption of a bucket.
var OpEncrypt = declare[EncryptRequest, EncryptJob](Route{Path: "/v1/buckets/encrypt", Parallel: 4, Replay: ReplayIAM})

// Values of KMSRequest.Action.
const (
	KMSList   = "list"
	KMSCreate = "create"
	// KMSEnsure is like KMSCreate, but accepts a key that exists.
	KMSEnsure  = "ensure"
	KMSRotate  = "rotate"
	KMSDisable = "disable"
	KMSEnable  = "enable"
	// KMSStatus makes all nodes try their root keys. KMSRewrap first makes them seal everything again with the configured one.
	KMSStatus = "status"
	KMSRewrap = "rewrap"
)

// KMSRequest is the body of POST /v1/kms.
type KMSRequest struct {
	Action string `json:"action"`
	// Account is a name or an id. The default is all accounts for KMSList, and otherwise the first.
	Account string `json:"account,omitempty"`
	// Name is the name or the ARN of a key.
	Name string `json:"name,omitempty"`
	// With SkipAbsent, KMSRewrap does not wait for nodes that are down. With AcceptDataLoss, it gives up a lost root key.
	SkipAbsent     bool `json:"skip_absent,omitempty"`
	AcceptDataLoss bool `json:"accept_data_loss,omitempty"`
}

// KMSResponse has the keys that were listed or changed, or Status for KMSStatus and KMSRewrap.
type KMSResponse struct {
	Keys   []KMSKey    `json:"keys"`
	Status *Encryption `json:"status,omitempty"`
}

// KMSKey describes a named key.
type KMSKey struct {
	// Account is the name, or the id of an account that was removed.
	Account  string    `json:"account"`
	Name     string    `json:"name"`
	ARN      string    `json:"arn"`
	Versions int       `json:"versions"`
	Created  time.Time `json:"created"`
	Rotated  time.Time `json:"rotated,omitzero"`
	Disabled bool      `json:"disabled"`
}

// Encryption describes the cluster's root key.
type Encryption struct {
	// RootKey is local:FINGERPRINT, file:FINGERPRINT or vault:NAME. Where describes its place for people.
	RootKey string `json:"root_key"`
	Where   string `json:"where"`
	Outside bool   `json:"outside"`
	Keys    int    `json:"named_keys"`
	// Pending counts the records that have yet to move to RootKey. Lost counts the versions whose root key was given up.
	Pending int `json:"pending,omitempty"`
	Lost    int `json:"lost_versions,omitempty"`
	// Problems has a line for each node that cannot use the keys. Notes describe a change of the root key that is not complete.
	Problems []string `json:"problems,omitempty"`
	Notes    []string `json:"notes,omitempty"`
	// Absent has the nodes that did not respond to KMSStatus.
	Absent []string `json:"absent,omitempty"`
	// EncryptAll describes that setting of the gateways for people. Only KMSStatus has it.
	EncryptAll string `json:"encrypt_all,omitempty"`
	// Jobs has the background encryption of each bucket, for KMSStatus on a gateway. JobsError is why it may be incomplete.
	Jobs      []EncryptJob `json:"jobs,omitempty"`
	JobsError string       `json:"jobs_error,omitempty"`
}

// Values of EncryptRequest.Action.
const (
	StartEncrypt = "start"
	ShowEncrypt  = "show"
	StopEncrypt  = "stop"
)

// EncryptRequest is the body of POST /v1/buckets/encrypt. StartEncrypt sets the bucket's default encryption, and begins to encrypt
// its plain versions in the background.
type EncryptRequest struct {
	Action string `json:"action"`
	Bucket string `json:"bucket"`
	// Key is a named key of the bucket's owner, for SSE-KMS. Without it the bucket's default applies, or else SSE-S3.
	Key string `json:"key,omitempty"`
}

// EncryptJob is the state of a bucket's background encryption. Started is zero if there is none.
type EncryptJob struct {
	Bucket string `json:"bucket"`
	// Key is empty for SSE-S3.
	Key     string    `json:"key,omitempty"`
	Started time.Time `json:"started,omitzero"`
	// Finished is zero until the job has ended. Only Erased says that it has succeeded.
	Finished time.Time `json:"finished,omitzero"`
	// Total counts the versions at the start.
	Total     Tally  `json:"total"`
	Checked   Tally  `json:"checked"`
	Encrypted int64  `json:"encrypted"`
	Failed    int64  `json:"failed"`
	Error     string `json:"error,omitempty"`
	// Waits is what must happen before no file has the plaintext. It is empty until all versions are checked, and once the job has ended.
	Waits []EncryptWait `json:"waits,omitempty"`
	// Erased is set once no file has the plaintext. It stays unset if versions have failed, or if an older release runs or reports the job.
	Erased bool `json:"erased,omitempty"`
}

// EncryptWait is something that an EncryptJob waits for.
type EncryptWait struct {
	Reason string `json:"reason"`
	Detail string `json:"detail"`
	// Until is about when it ends, or zero if that is unknown.
	Until time.Time `json:"until,omitzero"`
}

// Validate returns an error if the request is malformed.
func (r KMSRequest) Validate() error {
	used := KMSRequest{Action: r.Action}
	switch r.Action {
	case KMSStatus:
	case KMSList:
		used.Account = r.Account
	case KMSRewrap:
		used.SkipAbsent, used.AcceptDataLoss = r.SkipAbsent, r.AcceptDataLoss
	case KMSCreate, KMSEnsure, KMSRotate, KMSDisable, KMSEnable:
		if used.Account, used.Name = r.Account, r.Name; r.Name == "" {
			return errors.New("the name of a key is required")
		}
	default:
		return fmt.Errorf("unknown action %.20q: want list, create, ensure, rotate, disable, enable, status or rewrap", r.Action)
	}
	if r != used {
		return fmt.Errorf("the request has a field that %s does not take", r.Action)
	}
	return nil
}

// Validate returns an error if the request is malformed.
func (r EncryptRequest) Validate() error {
	switch {
	case r.Action != StartEncrypt && r.Action != ShowEncrypt && r.Action != StopEncrypt:
		return fmt.Errorf("unknown action %.20q: want start, show or stop", r.Action)
	case r.Action != StartEncrypt && r.Key != "":
		return fmt.Errorf("%s takes no key", r.Action)
	}
	return CheckBucketNames(r.Bucket)
}
