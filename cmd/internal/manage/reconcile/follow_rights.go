package reconcile

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"catena/cmd/internal/manage/iamclient"
	"catena/s3api/iam/query"
)

var (
	validName = regexp.MustCompile(`^[\w+=,.@-]{1,128}$`)
	validUser = regexp.MustCompile(`^[\w+.@-]{3,64}$`)
)

// plan checks some of IAM's limits itself. A rehearsal would find them too late to keep an identity from getting only some of its rights.
func (f *follower) plan(ctx context.Context, want State) error {
	obsolete, err := f.planPolicies(ctx, want.Policies)
	if err != nil {
		return err
	}
	if err := f.planGroups(ctx, want.Groups); err != nil {
		return err
	}
	for _, e := range obsolete { // after the groups that have them
		if f.standingByPath(e) == followed {
			f.lose(cleaning, "policy", e).revoke(Remove, func(ctx context.Context) error { return f.removePolicy(ctx, e.ARN) })
		}
	}
	if err := f.planUsers(ctx, want.Users, want.People); err != nil {
		return err
	}
	for _, k := range want.Orphans {
		f.newTask(writing, "key", k.ID).refuse("%s", k.Problem)
	}
	root := present{task: &task{name: iamclient.Root}, standing: followed}
	root.stored.Keys, err = f.IAM.Keys(ctx, iamclient.Root)
	if err != nil {
		return err
	}
	return f.planKeys(ctx, root, want.RootKeys)
}

// listing has the entries of one kind that exist here.
type listing struct {
	all   []iamclient.Entry
	valid *regexp.Regexp
	// unwanted has those that were not taken yet. spelling has each name in use by its lower case.
	unwanted map[string]iamclient.Entry
	spelling map[string]string
}

func newListing(all []iamclient.Entry, valid *regexp.Regexp) listing {
	l := listing{all: all, valid: valid, unwanted: map[string]iamclient.Entry{}, spelling: map[string]string{}}
	for _, e := range all {
		l.unwanted[e.Name], l.spelling[strings.ToLower(e.Name)] = e, e.Name
	}
	return l
}

// take returns the entry of a task, if there is one. It refuses an invalid name, and one that differs only in case from an earlier one.
func (l listing) take(t *task) iamclient.Entry {
	switch other := l.spelling[strings.ToLower(t.name)]; {
	case !l.valid.MatchString(t.name):
		t.refuse("its name must match %s", l.valid)
	case other != "" && other != t.name:
		t.refuse("its name differs only in case from %q", other)
	default:
		l.spelling[strings.ToLower(t.name)] = t.name
	}
	e := l.unwanted[t.name]
	delete(l.unwanted, t.name)
	return e
}

// rest returns the entries that were not taken.
func (l listing) rest() []iamclient.Entry {
	return slices.DeleteFunc(l.all, func(e iamclient.Entry) bool { return l.unwanted[e.Name].ARN == "" })
}

func (f *follower) standingByPath(e iamclient.Entry) standing {
	if e.ARN == "" {
		return absent
	}
	return f.standingOf(strings.HasSuffix(e.ARN, f.path()+e.Name), e.Created)
}

// planPolicies returns the policies here that are not wanted.
func (f *follower) planPolicies(ctx context.Context, wanted []Policy) ([]iamclient.Entry, error) {
	all, err := f.IAM.Policies(ctx)
	if err != nil {
		return nil, err
	}
	here := newListing(slices.DeleteFunc(all, isBuiltIn), validName)
	for _, want := range wanted {
		standing := f.standingByPath(here.unwanted[want.Name])
		f.sourcePolicies[want.Name] = standing
		if want.IsOptional && standing != followed {
			continue
		}
		t := f.newTask(writing, "policy", want.Name)
		stored := here.take(t)
		hasValidName := t.problem == ""
		t.refuse("%s", want.Problem)
		if len(want.Document) > query.MaxManagedSize {
			t.refuse("its translation has more than %d bytes", query.MaxManagedSize)
		}
		if t.problem != "" && want.StandIn != "" && hasValidName && standing <= followed {
			if err := f.planPolicy(ctx, f.newTask(writing, "policy", want.Name), Policy{Document: want.StandIn}, stored.ARN); err != nil {
				return nil, err
			}
		}
		if err := f.planPolicy(ctx, t, want, stored.ARN); err != nil {
			return nil, err
		}
		t.protect(standing)
		f.keep("policy", standing)
	}
	return here.rest(), nil
}

