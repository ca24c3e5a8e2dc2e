package adminapi

import (
	"errors"
	"fmt"
	"strings"

	"catena/s3api/policy"
)

// OpAccounts adds, removes or lists accounts.
var OpAccounts = declare[AccountsRequest, AccountsResponse](Route{Path: "/v1/accounts", Replay: ReplayIAM})

// OpIAM calls Amazon's IAM API as the root of an account. The body has room for the longest document that IAM takes.
var OpIAM = declare[IAMRequest, IAMResponse](Route{Path: "/v1/iam", Parallel: 4, Replay: ReplayIAM, MaxBody: 1 << 20})

// OpSimulate returns the decision that a request to S3 would get.
var OpSimulate = declare[SimulateRequest, Decision](Route{Path: "/v1/simulate", Parallel: 4, Replay: ReplayAllowed})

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

// AccountsRequest is the body of POST /v1/accounts. The node writes this request and IAMRequest to its [audit
// log](docs/access.md#read-the-audit-log). Their responses can have new secret keys, so ask over loopback or TLS. After a 503, a change may or
// may not have been made.
type AccountsRequest struct {
	// Action is `list`, `show`, `add`, `remove`, `find-key`, `disable-keys` (all keys and roles of the account; needs feature level 12) or
	// `disable-owner-keys` (all keys of one user or root). An account that owns buckets, or has users, groups, roles, policies or providers,
	// cannot be removed.
	Action string `json:"action"`
	// Account is the name for `add`, and otherwise the name or the id. The default for `show` and `disable-owner-keys` is the first account.
	Account     string `json:"account"`
	AccessKey   string `json:"access_key,omitempty"`   // the key that `find-key` looks for in all accounts
	User        string `json:"user,omitempty"`         // the id or name of the user for `disable-owner-keys`. The default is the account's root
	WithBuckets bool   `json:"with_buckets,omitempty"` // makes `show` list the account's buckets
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

// AccountsResponse is the response to an AccountsRequest.
type AccountsResponse struct {
	Accounts []Account `json:"accounts"` // all for `list`, and otherwise one
}

// Account describes an account.
type Account struct {
	Name      string   `json:"name"`                 // `root` for the first account
	ID        string   `json:"id"`                   // 12 digits, as in ARNs
	Canonical string   `json:"canonical_id"`         // 64 hex digits, as in ACLs and listings
	AccessKey string   `json:"access_key,omitempty"` // the first access key of the account's root; only after `add`
	SecretKey string   `json:"secret_key,omitempty"` // its secret key, which cannot be read again
	KeyOwner  string   `json:"key_owner,omitempty"`  // the ARN of the user or root that has the key; only after `find-key` and `disable-owner-keys`
	Buckets   []string `json:"buckets,omitempty"`    // the names of its buckets; only for `with_buckets`
}

// IAMRequest is one call of Amazon's IAM API, with the rights of an account's root. `catena user`, `group`, `policy` and `key` consist of such
// calls. If IAM refuses it, the response is 409 `refused`, and the message begins with IAM's code, such as `NoSuchEntity: `.
//
//	{"account": "sales", "action": "CreateUser", "params": {"UserName": "ann"}}
type IAMRequest struct {
	Account string            `json:"account"` // its name or id. The default is the first account
	Action  string            `json:"action"`  // IAM's `Action`
	Params  map[string]string `json:"params"`  // the other parameters, as an object of strings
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
	XML string `json:"xml"` // IAM's response
}

// SimulateRequest is the body of POST /v1/simulate.
type SimulateRequest struct {
	Principal string              `json:"principal"` // the ARN of a root, user or role; empty for an anonymous request
	Action    string              `json:"action"`    // an action as in policies, such as `s3:GetObject`
	Bucket    string              `json:"bucket"`    // empty for `s3:ListAllMyBuckets`
	Key       string              `json:"key"`       // empty for an action on a bucket
	Context   map[string][]string `json:"context"`   // condition keys of the request, as an object of lists of strings
}

// Decision is the response to a SimulateRequest.
type Decision struct {
	Effect        string `json:"effect"`                   // `allow`, `explicit-deny` or `implicit-deny`
	Reason        string `json:"reason"`                   // for people
	Policy        string `json:"policy,omitempty"`         // the policy that decided
	Statement     int    `json:"statement,omitempty"`      // the position of the statement in it, from 1
	Sid           string `json:"sid,omitempty"`            // that statement's `Sid`
	BucketMissing bool   `json:"bucket_missing,omitempty"` // true if the bucket does not exist

	LacksIdentityAllow bool `json:"lacks_identity_allow,omitempty"` // true if the request is denied because no identity policy allows it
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
