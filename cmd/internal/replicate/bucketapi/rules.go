package bucketapi

import (
	"context"
	"errors"
	"log/slog"
	"reflect"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/minio/mc"
	"catena/cmd/internal/replicate"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

// API implements s3api.Replications and mc.Remotes. All fields are required.
type API struct {
	Service *replicate.Service
	Backend objects.Backend
	Logger  *slog.Logger
}

// Rules implements s3api.Replications.
func (a API) Rules(ctx context.Context, bucket objects.Bucket) (s3xml.Replication, error) {
	targets, err := a.Service.Targets(ctx, bucket)
	return join(describe(targets)), err
}

// PutRules implements s3api.Replications. It validates the whole document first, and then changes one target after the other.
func (a API) PutRules(ctx context.Context, bucket objects.Bucket, x s3xml.Replication) error {
	if err := a.Service.CheckSource(bucket); err != nil && len(x.Rules) > 0 {
		return explain(err)
	}
	targets, err := a.Service.Targets(ctx, bucket)
	if err != nil {
		return err
	}
	byTarget, err := divide(x, targets)
	if err != nil {
		return err
	}
	for i, old := range describe(targets) {
		// Otherwise, a stolen key of an application could destroy the copy along with the bucket.
		if rules := byTarget[i].rules(); rules.HasDeletes() && !reflect.DeepEqual(rules, old.rules()) && !mc.MayManageRemotes(ctx) {
			return s3err.NewMessage(s3err.AccessDenied,
				"Only an operator can add or change rules for a target with DeleteReplication. That needs catena:ManageCluster or admin:SetBucketTarget.")
		}
	}
	for i, t := range targets {
		if len(t.Rules)+len(byTarget[i].doc.Rules) == 0 {
			continue
		}
		if err := a.Service.WriteRules(ctx, t, byTarget[i].rules(), byTarget[i].clientDocument()); err != nil {
			return explain(err)
		}
		a.Logger.Info("a client has set the rules of a replication", "bucket", t.Bucket, "target", t.Target.URL(), "enabled", len(byTarget[i].rules().Enabled()))
	}
	return nil
}

// State implements s3api.Replications.
func (a API) State(bucket objects.BucketID, info *objects.Info, isCurrent func() bool) objects.Replication {
	return a.Service.State(bucket, info, isCurrent)
}

// explain converts a refusal of the service.
func explain(err error) error {
	if refusal, ok := errors.AsType[*adminapi.Refusal](err); ok {
		return s3err.NewMessage(s3err.InvalidRequest, refusal.Reason)
	}
	return err
}
