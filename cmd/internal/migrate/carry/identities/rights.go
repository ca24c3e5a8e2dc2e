package identities

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/minio/dialect"
	"catena/s3api/iam"
)

// These are IAM's limits. A dry run needs them to tell what cannot move.
const (
	maxPolicies  = 20
	maxGroups    = 10
	maxKeys      = 200
	maxKeyPolicy = 16 << 10
	maxPolicy    = 64 << 10
)

var (
	validName   = regexp.MustCompile(`^[\w+=,.@-]{1,128}$`)
	validUser   = regexp.MustCompile(`^[\w+.@-]{3,64}$`)
	validKey    = regexp.MustCompile(`^[\w+.@-]{3,128}$`)
	validSecret = regexp.MustCompile(`^\P{Cc}{8,128}$`)
)

// sourceTag marks a user. A path would change the ARN by which policies name it.
const sourceTag = "migrated-from"

// path marks a group or a policy.
func (p *planner) path() string { return "/" + sourceTag + "/" + p.Source + "/" }

func (p *planner) standingByPath(e iamclient.Entry) standing {
	if e.ARN == "" {
		return absent
	}
	return p.standingOf(strings.HasSuffix(e.ARN, p.path()+e.Name), e.Created)
}

func index(all []iamclient.Entry) map[string]iamclient.Entry {
	m := map[string]iamclient.Entry{}
	for _, e := range all {
		m[e.Name] = e
	}
	return m
}

// nameChecker returns a function that refuses an invalid name, and one that differs only in case from an earlier one.
func nameChecker(here []iamclient.Entry, valid *regexp.Regexp) func(*task) {
	taken := map[string]string{}
	for _, e := range here {
		taken[strings.ToLower(e.Name)] = e.Name
	}
	return func(t *task) {
		switch other := taken[strings.ToLower(t.name)]; {
		case !valid.MatchString(t.name):
			t.refuse("its name must match %s", valid)
		case other != "" && other != t.name:
			t.refuse("its name differs only in case from %q", other)
		default:
			taken[strings.ToLower(t.name)] = t.name
		}
	}
}

type managedPolicy struct {
	*task
	arn string
}

func (p *planner) planPolicies(ctx context.Context) error {
	account, err := p.iam.Account(ctx)
	if err != nil {
		return err
	}
	all, err := p.iam.Policies(ctx)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(e iamclient.Entry) bool { return iam.ParseARN(e.ARN).Account != account.ID })
	here, checkName := index(all), nameChecker(all, validName)
	for _, name := range sortedKeys(p.export.policies) {
		want, err := dialect.Translate(string(p.export.policies[name]))
		if isCanned(name, want) && !p.export.isAttached(name) && p.standingByPath(here[name]) != followed {
			continue
		}
		t := p.newTask(writing, "policy", name)
		if checkName(t); err != nil {
			t.refuse("%v", err)
		} else if len(want) > maxPolicy {
			t.refuse("its translation has more than %d bytes", maxPolicy)
		}
		arn := here[name].ARN
		if arn == "" {
			arn = (&iam.Entity{Kind: iam.KindPolicy, Account: account.ID, Path: p.path(), Name: name}).ARN()
			t.add("create", p.call("CreatePolicy", "PolicyName", name, "Path", p.path(), "PolicyDocument", want))
		} else if stored, err := p.iam.ShowPolicy(ctx, arn); err != nil {
			return err
		} else if !dialect.SameStatements(string(stored.Document), want) {
			t.add("set the document", func(ctx context.Context) error { return p.iam.UpdatePolicy(ctx, arn, want) })
		}
		t.protect(p.standingByPath(here[name]))
		p.keep("policy", p.standingByPath(here[name]))
		p.policies[name] = managedPolicy{t, arn}
	}
	for _, e := range all {
		if !has(p.export.policies, e.Name) && p.standingByPath(e) == followed {
			p.obsolete = append(p.obsolete, e)
		}
	}
	return nil
}

// isCanned reports whether a policy is one that `mc admin policy attach` creates here when it is needed.
func isCanned(name, translated string) bool {
	canned, err := dialect.Translate(dialect.Canned()[name])
	return err == nil && (name == "diagnostics" || dialect.SameStatements(canned, translated))
}

