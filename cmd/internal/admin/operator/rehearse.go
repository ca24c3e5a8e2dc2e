package operator

import (
	"context"
	"net/url"

	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/iam"
	"catena/s3api/iam/query"
	"catena/s3api/s3err"
)

func init() { bind(adminapi.OpRehearse, (*Operator).Rehearse) }

// Rehearse handles adminapi.OpRehearse. It runs the code of the real changes, so it knows all their limits.
func (o *Operator) Rehearse(ctx context.Context, in adminapi.RehearseRequest) (out adminapi.RehearseResponse, err error) {
	a, err := o.accessAdmin()
	if err != nil {
		return out, err
	}
	account, err := a.findAccount(ctx, in.Account)
	if err != nil {
		return out, accessError(err)
	}
	state, err := a.Directory.Latest(ctx)
	if err != nil {
		return out, accessError(err)
	}
	for i, change := range in.Changes {
		state, err = state.Rehearse(func(tx *iam.Tx) error { return a.rehearse(ctx, tx, account, change) })
		if ctx.Err() != nil {
			break
		}
		out.Checked++
		if refusal := s3err.From(err); refusal != nil {
			out.Refused = append(out.Refused, adminapi.RefusedChange{Index: i, Code: string(refusal.Code), Message: refusal.Message})
		}
	}
	return out, nil
}

func (a accessAdmin) rehearse(ctx context.Context, tx *iam.Tx, account iam.Account, change adminapi.IAMChange) error {
	if change.Bucket != "" {
		if e := tx.ByID(account.ID); e != nil && e.BucketQuotas[change.Bucket] == change.Quota {
			return nil
		}
		return tx.SetSpaceQuota(account.ID, change.Bucket, change.Quota)
	}
	return a.Query.Rehearse(ctx, tx, query.Call{AsRoot: account.ID, Params: callParams(change.Action, change.Params)})
}

func callParams(action string, params map[string]string) url.Values {
	values := url.Values{"Action": {action}}
	for name, value := range params {
		values.Add(name, value)
	}
	return values
}
