package s3api

import (
	"context"

	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

// Replications keeps the rules that copy buckets to targets. Its errors are *s3err.Error or those of a Backend.
// It is not for other modules, and may change in any release.
type Replications interface {
	// Rules returns the rules of a bucket.
	Rules(context.Context, objects.Bucket) (s3xml.Replication, error)
	// PutRules validates and replaces them. A document without rules removes all.
	PutRules(context.Context, objects.Bucket, s3xml.Replication) error
	// State refines info.Replication, for which the index has seen only the prefixes of the rules. It does no I/O except through
	// isCurrent, which reports whether the version is the newest of its key.
	State(bucket objects.BucketID, info *objects.Info, isCurrent func() bool) objects.Replication
}

// noReplications is the default of Config.Replications.
type noReplications struct{}

func (noReplications) Rules(context.Context, objects.Bucket) (s3xml.Replication, error) {
	return s3xml.Replication{}, nil
}

func (noReplications) PutRules(_ context.Context, _ objects.Bucket, x s3xml.Replication) error {
	if len(x.Rules) > 0 {
		return s3err.NewMessage(s3err.InvalidArgument, "This store has no targets for replication.")
	}
	return nil
}

func (noReplications) State(objects.BucketID, *objects.Info, func() bool) objects.Replication {
	return objects.NotReplicated
}

// replicationRules serves the replication rules of buckets, and reports the state of their copies in the responses to reads.
type replicationRules struct {
	backend objects.Backend
	docs    *documents
	store   Replications
}

func (p *replicationRules) getReplication(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	bucket, err := p.backend.Bucket(ctx, req.Bucket)
	if err != nil {
		return nil, backendError(req, err)
	}
	x, err := p.store.Rules(objects.WithGuard(ctx, nil), bucket)
	if err != nil {
		return nil, backendError(req, err)
	}
	if len(x.Rules) == 0 {
		return notSet(req)
	}
	return edge.XML(200, x.AppendXML(nil)), nil
}

func (p *replicationRules) putReplication(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	x, err := decodeBody(ctx, p.docs, req, s3xml.DecodeReplication)
	if err != nil {
		return nil, err
	}
	return p.writeReplication(ctx, req, x)
}

// deleteReplication answers with 200, where Amazon has 204. MinIO's SDK accepts only that, and Amazon's accept both.
func (p *replicationRules) deleteReplication(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	return p.writeReplication(ctx, req, s3xml.Replication{})
}

// writeReplication checks the guard itself, because the rules are stored outside the bucket, under its id.
func (p *replicationRules) writeReplication(ctx context.Context, req *edge.Request, x s3xml.Replication) (*edge.Response, error) {
	bucket, err := p.backend.Bucket(ctx, req.Bucket)
	if err != nil {
		return nil, backendError(req, err)
	}
	if err := objects.GuardOf(ctx).CheckWrite(ctx, bucket.Name, bucket.ID); err != nil {
		return nil, backendError(req, err)
	}
	if err := p.store.PutRules(objects.WithGuard(ctx, nil), bucket, x); err != nil {
		return nil, backendError(req, err)
	}
	return edge.NoContent(200), nil
}

// replicationStatuses is read-only.
var replicationStatuses = map[objects.Replication]string{
	objects.ReplicationCompleted: "COMPLETED", objects.ReplicationPending: "PENDING", objects.ReplicationFailed: "FAILED",
}

// setReplicationStatus adds x-amz-replication-status if the version is a copy, or if a rule applies to it.
func (p *replicationRules) setReplicationStatus(ctx context.Context, r *edge.Response, req *edge.Request, info *objects.Info) {
	status := ""
	switch {
	case info.Replication != objects.NotReplicated:
		status = replicationStatuses[p.replicationOf(ctx, req, *info)]
	case info.IsReplica:
		status = "REPLICA"
	}
	if status != "" {
		r.Set("x-amz-replication-status", status)
	}
}

// replicationOf takes a copy of info, so that the reads of other buckets need not allocate theirs.
func (p *replicationRules) replicationOf(ctx context.Context, req *edge.Request, info objects.Info) objects.Replication {
	isCurrent := func() bool {
		if req.Version.String() == "" || !info.Versioned {
			return true
		}
		current, err := p.backend.Head(objects.WithGuard(ctx, nil), req.Bucket, req.Key, "")
		return err == nil && current.VersionID == info.VersionID // after an error, the response omits the status
	}
	return p.store.State(permitOf(req).Bucket().ID(), &info, isCurrent)
}