// planAttachments omits a policy that does not exist, as MinIO does, and one that cannot move but denies nothing.
func (p *planner) planAttachments(t *task, kind iamclient.Kind, m mapping, attached []string) {
	var want []string
	for _, name := range m.names() {
		if policy, ok := p.policies[name]; ok && (policy.problem == "" || !dialect.OnlyAllows(string(p.export.policies[name]))) {
			t.needs, want = append(t.needs, policy.task), append(want, policy.arn)
		}
	}
	if len(want) > maxPolicies {
		t.refuse("it has more than %d policies", maxPolicies)
	}
	noun := string(kind)
	for _, arn := range without(attached, want) {
		t.add("detach the policy "+iam.ParseARN(arn).Name, p.call("Detach"+noun+"Policy", noun+"Name", t.name, "PolicyArn", arn))
	}
	for _, arn := range without(want, attached) {
		t.add("attach the policy "+iam.ParseARN(arn).Name, p.call("Attach"+noun+"Policy", noun+"Name", t.name, "PolicyArn", arn))
	}
}

func without(all, others []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(others, s) })
}

func (p *planner) setDisabled(id iamclient.Identity, disabled bool) write {
	return func(ctx context.Context) error { return p.iam.SetDisabled(ctx, id, disabled) }
}

func (p *planner) planGroups(ctx context.Context) error {
	all, err := p.iam.List(ctx, iamclient.Group)
	if err != nil {
		return err
	}
	here, checkName := index(all), nameChecker(all, validName)
	for _, name := range sortedKeys(p.export.groups) {
		t, id := p.newTask(writing, "group", name), iamclient.Identity{Kind: iamclient.Group, Name: name}
		checkName(t)
		var stored iamclient.Details
		if !has(here, name) {
			t.add("create", p.call("CreateGroup", "GroupName", name, "Path", p.path()))
		} else if stored, err = p.iam.Show(ctx, id); err != nil {
			return err
		}
		if len(stored.Inline) > 0 {
			t.refuse("it exists here with the inline policy %s, which its members would get", stored.Inline[0].Name)
		}
		p.planAttachments(t, iamclient.Group, p.export.groupPolicies[name], stored.Attached)
		switch disabled := !isEnabled(p.export.groups[name].Status); {
		case disabled == stored.Disabled:
		case disabled && has(here, name):
			t.disable(p.setDisabled(id, true))
		default:
			t.add("set the status", p.setDisabled(id, disabled))
		}
		t.checkNeeds()
		t.protect(p.standingByPath(here[name]))
		p.keep("group", p.standingByPath(here[name]))
		p.groups[name] = t
	}
	for _, e := range all {
		if !has(p.export.groups, e.Name) && p.standingByPath(e) == followed {
			p.lose(cleaning, "group", e.Name, e.Created).remove(func(ctx context.Context) error { return p.removeGroup(ctx, e.Name) })
		}
	}
	for _, e := range p.obsolete { // after the groups that have them
		p.lose(cleaning, "policy", e.Name, e.Created).remove(func(ctx context.Context) error { return p.removePolicy(ctx, e.ARN) })
	}
	return nil
}

// stillUsed keeps a Deny from being taken from an identity that the import does not change.
func stillUsed(by []string) error {
	return &adminapi.Refusal{Reason: "the source has removed it, but here it still applies to " + by[0]}
}

func (p *planner) removeGroup(ctx context.Context, name string) error {
	id := iamclient.Identity{Kind: iamclient.Group, Name: name}
	switch stored, err := p.iam.Show(ctx, id); {
	case err != nil:
		return err
	case len(stored.Members) > 0:
		return stillUsed(stored.Members)
	}
	return p.iam.Remove(ctx, id)
}

func (p *planner) removePolicy(ctx context.Context, arn string) error {
	switch stored, err := p.iam.ShowPolicy(ctx, arn); {
	case err != nil:
		return err
	case len(stored.AttachedTo) > 0:
		return stillUsed(stored.AttachedTo)
	}
	return p.iam.RemovePolicy(ctx, arn)
}
