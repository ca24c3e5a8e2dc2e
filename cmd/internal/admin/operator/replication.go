package operator

import (
	"context"
	"errors"

	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate"
	"catena/s3api/audit"
	"catena/s3api/policy"
	"catena/s3api/route"
	"catena/s3api/s3err"
)

func init() {
	bind(adminapi.OpAddReplication, (*Operator).AddReplication)
	bind(adminapi.OpReplications, (*Operator).Replications)
	bind(adminapi.OpChangeReplication, (*Operator).ChangeReplication)
	bind(adminapi.OpReplicationJob, (*Operator).ReplicationJob)
}

func (a accessAdmin) replication() *replicate.Service { return a.srv.Replication.Load() }

// AddReplication handles adminapi.OpAddReplication.
func (o *Operator) AddReplication(ctx context.Context, in adminapi.AddReplication) (adminapi.AddedReplication, error) {
	return o.putReplication(ctx, in, replicate.PutOptions{DryRun: in.DryRun, Keep: in.Keep})
}

func (o *Operator) putReplication(ctx context.Context, in adminapi.AddReplication, options replicate.PutOptions) (adminapi.AddedReplication, error) {
	a, err := o.accessAdmin()
	if err != nil {
		return adminapi.AddedReplication{}, err
	}
	out, err := a.replication().Put(ctx, replicate.Requested(in), in.SecretKey, options)
	r := &out.Replication
	added := adminapi.AddedReplication{
		ID: r.ID, Target: r.Target.URL(), IsCatena: r.Target.IsCatena, IsNew: out.IsNew, IsChanged: out.IsChanged, Changes: out.Changes, Notes: out.Notes,
		Held: out.HeldReason,
	}
	if options.DryRun || err == nil && !out.IsChanged {
		return added, bucketError(err)
	}
	return added, a.finishReplication(ctx, "add", in.Bucket, added.Target, err)
}

// Replications handles adminapi.OpReplications.
func (o *Operator) Replications(ctx context.Context, in adminapi.ReplicationsRequest) (adminapi.Replications, error) {
	a, err := o.accessAdmin()
	if err != nil {
		return adminapi.Replications{}, err
	}
	reports, err := a.replication().Reports(ctx, in.Bucket)
	if err != nil {
		return adminapi.Replications{}, bucketError(err)
	}
	a.addFilterWarnings(ctx, reports)
	replicas, err := a.Standby.Replicas(ctx, in.Bucket)
	return adminapi.Replications{Replications: reports, Replicas: replicas}, bucketError(err)
}

// ChangeReplication handles adminapi.OpChangeReplication.
func (o *Operator) ChangeReplication(ctx context.Context, in adminapi.ChangeReplication) (adminapi.ChangedReplication, error) {
	a, err := o.accessAdmin()
	if err != nil {
		return adminapi.ChangedReplication{}, err
	}
	r, err := a.replication().Find(ctx, in.Bucket, in.Target)
	if err != nil {
		return adminapi.ChangedReplication{}, bucketError(err)
	}
	var outcome replicate.PutResult
	switch {
	case in.Action == adminapi.ResyncReplication:
		outcome, err = a.replication().Resync(ctx, in.Bucket, r.ID)
	case in.Action == adminapi.RemoveReplication:
		err = a.replication().RemoveUnlessStandby(ctx, in.Bucket, r.ID)
	case in.Action == adminapi.ResumeReplication && in.Overwrite:
		err = a.replication().ResumeAndOverwrite(ctx, in.Bucket, r.ID)
	default:
		err = a.replication().SetPaused(ctx, in.Bucket, r.ID, in.Action == adminapi.PauseReplication)
	}
	out := adminapi.ChangedReplication{ID: r.ID, Target: r.Target.URL(), Notes: outcome.Notes}
	return out, a.finishReplication(ctx, in.Action, in.Bucket, out.Target, err)
}

// ReplicationJob handles adminapi.OpReplicationJob.
func (o *Operator) ReplicationJob(ctx context.Context, in adminapi.ReplicationJobRequest) (adminapi.ReplicationJob, error) {
	a, err := o.accessAdmin()
	if err != nil {
		return adminapi.ReplicationJob{}, err
	}
	job, err := a.replication().Job(ctx, in)
	if in.Action == adminapi.CopyBack && !in.DryRun {
		return job, a.finishReplication(ctx, in.Action, in.Bucket, job.Target, err)
	}
	return job, bucketError(err)
}

// finishReplication writes a change to the audit log and the server's log, and returns its error for the caller.
func (a accessAdmin) finishReplication(ctx context.Context, action, bucket, target string, err error) error {
	call := listener.CallOf(ctx)
	e := a.newEntry(call.Caller, "AdminReplication")
	e.Verdict = audit.NewVerdict("replication:"+action, route.ARN(bucket, ""), policy.Decision{Effect: policy.Allow, Reason: "the first root manages replication"})
	if err == nil {
		call.Info("replication changed", "action", action, "bucket", bucket, "target", target)
		return a.finish(e, nil)
	}
	err = bucketError(err)
	code := s3err.ServiceUnavailable
	if _, isRefused := errors.AsType[*adminapi.Refusal](err); isRefused {
		code = s3err.InvalidRequest
	}
	_ = a.finish(e, s3err.New(code)) // err has the better text
	return err
}
