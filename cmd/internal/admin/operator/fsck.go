package operator

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/polled"
	"catena/cmd/internal/manage/adminapi"
	"catena/objectd/fsck"
)

func init() { bind(adminapi.OpFsck, (*Operator).Fsck) }

// newFsckJobs returns the table of running checks. A check outlasts the time limit of a request, so its client polls it.
func newFsckJobs() *polled.Jobs[*fsck.Checker] {
	return &polled.Jobs[*fsck.Checker]{Limit: 4, Wait: 2 * time.Second, Expiry: 30 * time.Second}
}

// Fsck handles adminapi.OpFsck.
func (o *Operator) Fsck(ctx context.Context, in adminapi.FsckRequest) (out adminapi.Fsck, err error) {
	srv := o.server.Load()
	switch {
	case srv == nil:
		return out, adminapi.ErrUnavailable
	case !srv.has(chain.RoleGateway):
		return out, &adminapi.Refusal{Reason: noGateway}
	case in.Job == "":
		check, err := srv.NewFsck(fsck.Config{Buckets: srv.Backend.AllBucketIDs, Quick: in.Quick, Yield: !in.FullSpeed})
		if err != nil {
			return out, adminapi.Temporary(fmt.Errorf("the check cannot begin: %w; try again in a moment, or see `catena status`", err))
		}
		in.Job, err = srv.fscks.Start(srv.Context, check, func(ctx context.Context) { check.Run(ctx) })
		if err != nil {
			return out, &adminapi.Refusal{Reason: "too many checks run on this node: wait for one to end"}
		}
	}
	check, isDone, err := srv.fscks.Poll(ctx, in.Job)
	if err != nil {
		return out, &adminapi.Refusal{Reason: "this process does not run that check, perhaps because it has restarted: begin a new one"}
	}
	report := check.Report()
	out = fsckFor(&report)
	out.Job, out.Done = in.Job, isDone
	if isDone && len(report.Findings) > 0 {
		ctx, cancel := context.WithTimeout(ctx, bucketNamesTimeout)
		defer cancel()
		buckets, _ := srv.Backend.BucketIDs(ctx) // the ids stand in for the names
		out.Findings = fsckFindingsFor(report.Findings, buckets)
	}
	return out, nil
}

// fsckFor converts a report without its list of findings.
func fsckFor(r *fsck.Report) adminapi.Fsck {
	u := r.Usage
	out := adminapi.Fsck{
		Usage: adminapi.Usage{Objects: u.Objects, Bytes: u.Bytes, Versions: u.Versions, VersionBytes: u.VersionBytes, Markers: u.Markers},
		Phase: r.Phase, Rows: r.Rows, Chunks: r.Chunks, ChunkBytes: r.ChunkBytes, Unreferenced: r.Unreferenced,
		Counts: map[string]int64{}, Findings: []adminapi.FsckFinding{}, Unchecked: append([]string{}, r.Unchecked...),
	}
	for kind, n := range r.Counts {
		out.Counts[string(kind)] = n
	}
	return out
}

func fsckFindingsFor(findings []fsck.Finding, buckets map[string]chain.BucketID) (out []adminapi.FsckFinding) {
	names := map[chain.BucketID]string{}
	for name, id := range buckets {
		names[id] = name
	}
	for _, f := range findings {
		id, key := chain.ParseOwnerKey(f.Owner)
		out = append(out, adminapi.FsckFinding{
			Kind: string(f.Kind), Chain: f.Chain, Stores: f.Stores, Bucket: cmp.Or(names[id], status.OptionalID(id)), Key: key, Detail: f.Detail,
		})
	}
	return out
}
