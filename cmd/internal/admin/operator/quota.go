package operator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/chain"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/audit"
	"catena/s3api/iam"
	"catena/s3api/objects"
	"catena/s3api/policy"
	"catena/s3api/quota"
	"catena/s3api/s3err"
)

func init() { bind(adminapi.OpQuotas, (*Operator).Quotas) }

// A request measures measureConcurrency quotas at a time, for at most measureQuotasTimeout.
const (
	measureConcurrency   = 8
	measureQuotasTimeout = 5 * time.Second
)

// accountQuota is a quota with its account.
type accountQuota struct {
	account iam.Account
	bucket  string
	limit   int64
}

// Quotas handles adminapi.OpQuotas.
func (o *Operator) Quotas(ctx context.Context, in adminapi.QuotasRequest) (out adminapi.QuotasResponse, err error) {
	a, err := o.accessAdmin()
	if err != nil {
		return out, err
	}
	e := a.newEntry(listener.CallOf(ctx).Caller, "AdminQuotas")
	e.Verdict = audit.NewVerdict("quota:"+in.Action, "", policy.Decision{Effect: policy.Allow, Reason: "the first root manages all quotas"})
	e.Resource = a.quotaResource(ctx, in)
	var all []accountQuota
	switch in.Action {
	case adminapi.ListQuotas:
		all, err = a.listQuotas(ctx)
	case adminapi.SetQuota:
		all, err = a.setQuota(ctx, in)
	case adminapi.RemoveQuota:
		all, err = a.removeQuota(ctx, in)
	}
	if err == nil {
		out.Quotas = a.describeQuotas(ctx, all, in.Action != adminapi.RemoveQuota)
	}
	return out, a.finish(e, err)
}

// quotaResource returns the resource of a request for the audit log. An account that cannot be found appears as the request names it.
func (a accessAdmin) quotaResource(ctx context.Context, in adminapi.QuotasRequest) string {
	switch {
	case in.Bucket != "":
		return "arn:aws:s3:::" + in.Bucket
	case in.Account == "":
		return ""
	}
	account, err := a.findAccount(ctx, in.Account)
	if err != nil {
		return in.Account
	}
	return iam.RootARN(account.ID)
}

// listQuotas returns all quotas. That of an account precedes those of its buckets.
func (a accessAdmin) listQuotas(ctx context.Context) (all []accountQuota, err error) {
	s, err := a.Directory.Latest(ctx)
	if err != nil {
		return nil, err
	}
	for _, e := range s.List(iam.KindAccount, "", "") {
		account := iam.Account{ID: e.ID, Canonical: e.Canonical, Name: e.Name}
		if e.SpaceQuota > 0 {
			all = append(all, accountQuota{account, "", e.SpaceQuota})
		}
		for _, bucket := range slices.Sorted(maps.Keys(e.BucketQuotas)) {
			all = append(all, accountQuota{account, bucket, e.BucketQuotas[bucket]})
		}
	}
	return all, nil
}

func (a accessAdmin) setQuota(ctx context.Context, in adminapi.QuotasRequest) (_ []accountQuota, err error) {
	if m := a.srv.Map(); m == nil || m.Feature < chain.FeatureQuotas {
		return nil, s3err.NewMessage(s3err.NotImplemented,
			fmt.Sprintf("Quotas need feature level %d. Update all servers and run `catena upgrade`.", chain.FeatureQuotas))
	}
	if in.Bucket != "" {
		if in.Account, err = a.ownerOf(ctx, in.Bucket); err != nil {
			return nil, err
		}
	}
	account, err := a.findAccount(ctx, in.Account)
	if err != nil {
		return nil, err
	}
	err = a.Directory.Update(ctx, nil, func(tx *iam.Tx) error { return tx.SetSpaceQuota(account.ID, in.Bucket, in.Limit) })
	return []accountQuota{{account, in.Bucket, in.Limit}}, err
}

