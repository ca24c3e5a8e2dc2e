package adminapi

import (
	"context"
	"net/http"
	"strings"

	"catena/s3api/policy"
)

// OpAccounts adds, removes or lists accounts.
var OpAccounts = declare[AccountsRequest, AccountsResponse](Route{Path: "/v1/accounts", Replay: ReplayIAM, NeedsChains: true})

// OpIAM calls Amazon's IAM API as the root of an account. The body has room for the longest document that IAM takes.
var OpIAM = declare[IAMRequest, IAMResponse](Route{Path: "/v1/iam", Parallel: 4, Replay: ReplayIAM, NeedsChains: true, MaxBody: 1 << 20})

// OpSimulate returns the decision that a request to S3 would get.
var OpSimulate = declare[SimulateRequest, Decision](Route{Path: "/v1/simulate", Parallel: 4, Replay: ReplayAllowed, NeedsChains: true})

// Access is the part of Cluster that concerns accounts, users and policies. Requests name an account by its name or its
// id. The default is the first account.
type Access interface {
	// Accounts adds, removes or lists accounts.
	Accounts(context.Context, Caller, AccountsRequest) (AccountsResponse, error)
	// Quotas sets, removes or lists the quotas of accounts and buckets.
	Quotas(context.Context, Caller, QuotasRequest) (QuotasResponse, error)
	// IAM calls Amazon's IAM API as the root of an account.
	IAM(context.Context, Caller, IAMRequest) (IAMResponse, error)
	// Rehearse returns the changes that IAM would refuse. It changes nothing.
	Rehearse(context.Context, RehearseRequest) (RehearseResponse, error)
	// KMS manages the encryption keys of accounts, and the root key.
	KMS(context.Context, Caller, KMSRequest) (KMSResponse, error)
	// Encrypt controls the background encryption of a bucket.
	Encrypt(context.Context, Caller, EncryptRequest) (EncryptJob, error)
	// Simulate returns the decision that a request to S3 would get.
	Simulate(context.Context, SimulateRequest) (Decision, error)
}

// Caller is the sender of a request, for the audit log.
type Caller struct {
	AccessKey string
	// Addr is host:port.
	Addr string
	// ARN is empty for the first root.
	ARN string
}

// callerKey is the context key of the Caller.
type callerKey struct{}

func callerOf(ctx context.Context) Caller {
	by, _ := ctx.Value(callerKey{}).(Caller)
	return by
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

func (a *API) accounts(ctx context.Context, _ string, body []byte) (any, error) {
	var in AccountsRequest
	if err := decodeStrict(body, &in); err != nil {
		return nil, err
	}
	switch in.Action {
	case ListAccounts, ShowAccount, FindKey, DisableOwnerKeys:
	case AddAccount, RemoveAccount, DisableAccountKeys:
		if in.Account == "" {
			return nil, fail(http.StatusBadRequest, "bad_request", "account is required")
		}
	default:
		return nil, fail(http.StatusBadRequest, "bad_request", "unknown action %.20q: want list, show, add, remove, find-key, disable-keys or disable-owner-keys", in.Action)
	}
	return a.cfg.Cluster.Accounts(ctx, callerOf(ctx), in)
}

func (a *API) iam(ctx context.Context, _ string, body []byte) (any, error) {
	var in IAMRequest
	if err := decodeStrict(body, &in); err != nil {
		return nil, err
	}
	if in.Action == "" {
		return nil, fail(http.StatusBadRequest, "bad_request", "action is required")
	}
	return a.cfg.Cluster.IAM(ctx, callerOf(ctx), in)
}

// Validate returns an error if the request is malformed.
func (r SimulateRequest) Validate() error {
	for key := range r.Context {
		if err := policy.CheckKey(key); err != nil {
			return fail(http.StatusBadRequest, "bad_request", "%v; examples are s3:prefix and aws:SourceIp", err)
		}
	}
	switch action := strings.ToLower(r.Action); {
	case !strings.HasPrefix(action, "s3:") || strings.ContainsAny(r.Action, "*?"):
		return fail(http.StatusBadRequest, "bad_request", "invalid action %.70q: want a single action of S3, such as s3:GetObject", r.Action)
	case len(r.Key) > maxKey:
		return fail(http.StatusBadRequest, "bad_request", "a key has at most %d bytes", maxKey)
	case policy.IsBucketAction(action) && r.Key != "":
		return fail(http.StatusBadRequest, "bad_request", "%.70s takes no key; the prefix of a listing is the condition key s3:prefix", r.Action)
	case policy.IsObjectAction(action) && r.Key == "":
		return fail(http.StatusBadRequest, "bad_request", "%.70s needs a bucket and a key", r.Action)
	case r.Bucket == "" && action == "s3:listallmybuckets":
		return nil
	}
	return CheckBucketNames(r.Bucket)
}

func (a *API) simulate(ctx context.Context, _ string, body []byte) (any, error) {
	var in SimulateRequest
	if err := decodeStrict(body, &in); err != nil {
		return nil, err
	}
	if err := in.Validate(); err != nil {
		return nil, err
	}
	return a.cfg.Cluster.Simulate(ctx, in)
}
