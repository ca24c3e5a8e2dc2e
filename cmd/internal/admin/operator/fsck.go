package operator

import (
	"cmp"
	"context"
	"crypto/rand"
	"sync"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
	"catena/objectd/fsck"
)

func init() { bind(adminapi.OpFsck, (*Operator).Fsck) }

const (
	// fsckWait is how long a request waits for the end of its check.
	fsckWait = 2 * time.Second
	// fsckIdle is the time without a request after which a check is cancelled.
	fsckIdle = 30 * time.Second
	maxFscks = 4
)

// fsckJobs has the checks whose results have not been fetched. A check outlasts the time limit of a request.
type fsckJobs struct {
	mu   sync.Mutex
	byID map[string]*fsckJob
}

type fsckJob struct {
	check  *fsck.Checker
	done   chan struct{}
	idle   *time.Timer
	cancel context.CancelFunc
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
			return out, adminapi.Temporary(err)
		}
		if in.Job, err = o.fscks.begin(srv.Context, check); err != nil {
			return out, err
		}
	}
	report, isDone, err := o.fscks.await(in.Job)
	out = fsckFor(&report)
	if out.Job, out.Done = in.Job, isDone; isDone && len(report.Findings) > 0 {
		ctx, cancel := context.WithTimeout(ctx, bucketNamesTimeout)
		defer cancel()
		buckets, _ := srv.Backend.BucketIDs(ctx) // the ids stand in for the names
		out.Findings = fsckFindingsFor(report.Findings, buckets)
	}
	return out, err
}

func (js *fsckJobs) begin(ctx context.Context, check *fsck.Checker) (string, error) {
	js.mu.Lock()
	defer js.mu.Unlock()
	if len(js.byID) >= maxFscks {
		return "", &adminapi.Refusal{Reason: "too many checks run on this node: wait for one to end"}
	}
	if js.byID == nil {
		js.byID = map[string]*fsckJob{}
	}
	id := rand.Text()
	j := &fsckJob{check: check, done: make(chan struct{}), idle: time.AfterFunc(fsckIdle, func() { js.end(id) })}
	ctx, j.cancel = context.WithCancel(ctx)
	js.byID[id] = j
	go func() {
		defer close(j.done)
		check.Run(ctx)
	}()
	return id, nil
}

// await returns the report of a check when it is done, or after fsckWait.
func (js *fsckJobs) await(id string) (r fsck.Report, isDone bool, err error) {
	js.mu.Lock()
	j := js.byID[id]
	js.mu.Unlock()
	if j == nil {
		return r, false, &adminapi.Refusal{Reason: "this process does not run that check, perhaps because it has restarted: begin a new one"}
	}
	j.idle.Reset(fsckIdle)
	select {
	case <-j.done:
		js.end(id)
		return j.check.Report(), true, nil
	case <-time.After(fsckWait):
		return j.check.Report(), false, nil
	}
}

func (js *fsckJobs) end(id string) {
	js.mu.Lock()
	defer js.mu.Unlock()
	if j := js.byID[id]; j != nil {
		j.idle.Stop()
		j.cancel()
		delete(js.byID, id)
	}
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
