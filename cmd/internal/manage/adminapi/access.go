package adminapi

import (
	"errors"
	"fmt"
	"strings"

	"catena/s3api/policy"
)

// OpAccounts adds, removes or lists accounts.
var OpAccounts = declare[AccountsRequest, AccountsResponse](Route{Path: "/v1/accounts", Replay: ReplayIAM, NeedsChains: true})

// OpIAM calls Amazon's IAM API as the root of an account. The body has room for the longest document that IAM takes.
var OpIAM = declare[IAMRequest, IAMResponse](Route{Path: "/v1/iam", Parallel: 4, Replay: ReplayIAM, NeedsChains: true, MaxBody: 1 << 20})

// OpSimulate returns the decision that a request to S3 would get.
var OpSimulate = declare[SimulateRequest, Decision](Route{Path: "/v1/simulate", Parallel: 4, Replay: ReplayAllowed, NeedsChains: true})

// Caller is the sender of a request, for the audit log.
type Caller struct {
	AccessKey string
	// Addr is host:port.
	Addr string
	// ARN is empty for the first root.
	ARN string
}

// Values of AccountsRequest.Action.
const (
	ListAccounts  = "list"
	ShowAccount   = "show"
	AddAccount    = "add"
	RemoveAccount = "remove"
	FindKey       = "find-key"
	// DisableOwnerKeys disables the keys of one user or root, and DisableAccountKeys all keys and roles of an account.
	DisableOwnerKeys   = "disable-owner-keys"
	DisableAccountKeys = "disable-keys"
)

// AccountsRequest is the body of POST /v1/accounts.
type AccountsRequest struct {
	Action  string `json:"action"`
	Account string `json:"account"`
	// AccessKey is the key that FindKey looks for in all accounts.
	AccessKey string `json:"access_key,omitempty"`
	// User is the id or name of the user for DisableOwnerKeys. The default is the account's root.
	User string `json:"user,omitempty"`
	// WithBuckets makes ShowAccount list the account's buckets.
	WithBuckets bool `json:"with_buckets,omitempty"`
}

// Validate returns an error if the request is malformed.
func (r AccountsRequest) Validate() error {
	switch r.Action {
	case ListAccounts, ShowAccount, FindKey, DisableOwnerKeys:
	case AddAccount, RemoveAccount, DisableAccountKeys:
		if r.Account == "" {
			return errors.New("account is required")
		}
	default:
		return fmt.Errorf("unknown action %.20q: want list, show, add, remove, find-key, disable-keys or disable-owner-keys", r.Action)
	}
	return nil
}

// AccountsResponse has all accounts for ListAccounts, and otherwise one.
type AccountsResponse struct {
	Accounts []Account `json:"accounts"`
}

// Account describes an account.
type Account struct {
	Name      string `json:"name"`
	ID        string `json:"id"`
	Canonical string `json:"canonical_id"`
	// AccessKey and SecretKey are the root's key pair. Only AddAccount returns them.
	AccessKey string `json:"access_key,omitempty"`
	SecretKey string `json:"secret_key,omitempty"`
	// KeyOwner is the ARN of the user or root that has the key. Only FindKey and DisableOwnerKeys return it.
	KeyOwner string   `json:"key_owner,omitempty"`
	Buckets  []string `json:"buckets,omitempty"`
}

// IAMRequest is the body of POST /v1/iam.
type IAMRequest struct {
	Account string            `json:"account"`
	Action  string            `json:"action"`
	Params  map[string]string `json:"params"`
}

// Validate returns an error if the request is malformed.
func (r IAMRequest) Validate() error {
	if r.Action == "" {
		return errors.New("action is required")
	}
	return nil
}

// IAMResponse is the response to an IAMRequest.
type IAMResponse struct {
	XML string `json:"xml"`
}

// SimulateRequest is the body of POST /v1/simulate.
type SimulateRequest struct {
	// Principal is the ARN of a root, user or role; empty for an anonymous request.
	Principal string `json:"principal"`
	Action    string `json:"action"`
	Bucket    string `json:"bucket"`
	Key       string `json:"key"`
	// Context has the values of condition keys.
	Context map[string][]string `json:"context"`
}

// Decision is the response to a SimulateRequest, like policy.Decision.
type Decision struct {
	Effect    string `json:"effect"`
	Reason    string `json:"reason"`
	Policy    string `json:"policy,omitempty"`
	Statement int    `json:"statement,omitempty"`
	Sid       string `json:"sid,omitempty"`
	// BucketMissing is set if the request names a bucket that does not exist.
	BucketMissing bool `json:"bucket_missing,omitempty"`
}

// Validate returns an error if the request is malformed.
func (r SimulateRequest) Validate() error {
	for key := range r.Context {
		if err := policy.CheckKey(key); err != nil {
			return fmt.Errorf("%w; examples are s3:prefix and aws:SourceIp", err)
		}
	}
	switch action := strings.ToLower(r.Action); {
	case !strings.HasPrefix(action, "s3:") || strings.ContainsAny(r.Action, "*?"):
		return fmt.Errorf("invalid action %.70q: want a single action of S3, such as s3:GetObject", r.Action)
	case len(r.Key) > maxKey:
		return fmt.Errorf("a key has at most %d bytes", maxKey)
	case policy.IsBucketAction(action) && r.Key != "":
		return fmt.Errorf("%.70s takes no key; the prefix of a listing is the condition key s3:prefix", r.Action)
	case policy.IsObjectAction(action) && r.Key == "":
		return fmt.Errorf("%.70s needs a bucket and a key", r.Action)
	case r.Bucket == "" && action == "s3:listallmybuckets":
		return nil
	}
	return CheckBucketNames(r.Bucket)
}
