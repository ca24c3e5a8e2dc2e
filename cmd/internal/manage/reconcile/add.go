package reconcile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/iamclient"
)

// ErrStopped means that the cluster has not answered for some entries.
var ErrStopped = errors.New("stopped before the end of the file")

// raceAttempts is how often an entry is tried at most. It needs a second attempt if another applier has made its write.
const raceAttempts = 4

// Addition is one pass that only adds. If the cluster refuses an entry, it continues with the others. Any other error stops it.
type Addition struct {
	planner
	// rehearsal is set if the writes are only recorded.
	rehearsal *iamclient.Rehearsal
	errs      []error
	isStopped bool
	// failedGroups has the groups whose members are skipped.
	failedGroups []string
}

// NewAddition returns a pass that has done nothing yet.
func NewAddition(cfg Config) *Addition {
	return &Addition{planner: planner{Config: cfg, policies: map[string]managedPolicy{}}}
}

// Err returns the errors of all entries, and ErrStopped if some were not tried.
func (a *Addition) Err() error {
	if a.isStopped {
		return errors.Join(append(a.errs, ErrStopped)...)
	}
	return errors.Join(a.errs...)
}

// Try applies one entry, and reports whether that succeeded.
func (a *Addition) Try(kind, name string, apply func() error) bool {
	if a.isStopped {
		return false
	}
	if a.rehearsal != nil {
		a.rehearsal.Label = kind + " " + name
	}
	err := apply()
	for try := 1; try < raceAttempts && iamclient.HasCode(err, "EntityAlreadyExists", "NoSuchEntity", "LimitExceeded", "ConcurrentModification"); try++ {
		err = apply()
	}
	if refusal, ok := errors.AsType[*adminapi.Refusal](err); ok {
		err = refusal
	} else {
		a.isStopped = err != nil
	}
	if err != nil {
		a.errs = append(a.errs, fmt.Errorf("%s %s: %w", kind, name, err))
	}
	return err == nil
}

// Add applies the policies, the groups and the users of a state.
func (a *Addition) Add(ctx context.Context, want State) {
	// try also runs the steps that were planned before a problem.
	try := func(kind, name string, plan func(*task) error) bool {
		return a.Try(kind, name, func() error {
			t := &task{kind: kind, name: name}
			err := plan(t)
			if err == nil {
				_, err = a.run(ctx, t)
			}
			if err == nil && t.problem != "" {
				return &adminapi.Refusal{Reason: t.problem}
			}
			return err
		})
	}
	for _, p := range want.Policies {
		if !try("policy", p.Name, func(t *task) error { return a.addPolicy(ctx, t, p) }) {
			a.policies[p.Name] = managedPolicy{} // its users are skipped
		}
	}
	for _, g := range want.Groups {
		if !try("group", g.Name, func(t *task) error { return a.addIdentity(ctx, t, iamclient.Group, g) }) {
			a.failedGroups = append(a.failedGroups, g.Name)
		}
	}
	for _, u := range want.Users {
		// Without all policies, a key could lack a Deny.
		if !try("user", u.Name, func(t *task) error { return a.addIdentity(ctx, t, iamclient.User, u) }) {
			continue
		}
		for _, k := range u.Keys {
			try("key", k.ID, func(t *task) error { return a.addKey(ctx, t, u.Name, k) })
		}
	}
}

// findPolicy returns the managed policy with a name or an ARN, if there is one. The account's own hides a built-in one.
func (a *Addition) findPolicy(ctx context.Context, name string) (found iamclient.Entry, err error) {
	all, err := a.IAM.Policies(ctx)
	for _, e := range all {
		if (e.Name == name || e.ARN == name) && (found.ARN == "" || isBuiltIn(found)) {
			found = e
		}
	}
	return found, err
}

func (a *Addition) addPolicy(ctx context.Context, t *task, want Policy) error {
	found, err := a.findPolicy(ctx, want.Name)
	if err != nil {
		return err
	}
	if isBuiltIn(found) {
		found.ARN = ""
	}
	return a.planPolicy(ctx, t, want, found.ARN)
}

func (a *Addition) addIdentity(ctx context.Context, t *task, kind iamclient.Kind, want Identity) (err error) {
	for _, group := range want.Groups {
		if slices.Contains(a.failedGroups, group) {
			return refusal("skipped, because its group %s was not applied", group)
		}
	}
	var policies []managedPolicy
	for _, name := range want.Policies {
		policy, isDeclared := a.policies[name]
		if !isDeclared {
			found, err := a.findPolicy(ctx, name)
			if err != nil {
				return err
			}
			policy = managedPolicy{task: &task{name: name}, arn: found.ARN}
		}
		switch {
		case policy.arn == "" && isDeclared:
			return refusal("skipped, because its policy %s was not applied", name)
		case policy.arn == "":
			return refusal("there is no policy %s: declare it in the file, or see `catena policy list`", name)
		}
		policies = append(policies, policy)
	}
	u := present{task: t, id: iamclient.Identity{Kind: kind, Name: want.Name}, standing: shared}
	u.stored, err = a.IAM.Show(ctx, u.id)
	if iamclient.HasCode(err, "NoSuchEntity") {
		u.standing, u.stored = absent, iamclient.Details{}
	} else if err != nil {
		return err
	}
	if u.stored.Disabled {
		a.Warn(u.id.String() + " is disabled, and stays so")
	}
	a.warnOfUndeclared(u, want, policies)
	a.planRights(u, want, policies)
	return nil
}

// addKey never sends a status, so it cannot undo a revocation, not even a concurrent one.
func (a *Addition) addKey(ctx context.Context, t *task, owner string, want Key) error {
	all, err := a.IAM.Keys(ctx, owner)
	if err != nil && !iamclient.HasCode(err, "NoSuchEntity") { // a dry run has not created the user
		return err
	}
	i := slices.IndexFunc(all, func(stored iamclient.Key) bool { return stored.ID == want.ID })
	switch {
	case i < 0 && !want.Expires.IsZero() && want.Expires.Before(time.Now()):
		a.Warn("key " + want.ID + " has expired, and is not created")
		return nil
	case i < 0:
		holder, err := a.planNewKey(ctx, t, owner, want)
		if holder != "" { // with this cause the entry is tried again, in case another applier has just created the key
			return &adminapi.Refusal{Cause: "EntityAlreadyExists", Reason: "EntityAlreadyExists: The access key belongs to " + holder + "."}
		}
		return err
	case all[i].Status != active:
		a.Warn("key " + want.ID + " is disabled, and stays so until `catena key enable`")
	}
	differs, err := a.IAM.UpdateKey(ctx, owner, want.KeySpec, true)
	if differs {
		t.add(Step{Op: UpdateKey}, func(ctx context.Context) error {
			_, err := a.IAM.UpdateKey(ctx, owner, want.KeySpec, false)
			return err
		})
	}
	return err
}

func refusal(format string, args ...any) error {
	return &adminapi.Refusal{Reason: fmt.Sprintf(format, args...)}
}
