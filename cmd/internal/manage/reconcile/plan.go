package reconcile

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/iamclient"
	"catena/s3api/iam"
)

// Config has what both modes need.
type Config struct {
	IAM    iamclient.Remote
	DryRun bool
	// SameDocument reports whether two policies are equal.
	SameDocument func(a, b string) bool
	// Changed is called after each step, or instead of it in a dry run.
	Changed func(Step)
	Warn    func(message string)
}

// planner compares single entries, and runs their steps.
type planner struct {
	Config
	// source marks what is created. It is empty for an Addition.
	source    string
	accountID string
	policies  map[string]managedPolicy
	// refusals has the reasons of the steps that fail in a dry run.
	refusals map[string]string
}

type managedPolicy struct {
	*task
	arn        string
	onlyAllows bool
}

// standing is the relation of an entry here to the wanted state.
type standing int

const (
	absent   standing = iota
	followed          // created by the Follower, and not yet in use
	inUse             // created by the Follower, and only revoked from now on
	local             // created by others
	shared            // found by an Addition
)

// present is a user, a group or the root as it is here.
type present struct {
	*task
	id       iamclient.Identity
	standing standing
	stored   iamclient.Details
}

// run makes the writes of a task, and returns the step that has failed.
func (p *planner) run(ctx context.Context, t *task) (failed Step, err error) {
	for _, s := range t.steps {
		if !p.DryRun {
			delete(p.refusals, s.String())
			err = s.do(ctx)
		} else if reason := p.refusals[s.String()]; reason != "" {
			err = &adminapi.Refusal{Reason: reason}
		}
		if err != nil {
			return s, err
		}
		if s.Op != silent {
			p.Changed(s)
		}
	}
	return Step{}, nil
}

// call returns a write that executes an action of IAM. The parameters are pairs of name and value.
func (p *planner) call(action string, pairs ...string) write {
	params := map[string]string{}
	for pair := range slices.Chunk(pairs, 2) {
		params[pair[0]] = pair[1]
	}
	return func(ctx context.Context) error {
		_, err := p.IAM.Send(ctx, action, params)
		return err
	}
}

// sourceTag marks a user. A path would change the ARN by which policies name it.
const sourceTag = "migrated-from"

// path marks a group or a policy.
func (p *planner) path() string {
	if p.source == "" {
		return "/"
	}
	return "/" + sourceTag + "/" + p.source + "/"
}

func isBuiltIn(e iamclient.Entry) bool { return strings.HasPrefix(e.ARN, "arn:aws:iam::aws:") }

// planPolicy takes the ARN of the policy here, or "".
func (p *planner) planPolicy(ctx context.Context, t *task, want Policy, arn string) error {
	if arn != "" {
		p.policies[t.name] = managedPolicy{t, arn, want.OnlyAllows}
		stored, err := p.IAM.ShowPolicy(ctx, arn)
		if err == nil && !p.SameDocument(string(stored.Document), want.Document) {
			t.add(Step{Op: SetDocument}, func(ctx context.Context) error { return p.IAM.UpdatePolicy(ctx, arn, want.Document) })
		}
		return err
	}
	if p.accountID == "" {
		account, err := p.IAM.Account(ctx)
		if err != nil {
			return err
		}
		p.accountID = account.ID
	}
	created := iam.Entity{Kind: iam.KindPolicy, Account: p.accountID, Path: p.path(), Name: t.name}
	p.policies[t.name] = managedPolicy{t, created.ARN(), want.OnlyAllows}
	t.add(Step{Op: Create}, p.call("CreatePolicy", "PolicyName", t.name, "Path", p.path(), "PolicyDocument", want.Document))
	return nil
}

