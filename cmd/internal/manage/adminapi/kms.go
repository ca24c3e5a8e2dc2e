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
	// KMSStatus makes all nodes try their KMS root keys. KMSRewrap first makes them seal everything again with the configured one.
	KMSStatus = "status"
	KMSRewrap = "rewrap"
)

// KMSRequest manages [encryption keys](docs/kms.md). All actions but `status` need the role `s3api`, and are written to the audit log. Changes
// need feature level 19.
type KMSRequest struct {
	// Action is `list`, `create`, `ensure` (create unless it exists), `rotate`, `disable` or `enable` for named keys. `status` tries the KMS root
	// key on all nodes. `rewrap` begins to seal everything with the configured one.
	Action         string `json:"action"`
	Account        string `json:"account,omitempty"`          // a name or id. The default is all accounts for `list`, and otherwise the first
	Name           string `json:"name,omitempty"`             // the name or ARN of the key to change
	SkipAbsent     bool   `json:"skip_absent,omitempty"`      // `rewrap` proceeds although nodes are down
	AcceptDataLoss bool   `json:"accept_data_loss,omitempty"` // `rewrap` proceeds although the previous KMS root key is lost
}

// KMSResponse is the response to a KMSRequest.
type KMSResponse struct {
	Keys   []KMSKey    `json:"keys"`             // those that were listed or changed
	Status *Encryption `json:"status,omitempty"` // for `status` and `rewrap`
}

// KMSKey describes a named key.
type KMSKey struct {
	Account  string    `json:"account"`          // the name of the account, or its id if it was removed
	Name     string    `json:"name"`             // the name of the key
	ARN      string    `json:"arn"`              // its ARN
	Versions int       `json:"versions"`         // the number of its versions
	Created  time.Time `json:"created"`          // the time of the first
	Rotated  time.Time `json:"rotated,omitzero"` // the time of the last rotation
	Disabled bool      `json:"disabled"`         // whether it refuses reads and writes
}

// Encryption describes the cluster's KMS root key.
type Encryption struct {
	RootKey       string   `json:"root_key"`                 // `local:FINGERPRINT`, `file:FINGERPRINT` or `vault:NAME`
	Where         string   `json:"where"`                    // its place, for people
	Outside       bool     `json:"outside"`                  // whether it is outside the data directories
	Keys          int      `json:"named_keys"`               // their number
	Pending       int      `json:"pending,omitempty"`        // the records that have yet to move to this KMS root key
	Lost          int      `json:"lost_versions,omitempty"`  // the versions whose KMS root key was given up
	Problems      []string `json:"problems,omitempty"`       // a line for each node that cannot use a key
	Notes         []string `json:"notes,omitempty"`          // lines about a change of the KMS root key that is not complete
	Absent        []string `json:"absent,omitempty"`         // the nodes that did not respond to a KMSRequest
	EncryptAll    string   `json:"encrypt_all,omitempty"`    // which gateways have `encrypt-all`, for people. Only the response to a KMSRequest has it
	TokenWarnings []string `json:"token_warnings,omitempty"` // a line for each node whose token for Vault ends soon
	TokenNotes    []string `json:"token_notes,omitempty"`    // a line for each node whose token ends later, or at an unknown time
	MissingFiles  []string `json:"missing_files,omitempty"`  // a line for each node whose key file has disappeared since its start
	// Jobs has the EncryptJob of each bucket that has one. Only a gateway's response to the action `status` has them.
	Jobs      []EncryptJob `json:"jobs,omitempty"`
	JobsError string       `json:"jobs_error,omitempty"` // why `jobs` may be incomplete
}

// Values of EncryptRequest.Action.
const (
	StartEncrypt = "start"
	ShowEncrypt  = "show"
	StopEncrypt  = "stop"
)

// EncryptRequest is the body of POST /v1/buckets/encrypt.
type EncryptRequest struct {
	// Action is `start`, `show` or `stop` the [encryption of existing objects](docs/reference/encryption.md#encrypt-existing-objects). `start`
	// also sets the bucket's default.
	Action string `json:"action"`
	Bucket string `json:"bucket"`        // its name
	Key    string `json:"key,omitempty"` // for `start`, a named key of the bucket's owner. Without it the bucket's default applies, or else SSE-S3
}

// EncryptJob is the state of a bucket's background encryption.
type EncryptJob struct {
	Bucket    string        `json:"bucket"`            // its name
	Key       string        `json:"key,omitempty"`     // the named key of SSE-KMS
	Started   time.Time     `json:"started,omitzero"`  // absent if the bucket has no job
	Finished  time.Time     `json:"finished,omitzero"` // absent while it runs
	Total     Tally         `json:"total"`             // the versions at the start
	Checked   Tally         `json:"checked"`           // those that are done
	Encrypted int64         `json:"encrypted"`         // how many it has encrypted. A restart can lose some of this count
	Failed    int64         `json:"failed"`            // how many it could not read, and has left plain
	Error     string        `json:"error,omitempty"`   // what holds the job up
	Waits     []EncryptWait `json:"waits,omitempty"`   // an EncryptWait for each thing that must happen before no file has the plaintext
	// Erased is set once [no file has the plaintext](docs/reference/encryption.md#when-it-has-finished). A job that ends with failed versions, or
	// under release 0.3, lacks it.
	Erased bool `json:"erased,omitempty"`
}

// EncryptWait is something that an EncryptJob waits for.
type EncryptWait struct {
	// Reason is `upload`, `recheck`, `release_grace`, `host`, `unavailable` or `next_step`. For a store: `working`, `failed`, `full`, `set_aside`,
	// `former`, `joining`, `quarantined` or `orphan`.
	Reason string    `json:"reason"`
	Detail string    `json:"detail"`         // what it is and what to do, for people
	Until  time.Time `json:"until,omitzero"` // about when it ends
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
		used.Account, used.Name = r.Account, r.Name
		if r.Name == "" {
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
