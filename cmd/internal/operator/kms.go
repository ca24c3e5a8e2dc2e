package operator

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"catena/cmd/internal/admin"
	"catena/s3api/audit"
	"catena/s3api/iam"
	"catena/s3api/kms"
	"catena/s3api/policy"
	"catena/s3api/s3err"
)

// KMS implements admin.Cluster.
func (o *Operator) KMS(ctx context.Context, by admin.Caller, in admin.KMSRequest) (out admin.KMSResponse, err error) {
	out.Keys = []admin.KMSKey{}
	if srv := o.server.Load(); srv != nil && in.Action == admin.KMSStatus { // a master can answer this too
		out.Status = srv.rootKeyStatus(ctx)
		srv.addEncryptJobs(ctx, out.Status)
		return out, nil
	}
	a, err := o.accessAdmin()
	if err != nil {
		return out, err
	}
	e := a.newKMSEntry(by, in.Action)
	switch in.Action {
	case admin.KMSList:
		out.Keys, err = a.listKMSKeys(ctx, in.Account)
	case admin.KMSRewrap:
		if err = a.srv.rewrap(ctx, in); err == nil {
			out.Status = a.srv.rootKeyStatus(ctx)
		}
	default:
		var key admin.KMSKey
		key, err = a.changeKMSKey(ctx, in)
		out.Keys, e.Resource = append(out.Keys, key), key.ARN
	}
	return out, a.finishKMS(e, err)
}

func (a accessAdmin) newKMSEntry(by admin.Caller, action string) *audit.Entry {
	e := a.newEntry(by, "AdminKMS")
	e.Verdict = audit.NewVerdict("kms:"+action, "", policy.Decision{Effect: policy.Allow, Reason: "the first root manages all encryption keys"})
	return e
}

// finishKMS is like finish, and also handles refusals and the errors of package kms.
func (a accessAdmin) finishKMS(e *audit.Entry, err error) error {
	_, isRefused := errors.AsType[*admin.Refusal](err)
	refusals := []error{kms.ErrInvalidName, kms.ErrNotFound, kms.ErrExists, kms.ErrDisabled, kms.ErrForeign, kms.ErrNeedsUpgrade, kms.ErrUnavailable}
	if !isRefused && !slices.ContainsFunc(refusals, func(kind error) bool { return errors.Is(err, kind) }) {
		return a.finish(e, err)
	}
	_ = a.finish(e, s3err.New(s3err.InvalidRequest)) // err has the better text
	return &admin.Refusal{Reason: err.Error()}
}

func (a accessAdmin) listKMSKeys(ctx context.Context, only string) ([]admin.KMSKey, error) {
	wanted, err := a.findAccount(ctx, only)
	if err != nil {
		return nil, err
	}
	accounts, err := a.Directory.Accounts(ctx)
	if err != nil {
		return nil, err
	}
	names := map[string]string{}
	for _, account := range accounts {
		names[account.ID] = account.Name
	}
	all, err := a.srv.Keyring.List(ctx)
	out := []admin.KMSKey{}
	for _, info := range all {
		if only == "" || info.Account == wanted.ID {
			out = append(out, a.kmsKeyOf(cmp.Or(names[info.Account], info.Account), info))
		}
	}
	return out, err
}

func (a accessAdmin) kmsKeyOf(account string, info kms.Info) admin.KMSKey {
	return admin.KMSKey{
		Account: account, Name: info.Name, ARN: info.ARN(a.srv.Config.Region),
		Versions: info.Versions, Created: info.Created, Rotated: info.Rotated, Disabled: info.Disabled,
	}
}

// parseKMSKey is like kms.Parse, but the operator may also name the key of SSE-S3.
func (a accessAdmin) parseKMSKey(account iam.Account, id string) (kms.Key, error) {
	if key := (kms.Key{Account: account.ID, Name: kms.S3Key}); id == key.Name || id == key.ARN(a.srv.Config.Region) {
		return key, nil
	}
	return kms.Parse(account.ID, id)
}

func (a accessAdmin) changeKMSKey(ctx context.Context, in admin.KMSRequest) (admin.KMSKey, error) {
	account, err := a.findAccount(ctx, in.Account)
	if err != nil {
		return admin.KMSKey{}, err
	}
	key, err := a.parseKMSKey(account, in.Name)
	if err != nil {
		return admin.KMSKey{}, err
	}
	var info kms.Info
	switch ring := a.srv.Keyring; in.Action {
	case admin.KMSCreate, admin.KMSEnsure:
		if info, err = ring.Create(ctx, key); in.Action == admin.KMSEnsure && errors.Is(err, kms.ErrExists) {
			err = nil
		}
	case admin.KMSRotate:
		info, err = ring.Rotate(ctx, key)
	default:
		info, err = ring.SetDisabled(ctx, key, in.Action == admin.KMSDisable)
	}
	info.Key = key // the audit log names it after a failure too
	return a.kmsKeyOf(account.Name, info), err
}