// planRights creates a user or group, and gives it its policies and groups. It takes away others unless the identity is shared.
func (p *planner) planRights(e present, want Identity, policies []managedPolicy) {
	noun := string(e.id.Kind)
	change := func(s Step, action string, pairs ...string) {
		e.add(s, p.call(action, append(pairs, noun+"Name", e.name)...))
	}
	switch {
	case e.standing != absent:
	case e.id.Kind == iamclient.Group:
		change(Step{Op: Create}, "CreateGroup", "Path", p.path())
	case p.source == "":
		change(Step{Op: Create}, "CreateUser")
	default:
		change(Step{Op: Create}, "CreateUser", "Tags.member.1.Key", sourceTag, "Tags.member.1.Value", p.source)
	}
	for _, inline := range want.Inline {
		if e.standing <= followed && e.inline(inline.Name) == nil {
			change(Step{Op: silent}, "Put"+noun+"Policy", "PolicyName", inline.Name, "PolicyDocument", inline.Document)
		}
	}
	for _, arn := range e.stored.Attached {
		if e.standing != shared && !slices.ContainsFunc(policies, func(m managedPolicy) bool { return m.arn == arn }) {
			change(Step{Op: Detach, Object: iam.ParseARN(arn).Name}, "Detach"+noun+"Policy", "PolicyArn", arn)
		}
	}
	for _, m := range policies {
		if !slices.Contains(e.stored.Attached, m.arn) {
			change(Step{Op: Attach, Object: m.name}, "Attach"+noun+"Policy", "PolicyArn", m.arn)
		}
	}
	for _, preset := range want.Presets {
		p.planPreset(e, preset)
	}
	for _, group := range without(e.stored.Groups, want.Groups) {
		if e.standing != shared {
			change(Step{Op: Leave, Object: group}, "RemoveUserFromGroup", "GroupName", group)
		}
	}
	for _, group := range without(want.Groups, e.stored.Groups) {
		change(Step{Op: Join, Object: group}, "AddUserToGroup", "GroupName", group)
	}
	p.planProviderGroups(e, want.ProviderGroups) // last, so that people enter only a group that has all its policies
}

func (p *planner) planProviderGroups(g present, wanted []string) {
	unwanted := slices.Clone(g.stored.ProviderGroups)
	for _, text := range wanted {
		name, err := iam.ParseProviderGroup(text)
		if err != nil {
			g.refuse("%v", err)
		}
		isSame := func(stored string) bool { return iam.IsSameProviderGroup(stored, name) }
		unwanted = slices.DeleteFunc(unwanted, isSame)
		if !slices.ContainsFunc(g.stored.ProviderGroups, isSame) {
			g.add(Step{Op: Admit, Object: name}, p.call("AddProviderGroup", "GroupName", g.name, "ProviderGroup", name))
		}
	}
	for _, name := range unwanted {
		if g.standing != shared {
			g.add(Step{Op: Exclude, Object: name}, p.call("RemoveProviderGroup", "GroupName", g.name, "ProviderGroup", name))
		}
	}
}

func (e present) inline(name string) *iamclient.InlinePolicy {
	i := slices.IndexFunc(e.stored.Inline, func(p iamclient.InlinePolicy) bool { return p.Name == name })
	if i < 0 {
		return nil
	}
	return &e.stored.Inline[i]
}

func (p *planner) planPreset(e present, want Preset) {
	stored := e.inline(want.Name)
	missing := without(want.Buckets, cmp.Or(stored, &iamclient.InlinePolicy{}).Buckets)
	if len(missing) == 0 {
		return
	}
	if stored != nil && stored.Buckets == nil {
		e.refuse("its inline policy %s differs from the preset: remove it with `catena policy detach`", want.Name)
	}
	e.add(Step{Op: Allow, Object: want.Name + " in " + strings.Join(missing, ", ")}, func(ctx context.Context) error {
		return p.IAM.Attach(ctx, e.id, iamclient.Rights{Policies: []string{want.Name}, Buckets: missing})
	})
}

// planNewKey creates a key, or returns the ARN of the identity that has its id.
func (p *planner) planNewKey(ctx context.Context, t *task, owner string, want Key) (holder string, err error) {
	holder, err = p.IAM.KeyOwner(ctx, want.ID)
	if holder != "" || err != nil {
		return holder, err
	}
	first := want.KeySpec
	if want.Disabled { // a new key is active, so it gets its secret together with its status
		first.Secret = ""
	}
	t.add(Step{Op: Create, Owner: owner}, func(ctx context.Context) error {
		_, err := p.IAM.CreateKey(ctx, owner, first)
		if err != nil || !want.Disabled {
			return err
		}
		return p.IAM.ReplaceKey(ctx, owner, want.KeySpec, false)
	})
	return "", nil
}

func without(all, others []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(others, s) })
}