// ownerOf returns the id of the account that owns a bucket.
func (a accessAdmin) ownerOf(ctx context.Context, bucket string) (string, error) {
	b, err := a.srv.Backend.Bucket(ctx, bucket)
	switch {
	case err == nil:
		return iam.AccountID(b.Owner), nil
	case objects.KindOf(err) == objects.KindNoSuchBucket:
		return "", s3err.NewMessage(s3err.NoSuchBucket, "There is no bucket "+bucket+". See `catena du`.")
	}
	return "", s3err.New(s3err.ServiceUnavailable).WithCause(err)
}

// removeQuota looks for a bucket's quota in all accounts, because the bucket may no longer exist.
func (a accessAdmin) removeQuota(ctx context.Context, in adminapi.QuotasRequest) ([]accountQuota, error) {
	all, err := a.listQuotas(ctx)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(q accountQuota) bool {
		return q.bucket != in.Bucket || in.Account != "" && q.account.Name != in.Account && q.account.ID != in.Account
	})
	if len(all) == 0 {
		return nil, iam.Errorf(iam.NoSuchEntity, "There is no such quota. See `catena quota list`.")
	}
	return all, a.Directory.Update(ctx, nil, func(tx *iam.Tx) error {
		for _, q := range all {
			if err := tx.SetSpaceQuota(q.account.ID, q.bucket, 0); err != nil {
				return err
			}
		}
		return nil
	})
}

func (a accessAdmin) describeQuotas(ctx context.Context, all []accountQuota, measure bool) []adminapi.Quota {
	ctx, cancel := context.WithTimeout(ctx, measureQuotasTimeout)
	defer cancel()
	out := make([]adminapi.Quota, len(all))
	var g errgroup.Group
	g.SetLimit(measureConcurrency)
	for i, q := range all {
		out[i] = adminapi.Quota{Account: q.account.Name, Bucket: q.bucket, Limit: q.limit}
		if measure {
			g.Go(func() error {
				if size, err := a.measureQuota(ctx, q); err != nil {
					out[i].Error = err.Error()
				} else {
					out[i].Used, out[i].Uploads = &size.Stored, size.Uploads
				}
				return nil
			})
		}
	}
	_ = g.Wait() // each quota has its own error
	return out
}

// measureQuota returns the bytes that count for a quota. Its error is a message for the operator.
func (a accessAdmin) measureQuota(ctx context.Context, q accountQuota) (quota.Size, error) {
	if q.bucket != "" {
		if owner, err := a.ownerOf(ctx, q.bucket); s3err.Is(err, s3err.NoSuchBucket) || err == nil && owner != q.account.ID {
			return quota.Size{}, errors.New("the account has no such bucket; the quota applies if it creates one")
		}
	}
	size, err := quota.Measure(ctx, a.srv.Backend, quota.Scope{Owner: q.account.Canonical, Bucket: q.bucket})
	switch {
	case err == nil:
		return size, nil
	case ctx.Err() != nil:
		return quota.Size{}, errors.New("not measured in time; `catena du` counts the buckets, or says why it cannot")
	}
	return quota.Size{}, fmt.Errorf("%w; see `catena status`", err)
}

// MeasureBucketQuota returns the quota that applies to a bucket. Its Limit is 0 if there is none. Unlike Quotas, it measures no
// other bucket and writes no audit entry, so that a page can show it to the bucket's users.
func (o *Operator) MeasureBucketQuota(ctx context.Context, bucket string) (adminapi.Quota, error) {
	a, err := o.accessAdmin()
	if err != nil {
		return adminapi.Quota{}, err
	}
	owner, err := a.ownerOf(ctx, bucket)
	if err != nil {
		return adminapi.Quota{}, err
	}
	all, err := a.listQuotas(ctx)
	own := slices.DeleteFunc(all, func(q accountQuota) bool { return q.bucket != bucket || q.account.ID != owner })
	if len(own) == 0 {
		return adminapi.Quota{}, err
	}
	return a.describeQuotas(ctx, own, true)[0], nil
}
