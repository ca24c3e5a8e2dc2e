package provision

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	"catena/cmd/internal/base/input/yamlfile"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/bucketspec"
	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/manage/reconcile"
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
	// Note gets what needs no attention. Only a dry run of CheckFilters calls it.
	Note func(message string)
}

// Change describes a write. It has no secret.
type Change struct {
	// Kind is target, bucket, policy, group, user or key.
	Kind   string `json:"kind"`
	Name   string `json:"name"`
	Action string `json:"action"`
}

// ErrStopped means that the cluster has not answered for some entries.
var ErrStopped = reconcile.ErrStopped

// Apply applies a file, apart from its replications. If the cluster refuses an entry, it continues with the others. Any other error ends it, with ErrStopped.
func (a Applier) Apply(ctx context.Context, f File) error {
	for _, w := range f.warnings {
		a.Warn(w)
	}
	pass := reconcile.NewAddition(a.config())
	for _, t := range f.targets {
		pass.Try("target", t.Name, func() error { return a.target(ctx, t) })
	}
	for _, b := range f.buckets {
		pass.Try("bucket", b.Name, func() error { return a.Bucket(ctx, b, nil) })
	}
	pass.Add(ctx, f.identities)
	return pass.Err()
}

// Check returns an error if a rule lacks its target, or if IAM would refuse a write of Apply, as it does above its limits. It changes nothing.
func (a Applier) Check(ctx context.Context, f File) error {
	if err := a.checkRules(ctx, f); err != nil {
		return err
	}
	refused, err := reconcile.RehearseAddition(ctx, a.config(), f.identities, func(writes *iamclient.Rehearsal) {
		for _, b := range f.buckets {
			if b.Quota != 0 {
				writes.Label = "bucket " + b.Name
				writes.SetQuota(b.Name, b.Quota)
			}
		}
	})
	if len(refused) == 0 {
		return err
	}
	var errs []error
	for _, r := range refused[:min(len(refused), yamlfile.MaxErrors)] {
		errs = append(errs, fmt.Errorf("%s: %s", r.Label, r.Reason))
	}
	summary := fmt.Errorf("nothing was changed, because the server would refuse %d of the entries", len(refused))
	return errors.Join(append(errs, summary)...)
}

func (a Applier) config() reconcile.Config {
	return reconcile.Config{IAM: iamclient.Connect(a.Call, a.Account), DryRun: a.DryRun, SameDocument: equalJSON, Changed: a.report, Warn: a.Warn}
}

func (a Applier) report(s reconcile.Step) {
	action := s.Action()
	if s.Owner != "" {
		action += " for user " + s.Owner
	}
	a.Changed(Change{s.Kind, s.Name, action})
}

func equalJSON(a, b string) bool {
	var x, y any
	return json.Unmarshal([]byte(a), &x) == nil && json.Unmarshal([]byte(b), &y) == nil && reflect.DeepEqual(x, y)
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
