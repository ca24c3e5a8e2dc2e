package provision

import (
	"context"
	"errors"
	"fmt"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/bucketspec"
	"catena/cmd/internal/manage/iamclient"
)

// Applier applies files to one account.
type Applier struct {
	// Call runs a request against the admin API. It may repeat one whose outcome is unknown.
	Call func(context.Context, func(context.Context, adminapi.Client) error) error
	// Account is a name or an id. The default is the first account.
	Account string
	DryRun  bool
	// Changed is called after each change, or instead of it in a dry run.
	Changed func(Change)
	Warn    func(message string)
}

// Change describes a write. It has no secret.
type Change struct {
	// Kind is bucket, policy, user or key.
	Kind   string `json:"kind"`
	Name   string `json:"name"`
	Action string `json:"action"`
}

// ErrStopped means that the cluster has not answered for some entries.
var ErrStopped = errors.New("stopped before the end of the file")

// run is one pass over a file.
type run struct {
	Applier
	iam iamclient.Remote
	// onStep is optional, and gets the kind and name of each entry before its calls.
	onStep func(entry string)
	// planned has the policies that were missing, and failed those that could not be applied.
	planned, failed []string
	errs            []error
	isStopped       bool
}

// Apply applies a file. If the cluster refuses an entry, it continues with the others. Any other error ends it, with ErrStopped.
func (a Applier) Apply(ctx context.Context, f File) error {
	r := &run{Applier: a, iam: iamclient.Connect(a.Call, a.Account)}
	for _, w := range f.warnings {
		a.Warn(w)
	}
	for _, b := range f.buckets {
		r.step("bucket", b.Name, func(changeFunc) error { return a.Bucket(ctx, b, nil) })
	}
	r.identities(ctx, f)
	return r.result()
}

func (r *run) identities(ctx context.Context, f File) {
	for _, p := range f.policies {
		if !r.step("policy", p.name, func(change changeFunc) error { return r.policy(ctx, p, change) }) {
			r.failed = append(r.failed, p.name)
		}
	}
	for _, u := range f.users {
		// Without all policies, a key could lack a Deny.
		if !r.step("user", u.name, func(change changeFunc) error { return r.user(ctx, u, change) }) {
			continue
		}
		for _, k := range u.keys {
			r.step("key", k.ID, func(change changeFunc) error { return r.key(ctx, u.name, k, change) })
		}
	}
}

func (r *run) result() error {
	if r.isStopped {
		r.errs = append(r.errs, ErrStopped)
	}
	return errors.Join(r.errs...)
}

// changeFunc calls write, unless this is a dry run, and reports the change.
type changeFunc func(action string, write func() error) error

// raceAttempts is how often a step runs at most. It needs a second attempt if another applier has made its write.
const raceAttempts = 4

// step applies one entry, and reports whether that succeeded.
func (r *run) step(kind, name string, apply func(changeFunc) error) bool {
	if r.isStopped {
		return false
	}
	if r.onStep != nil {
		r.onStep(kind + " " + name)
	}
	change := func(action string, write func() error) error {
		if !r.DryRun {
			if err := write(); err != nil {
				return err
			}
		}
		r.Changed(Change{kind, name, action})
		return nil
	}
	err := apply(change)
	for try := 1; try < raceAttempts && iamclient.HasCode(err, "EntityAlreadyExists", "NoSuchEntity", "LimitExceeded", "ConcurrentModification"); try++ {
		err = apply(change)
	}
	if refusal, ok := errors.AsType[*adminapi.Refusal](err); ok {
		err = refusal
	} else {
		r.isStopped = err != nil
	}
	if err != nil {
		r.errs = append(r.errs, fmt.Errorf("%s %s: %w", kind, name, err))
	}
	return err == nil
}

func refuse(format string, args ...any) error {
	return &adminapi.Refusal{Reason: fmt.Sprintf(format, args...)}
}

// Bucket applies one spec. exists, unless it is nil, says whether the bucket must exist or must be new.
func (a Applier) Bucket(ctx context.Context, b bucketspec.Spec, exists *bool) error {
	return a.Call(ctx, func(ctx context.Context, c adminapi.Client) error {
		out, err := adminapi.OpApplyBucket.Call(ctx, c, adminapi.ApplyBucketRequest{Spec: b, Account: a.Account, Exists: exists, DryRun: a.DryRun})
		for _, action := range out.Changes {
			a.Changed(Change{"bucket", b.Name, action})
		}
		for _, w := range out.Warnings {
			a.Warn("bucket " + b.Name + ": " + w)
		}
		return err
	})
}
