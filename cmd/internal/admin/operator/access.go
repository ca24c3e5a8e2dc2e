package operator

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/events/notify"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/people"
	"catena/cmd/internal/replicate/standby"
	"catena/s3api/access"
	"catena/s3api/audit"
	"catena/s3api/iam"
	"catena/s3api/iam/query"
	"catena/s3api/objects"
	"catena/s3api/policy"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
)

func init() {
	bind(adminapi.OpAccounts, (*Operator).Accounts)
	bind(adminapi.OpIAM, (*Operator).IAM)
	bind(adminapi.OpSimulate, (*Operator).Simulate)
}

// accessAdmin answers the admin API's requests about accounts, users and policies.
type accessAdmin struct {
	*Access
	srv *Server
}

func (o *Operator) accessAdmin() (accessAdmin, error) {
	srv := o.server.Load()
	switch {
	case srv != nil && !srv.has(chain.RoleGateway):
		return accessAdmin{}, &adminapi.Refusal{Reason: noGateway}
	case srv == nil || srv.Access.Load() == nil:
		return accessAdmin{}, adminapi.Temporary(errors.New("the gateway has not started yet: try again in a moment, or see `catena status`"))
	}
	return accessAdmin{srv.Access.Load(), srv}, nil
}

// Accounts handles adminapi.OpAccounts.
func (o *Operator) Accounts(ctx context.Context, in adminapi.AccountsRequest) (out adminapi.AccountsResponse, err error) {
	a, err := o.accessAdmin()
	if err != nil {
		return out, err
	}
	e := a.newEntry(listener.CallOf(ctx).Caller, "AdminAccounts")
	e.Verdict = audit.NewVerdict("account:"+in.Action, "", policy.Decision{Effect: policy.Allow, Reason: "the first root manages all accounts"})
	if in.Action == adminapi.ListAccounts {
		all, err := a.Directory.Accounts(ctx)
		for _, account := range all {
			out.Accounts = append(out.Accounts, accountOf(account, iam.Key{}))
		}
		return out, a.finish(e, err)
	}
	account, err := a.actOnAccount(ctx, in)
	if err == nil && in.Action == adminapi.AddAccount {
		e.IssuedKey = account.AccessKey
	}
	if account.ID != "" {
		e.Resource = cmp.Or(account.KeyOwner, iam.RootARN(account.ID))
	}
	return adminapi.AccountsResponse{Accounts: []adminapi.Account{account}}, a.finish(e, err)
}

func accountOf(a iam.Account, k iam.Key) adminapi.Account {
	return adminapi.Account{Name: a.Name, ID: a.ID, Canonical: a.Canonical, AccessKey: k.ID, SecretKey: k.Secret}
}

func (a accessAdmin) actOnAccount(ctx context.Context, in adminapi.AccountsRequest) (adminapi.Account, error) {
	switch in.Action {
	case adminapi.AddAccount:
		account, key, err := a.Directory.CreateAccount(ctx, in.Account)
		return accountOf(account, key), err
	case adminapi.FindKey:
		return a.findKey(ctx, in.AccessKey)
	}
	account, err := a.findAccount(ctx, in.Account)
	out := accountOf(account, iam.Key{})
	switch {
	case err != nil:
	case in.Action == adminapi.RemoveAccount:
		err = a.removeAccount(ctx, account)
	case in.Action == adminapi.DisableAccountKeys:
		err = a.disableAccountKeys(ctx, account)
	case in.Action == adminapi.DisableOwnerKeys:
		out.KeyOwner, err = a.disableOwnerKeys(ctx, account, in.User)
	case in.WithBuckets:
		out.Buckets, err = a.bucketsOf(ctx, account)
	}
	return out, err
}

func (a accessAdmin) disableAccountKeys(ctx context.Context, account iam.Account) error {
	if m := a.srv.Map(); m == nil || m.Feature < chain.FeatureDisableKeys {
		return s3err.NewMessage(s3err.NotImplemented, fmt.Sprintf("Nothing was disabled: this needs feature level %d. Update all servers and run "+
			"`catena upgrade`, or run `catena key disable-all` for each user and the root.", chain.FeatureDisableKeys))
	}
	return a.Directory.Update(ctx, nil, func(tx *iam.Tx) error { return tx.DisableAccountKeys(account.ID) })
}

