package operator

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/audit"
	"catena/s3api/iam"
	"catena/s3api/kms"
	"catena/s3api/policy"
	"catena/s3api/s3err"
)

func init() { bind(adminapi.OpKMS, (*Operator).KMS) }

// KMS handles adminapi.OpKMS.
func (o *Operator) KMS(ctx context.Context, in adminapi.KMSRequest) (out adminapi.KMSResponse, err error) {
	out.Keys = []adminapi.KMSKey{}
	if srv := o.server.Load(); srv != nil && in.Action == adminapi.KMSStatus { // a master can answer this too
		out.Status = srv.rootKeyStatus(ctx)
		srv.addEncryptJobs(ctx, out.Status)
		return out, nil
	}
	a, err := o.accessAdmin()
	if err != nil {
		return out, err
	}
	e := a.newKMSEntry(listener.CallOf(ctx).Caller, in.Action)
	switch in.Action {
	case adminapi.KMSList:
		out.Keys, err = a.listKMSKeys(ctx, in.Account)
	case adminapi.KMSRewrap:
		if err = a.srv.rewrap(ctx, in); err == nil {
			out.Status = a.srv.rootKeyStatus(ctx)
		}
	default:
		var key adminapi.KMSKey
		key, err = a.changeKMSKey(ctx, in)
		out.Keys, e.Resource = append(out.Keys, key), key.ARN
	}
	err = a.finishKMS(e, err)
	if err == nil && in.Action != adminapi.KMSList && in.Action != adminapi.KMSStatus {
		listener.CallOf(ctx).Info("encryption keys changed", "action", in.Action, "account", in.Account, "key", in.Name)
	}
	return out, err
}

func (a accessAdmin) newKMSEntry(by adminapi.Caller, action string) *audit.Entry {
	e := a.newEntry(by, "AdminKMS")
	e.Verdict = audit.NewVerdict("kms:"+action, "", policy.Decision{Effect: policy.Allow, Reason: "the first root manages all encryption keys"})
	return e
}

// finishKMS is like finish, and also handles refusals and the errors of package kms.
func (a accessAdmin) finishKMS(e *audit.Entry, err error) error {
	_, isRefused := errors.AsType[*adminapi.Refusal](err)
	refusals := []error{kms.ErrInvalidName, kms.ErrNotFound, kms.ErrExists, kms.ErrDisabled, kms.ErrForeign, kms.ErrNeedsUpgrade, kms.ErrUnavailable}
	if !isRefused && !slices.ContainsFunc(refusals, func(kind error) bool { return errors.Is(err, kind) }) {
		return a.finish(e, err)
	}
	_ = a.finish(e, s3err.New(s3err.InvalidRequest)) // err has the better text
	return &adminapi.Refusal{Reason: err.Error()}
}

func (a accessAdmin) listKMSKeys(ctx context.Context, only string) ([]adminapi.KMSKey, error) {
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
	out := []adminapi.KMSKey{}
	for _, info := range all {
		if only == "" || info.Account == wanted.ID {
			out = append(out, a.kmsKeyOf(cmp.Or(names[info.Account], info.Account), info))
		}
	}
	return out, err
}

func (a accessAdmin) kmsKeyOf(account string, info kms.Info) adminapi.KMSKey {
	return adminapi.KMSKey{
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

func (a accessAdmin) changeKMSKey(ctx context.Context, in adminapi.KMSRequest) (adminapi.KMSKey, error) {
	account, err := a.findAccount(ctx, in.Account)
	if err != nil {
		return adminapi.KMSKey{}, err
	}
	key, err := a.parseKMSKey(account, in.Name)
	if err != nil {
		return adminapi.KMSKey{}, err
	}
	var info kms.Info
	switch ring := a.srv.Keyring; in.Action {
	case adminapi.KMSCreate, adminapi.KMSEnsure:
		if info, err = ring.Create(ctx, key); in.Action == adminapi.KMSEnsure && errors.Is(err, kms.ErrExists) {
			err = nil
		}
	case adminapi.KMSRotate:
		info, err = ring.Rotate(ctx, key)
	default:
		info, err = ring.SetDisabled(ctx, key, in.Action == adminapi.KMSDisable)
	}
	info.Key = key // the audit log names it after a failure too
	return a.kmsKeyOf(account.Name, info), err
}
