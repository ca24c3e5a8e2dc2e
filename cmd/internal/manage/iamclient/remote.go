package iamclient

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"catena/cmd/internal/manage/adminapi"
)

// Remote is a Client that uses the admin API.
type Remote struct {
	Client
	run     func(context.Context, func(context.Context, adminapi.Client) error) error
	account string
}

// Connect returns a client for an account, by name or id. The default is the first. run runs a request.
func Connect(run func(context.Context, func(context.Context, adminapi.Client) error) error, account string) Remote {
	r := Remote{run: run, account: account}
	r.Send = r.send
	r.CanonicalID = func(ctx context.Context) (string, error) {
		a, err := r.Account(ctx)
		return a.Canonical, err
	}
	r.DisableKeys = func(ctx context.Context, user string) (string, error) {
		a, err := r.onAccount(ctx, adminapi.AccountsRequest{Action: adminapi.DisableOwnerKeys, Account: account, User: user})
		return a.KeyOwner, err
	}
	return r
}

func (r Remote) send(ctx context.Context, action string, p params) (xml string, err error) {
	err = r.run(ctx, func(ctx context.Context, c adminapi.Client) error {
		out, err := adminapi.OpIAM.Call(ctx, c, adminapi.IAMRequest{Account: r.account, Action: action, Params: p})
		xml = out.XML
		return err
	})
	return xml, err
}

func (r Remote) onAccount(ctx context.Context, in adminapi.AccountsRequest) (account adminapi.Account, err error) {
	err = r.run(ctx, func(ctx context.Context, c adminapi.Client) error {
		out, err := adminapi.OpAccounts.Call(ctx, c, in)
		if len(out.Accounts) > 0 {
			account = out.Accounts[0]
		}
		return err
	})
	return account, err
}

// Account describes the client's account.
func (r Remote) Account(ctx context.Context) (adminapi.Account, error) {
	return r.onAccount(ctx, adminapi.AccountsRequest{Action: adminapi.ShowAccount, Account: r.account})
}

// KeyOwner returns the ARN of the user or root that has an access key in any account, or "".
func (r Remote) KeyOwner(ctx context.Context, id string) (string, error) {
	a, err := r.onAccount(ctx, adminapi.AccountsRequest{Action: adminapi.FindKey, AccessKey: id})
	if HasCode(err, "NoSuchEntity") {
		return "", nil
	}
	return a.KeyOwner, err
}

// HasCode reports whether err is a refusal of the admin API with one of IAM's error codes.
func HasCode(err error, codes ...string) bool {
	refusal, ok := errors.AsType[*adminapi.Refusal](err)
	return ok && slices.Contains(codes, cmp.Or(refusal.Cause, codeInText(refusal)))
}

// codeInText returns the code in a refusal of release 0.3 or earlier, which sends it only in front of the reason.
func codeInText(refusal *adminapi.Refusal) string {
	code, _, _ := strings.Cut(refusal.Reason, ":")
	return code
}