// disableOwnerKeys disables the keys of a user or root, and returns its ARN.
func (a accessAdmin) disableOwnerKeys(ctx context.Context, account iam.Account, user string) (arn string, err error) {
	err = a.Directory.Update(ctx, nil, func(tx *iam.Tx) error {
		owner, err := tx.DisableKeys(account.ID, user)
		if err == nil {
			arn = owner.ARN()
		}
		return err
	})
	return arn, err
}

func (a accessAdmin) bucketsOf(ctx context.Context, account iam.Account) (names []string, err error) {
	list := objects.ListBuckets{Owner: account.Canonical, Max: 1000}
	for {
		page, err := a.srv.Backend.ListBuckets(ctx, list)
		if err != nil {
			return nil, s3err.New(s3err.ServiceUnavailable).WithCause(err)
		}
		for _, b := range page.Buckets {
			names = append(names, b.Name)
		}
		if page.Next == "" {
			return names, nil
		}
		list.After = page.Next
	}
}

// findKey returns the account and the owner of an access key. The error omits the key, which may be a secret given by mistake.
func (a accessAdmin) findKey(ctx context.Context, accessKey string) (adminapi.Account, error) {
	s, err := a.Directory.Latest(ctx)
	if err != nil {
		return adminapi.Account{}, err
	}
	owner := s.ByKey(accessKey)
	if owner == nil {
		return adminapi.Account{}, iam.Errorf(iam.NoSuchEntity, "No user or root has this access key. Temporary keys are not stored: the audit log names their principal. "+
			"If a thief has replaced the key, see `catena key disable-all --help`.")
	}
	account, err := a.findAccount(ctx, owner.Account)
	out := accountOf(account, iam.Key{})
	out.KeyOwner = owner.ARN()
	return out, err
}

func (a accessAdmin) firstAccount() iam.Account {
	first, _ := a.Directory.Account(a.srv.Keys.FirstAccount()) // always exists
	return first
}

// findAccount returns the account with a name or an id. The default is the first account.
func (a accessAdmin) findAccount(ctx context.Context, name string) (iam.Account, error) {
	if name == "" {
		return a.firstAccount(), nil
	}
	all, err := a.Directory.Accounts(ctx)
	if err != nil {
		return iam.Account{}, err
	}
	i := slices.IndexFunc(all, func(a iam.Account) bool { return a.Name == name || a.ID == name })
	if i < 0 {
		return iam.Account{}, iam.Errorf(iam.NoSuchEntity, "There is no account %.70q. See `catena account list`.", name)
	}
	return all[i], nil
}

// removeAccount refuses an account with buckets, because they would be left without an owner. The check is not atomic with the
// removal.
func (a accessAdmin) removeAccount(ctx context.Context, account iam.Account) error {
	if account.Canonical == "" { // undecodable record: its buckets are already orphaned
		return a.Directory.DeleteAccount(ctx, account.ID)
	}
	page, err := a.srv.Backend.ListBuckets(ctx, objects.ListBuckets{Owner: account.Canonical, Max: 1})
	if err != nil {
		return s3err.New(s3err.ServiceUnavailable).WithCause(err)
	}
	if len(page.Buckets) > 0 && account != a.firstAccount() { // DeleteAccount has a better reason for the first account
		return iam.Errorf(iam.DeleteConflict, "Account %s still owns buckets, such as %s. Delete them first.", account.Name, page.Buckets[0].Name)
	}
	return a.Directory.DeleteAccount(ctx, account.ID)
}

// IAM handles adminapi.OpIAM.
func (o *Operator) IAM(ctx context.Context, in adminapi.IAMRequest) (out adminapi.IAMResponse, err error) {
	a, err := o.accessAdmin()
	if err != nil {
		return out, err
	}
	e := a.newEntry(listener.CallOf(ctx).Caller, "AdminIAM")
	account, err := a.findAccount(ctx, in.Account)
	if err != nil {
		return out, a.finish(e, err)
	}
	res, err := a.Query.Do(ctx, query.Call{AsRoot: account.ID, Params: callParams(in.Action, in.Params), RequestID: e.RequestID})
	res.Describe(e)
	e.Sent = int64(len(res.Body))
	return adminapi.IAMResponse{XML: string(res.Body)}, a.finish(e, err)
}