// planIdentity plans the rights of a user or group. It omits a policy that cannot move but denies nothing.
func (f *follower) planIdentity(e present, want Identity) {
	e.refuse("%s", want.Problem)
	var policies []managedPolicy
	for _, name := range want.Policies {
		if m := f.policies[name]; m.problem == "" || !m.onlyAllows {
			e.needs, policies = append(e.needs, m.task), append(policies, m)
		}
	}
	for _, group := range want.Groups {
		e.needs = append(e.needs, f.groups[group])
	}
	if len(want.Groups) > query.MaxGroupsPerUser {
		e.refuse("it is in more than %d groups", query.MaxGroupsPerUser)
	}
	if len(policies) > query.MaxAttached {
		e.refuse("it has more than %d policies", query.MaxAttached)
	}
	e.checkNeeds()
	f.planRights(e, want, policies)
	f.keep(e.kind, e.standing)
}

func (f *follower) setDisabled(id iamclient.Identity, disabled bool) write {
	return func(ctx context.Context) error { return f.IAM.SetDisabled(ctx, id, disabled) }
}

func (f *follower) planGroups(ctx context.Context, wanted []Identity) error {
	all, err := f.IAM.List(ctx, iamclient.Group)
	if err != nil {
		return err
	}
	here := newListing(all, validName)
	for _, want := range wanted {
		g := present{task: f.newTask(writing, "group", want.Name), id: iamclient.Identity{Kind: iamclient.Group, Name: want.Name}}
		g.standing = f.standingByPath(here.take(g.task))
		if g.standing != absent {
			if g.stored, err = f.IAM.Show(ctx, g.id); err != nil {
				return err
			}
		}
		if len(g.stored.Inline) > 0 {
			g.refuse("it exists here with the inline policy %s, which its members would get", g.stored.Inline[0].Name)
		}
		f.groups[want.Name] = g.task
		if len(want.ProviderGroups) > 0 {
			if err := f.planGroupOfPeople(ctx, g, want); err != nil {
				return err
			}
			continue
		}
		f.planIdentity(g, want)
		switch {
		case want.Disabled == g.stored.Disabled:
		case want.Disabled && g.standing != absent:
			g.revoke(Disable, f.setDisabled(g.id, true))
		default:
			g.add(Step{Op: SetStatus}, f.setDisabled(g.id, want.Disabled))
		}
		g.protect(g.standing)
	}
	for _, e := range here.rest() {
		standing := f.standingByPath(e)
		if standing == inUse && len(e.ProviderGroups) > 0 && !e.Disabled { // disabling it would deny its people everything
			f.newTask(writing, "group", e.Name).refuse("the source no longer gives %s any policy, but the group is in use here; remove it with `catena group remove`", e.ProviderGroups[0])
		}
		if standing != followed {
			continue
		}
		if len(e.ProviderGroups) > 0 { // its Allow must not outlast the Deny of another group
			f.newTask(revoking, "group", e.Name).add(Step{Op: silent}, f.setDisabled(iamclient.Identity{Kind: iamclient.Group, Name: e.Name}, true))
		}
		f.lose(cleaning, "group", e).revoke(Remove, func(ctx context.Context) error { return f.removeGroup(ctx, e.Name) })
	}
	return nil
}

// stillUsed keeps a Deny from being taken from an identity that the Follower does not change.
const stillUsed = "the source has removed it, but here it still applies to %s"

func (f *follower) removeGroup(ctx context.Context, name string) error {
	id := iamclient.Identity{Kind: iamclient.Group, Name: name}
	switch stored, err := f.IAM.Show(ctx, id); {
	case err != nil:
		return err
	case len(stored.Members) > 0:
		return refusal(stillUsed, stored.Members[0])
	}
	return f.IAM.Remove(ctx, id)
}

func (f *follower) removePolicy(ctx context.Context, arn string) error {
	switch stored, err := f.IAM.ShowPolicy(ctx, arn); {
	case err != nil:
		return err
	case len(stored.AttachedTo) > 0:
		return refusal(stillUsed, stored.AttachedTo[0])
	}
	return f.IAM.RemovePolicy(ctx, arn)
}
