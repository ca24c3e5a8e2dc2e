package provision

import (
	"context"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/manage/iamclient"
	"catena/s3api/iam"
)

// findPolicy returns the ARN of the managed policy with a name or an ARN, or "". The account's own hides a built-in one.
func (r *run) findPolicy(ctx context.Context, name string) (arn string, err error) {
	all, err := r.iam.Policies(ctx)
	for _, p := range all {
		if (p.Name == name || p.ARN == name) && (arn == "" || isBuiltIn(arn)) {
			arn = p.ARN
		}
	}
	return arn, err
}

func isBuiltIn(arn string) bool { return strings.HasPrefix(arn, "arn:aws:iam::aws:") }

func (r *run) policy(ctx context.Context, p managedPolicy, change changeFunc) error {
	arn, err := r.findPolicy(ctx, p.name)
	if err != nil {
		return err
	}
	if arn == "" || isBuiltIn(arn) {
		r.planned = append(r.planned, p.name)
		return change("create", func() error { _, err := r.iam.AddPolicy(ctx, p.name, p.document); return err })
	}
	if stored, err := r.iam.ShowPolicy(ctx, arn); err != nil || equalJSON(stored.Document, []byte(p.document)) {
		return err
	}
	return change("set the document", func() error { return r.iam.UpdatePolicy(ctx, arn, p.document) })
}

func equalJSON(a, b []byte) bool {
	var x, y any
	return json.Unmarshal(a, &x) == nil && json.Unmarshal(b, &y) == nil && reflect.DeepEqual(x, y)
}

func (r *run) user(ctx context.Context, u user, change changeFunc) error {
	arns, err := r.policiesOf(ctx, u)
	if err != nil {
		return err
	}
	id := iamclient.Identity{Kind: iamclient.User, Name: u.name}
	stored, err := r.iam.Show(ctx, id)
	if iamclient.HasCode(err, "NoSuchEntity") {
		err = change("create", func() error {
			_, err := r.iam.Send(ctx, "CreateUser", map[string]string{"UserName": u.name})
			return err
		})
	}
	if stored.Disabled {
		r.Warn(id.String() + " is disabled, and stays so")
	}
	attach := func(action, policy string, buckets []string) {
		if err == nil {
			err = change(action, func() error {
				return r.iam.Attach(ctx, id, iamclient.Rights{Policies: []string{policy}, Buckets: buckets})
			})
		}
	}
	for i, arn := range arns {
		if !slices.Contains(stored.Attached, arn) {
			attach("attach the policy "+u.policies[i], arn, nil)
		}
	}
	for i, preset := range presetNames {
		if buckets, refusal := missingBuckets(stored, preset, u.presets[i]); refusal != nil {
			return refusal
		} else if len(buckets) > 0 {
			attach("allow "+preset+" in "+strings.Join(buckets, ", "), preset, buckets)
		}
	}
	return err
}

// policiesOf returns the ARN of each managed policy of a user.
func (r *run) policiesOf(ctx context.Context, u user) (arns []string, err error) {
	for _, name := range u.policies {
		arn, err := r.findPolicy(ctx, name)
		switch {
		case err != nil:
			return nil, err
		case slices.Contains(r.failed, name):
			return nil, refuse("skipped, because its policy %s was not applied", name)
		case (arn == "" || isBuiltIn(arn)) && slices.Contains(r.planned, name): // a dry run or a rehearsal has not created it
			account, err := r.iam.Account(ctx)
			if err != nil {
				return nil, err
			}
			arn = (&iam.Entity{Kind: iam.KindPolicy, Account: account.ID, Path: "/", Name: name}).ARN()
		case arn == "":
			return nil, refuse("there is no policy %s: declare it in the file, or see `catena policy list`", name)
		}
		arns = append(arns, arn)
	}
	return arns, nil
}

// missingBuckets returns the wanted buckets for which a user lacks a preset.
func missingBuckets(stored iamclient.Details, preset string, wanted []string) ([]string, error) {
	i := slices.IndexFunc(stored.Inline, func(p iamclient.InlinePolicy) bool { return p.Name == preset })
	if i < 0 || len(wanted) == 0 {
		return wanted, nil
	}
	has := stored.Inline[i].Buckets
	if has == nil {
		return nil, refuse("its inline policy %s differs from the preset: remove it with `catena policy detach`", preset)
	}
	return slices.DeleteFunc(slices.Clone(wanted), func(b string) bool { return slices.Contains(has, b) }), nil
}

// key never sends a status, so it cannot undo a revocation, not even a concurrent one.
func (r *run) key(ctx context.Context, owner string, k iamclient.KeySpec, change changeFunc) error {
	all, err := r.iam.Keys(ctx, owner)
	if err != nil && !iamclient.HasCode(err, "NoSuchEntity") { // a dry run has not created the user
		return err
	}
	i := slices.IndexFunc(all, func(stored iamclient.Key) bool { return stored.ID == k.ID })
	if i < 0 {
		return r.createKey(ctx, owner, k, change)
	}
	if all[i].Status != "Active" {
		r.Warn("key " + k.ID + " is disabled, and stays so until `catena key enable`")
	}
	if differs, err := r.iam.UpdateKey(ctx, owner, k, true); err != nil || !differs {
		return err
	}
	return change("set its secret, expiry or policy", func() error { _, err := r.iam.UpdateKey(ctx, owner, k, false); return err })
}

func (r *run) createKey(ctx context.Context, owner string, k iamclient.KeySpec, change changeFunc) error {
	if !k.Expires.IsZero() && k.Expires.Before(time.Now()) {
		r.Warn("key " + k.ID + " has expired, and is not created")
		return nil
	}
	switch other, err := r.iam.KeyOwner(ctx, k.ID); {
	case other != "": // with this code the step starts again, in case another applier has just created the key
		return refuse("EntityAlreadyExists: The access key belongs to %s.", other)
	case err != nil:
		return err
	}
	return change("create for user "+owner, func() error { _, err := r.iam.CreateKey(ctx, owner, k); return err })
}