// AuditRejection is listener.APIConfig.OnRejection.
func (o *Operator) AuditRejection(r listener.Rejection) {
	a, err := o.accessAdmin()
	if err != nil { // only a gateway has an audit log
		return
	}
	e := a.newEntry(adminapi.Caller{Addr: r.Addr}, "Admin")
	e.Principal, e.Credential = audit.Unknown, a.Directory.Trace(r.Claim)
	e.Resource, e.Status, e.Error = r.Path, r.Status, r.Code
	a.Audit.Add(e)
}

// newEntry begins a line of the audit log. The principal is the caller, even if it acts in another account.
func (a accessAdmin) newEntry(by adminapi.Caller, operation string) *audit.Entry {
	host, _, _ := net.SplitHostPort(by.Addr)
	return &audit.Entry{
		Time: time.Now().UTC(), RequestID: rand.Text(), Remote: host, Principal: cmp.Or(by.ARN, iam.RootARN(a.firstAccount().ID)),
		Credential: audit.Credential{AccessKey: by.AccessKey},
		Operation:  operation, Verdict: audit.Verdict{Decision: audit.NoDecision}, Status: http.StatusOK,
	}
}

// finish writes the entry with the outcome of its request, and returns the error for the client.
func (a accessAdmin) finish(e *audit.Entry, err error) error {
	if failure := s3err.From(err); failure != nil {
		e.Status, e.Error = failure.Status, string(failure.Code)
	}
	a.Audit.Add(e)
	return accessError(err)
}

// finishChange is like finish, and records a refusal as an invalid request.
func (a accessAdmin) finishChange(e *audit.Entry, err error) error {
	if _, isRefused := errors.AsType[*adminapi.Refusal](err); isRefused {
		_ = a.finish(e, s3err.New(s3err.InvalidRequest)) // err has the better text
		return err
	}
	return a.finish(e, err)
}

// Simulate handles adminapi.OpSimulate.
func (o *Operator) Simulate(ctx context.Context, in adminapi.SimulateRequest) (adminapi.Decision, error) {
	a, err := o.accessAdmin()
	if err != nil {
		return adminapi.Decision{}, err
	}
	id, err := a.identityOf(ctx, in.Principal)
	if err != nil {
		return adminapi.Decision{}, accessError(err)
	}
	d, err := a.Authorizer.Simulate(ctx, access.Simulation{Identity: id, Action: in.Action, Bucket: in.Bucket, Key: in.Key, Keys: in.Context})
	out := adminapi.Decision{Effect: d.Effect.String(), Reason: d.Reason, Policy: d.Policy, Statement: d.Statement, Sid: d.Sid, LacksIdentityAllow: d.LacksIdentityAllow}
	if err == nil && in.Bucket != "" {
		_, err := a.srv.Backend.Bucket(ctx, in.Bucket)
		out.BucketMissing = objects.KindOf(err) == objects.KindNoSuchBucket
	}
	return out, accessError(err)
}

// identityOf returns the rights of a principal, including changes that another gateway has just made.
func (a accessAdmin) identityOf(ctx context.Context, arn string) (*iam.Identity, error) {
	if arn == "" {
		return a.Directory.Identify(ctx, sigv4.Principal{Anonymous: true})
	}
	snapshot, err := a.Directory.Latest(ctx)
	if err != nil {
		return nil, err
	}
	return snapshot.IdentityOf(arn)
}

// accessError converts errors of IAM and of the backend to those of package adminapi.
func accessError(err error) error {
	switch e, ok := errors.AsType[*s3err.Error](err); {
	case !ok:
		return bucketError(err)
	case e.Status == http.StatusServiceUnavailable:
		return adminapi.Temporary(fmt.Errorf("the system tablet, which has the users, is not available; see `catena status`: %w", err))
	case e.Status == http.StatusInternalServerError:
		return err
	default:
		return &adminapi.Refusal{Cause: string(e.Code), Reason: string(e.Code) + ": " + e.Message}
	}
}

// Access are the parts of a running gateway that the admin API uses.
type Access struct {
	Directory  *iam.Directory
	Query      *query.Service
	Authorizer *access.Authorizer
	// Audit is nil if there is neither a file nor a webhook for it.
	Audit *audit.Log
	// AuditWebhooks returns the state of those webhooks.
	AuditWebhooks func() []adminapi.AuditWebhook
	// Events has the targets of events, and the rules of buckets.
	Events *notify.Service
	// Standby receives replicas, and manages this cluster as one of two sites.
	Standby *standby.Service
	// People signs people in through LDAP or OpenID.
	People *people.Service
}
