package identities

import (
	"context"
	"slices"

	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/minio/dialect"
)

func (p *planner) planUsers(ctx context.Context) error {
	all, err := p.iam.List(ctx, iamclient.User)
	if err != nil {
		return err
	}
	here, checkName := index(all), nameChecker(all, validUser)
	keys, groups := p.keysByUser(), map[string][]string{}
	for _, group := range sortedKeys(p.export.groups) {
		for _, member := range p.export.groups[group].Members {
			groups[member] = append(groups[member], group)
		}
	}
	for _, name := range sortedKeys(p.export.users) {
		u := owner{task: p.newTask(writing, "user", name), user: name}
		if checkName(u.task); has(here, name) {
			if u.standing, err = p.standingOfUser(ctx, here[name]); err != nil {
				return err
			}
			if u.stored, err = p.iam.Show(ctx, u.id()); err != nil {
				return err
			}
		}
		p.keep("user", u.standing)
		p.planRights(u, groups[name])
		p.planStatus(u)
		if err := p.planKeys(ctx, u, keys[name]); err != nil {
			return err
		}
	}
	for _, e := range all {
		if !has(p.export.users, e.Name) {
			if err := p.planRemoval(ctx, e); err != nil {
				return err
			}
		}
	}
	return nil
}

// owner is a user or the root, as it is here.
type owner struct {
	*task
	user     string // or iamclient.Root
	standing standing
	stored   iamclient.Details
}

func (o owner) id() iamclient.Identity { return iamclient.Identity{Kind: iamclient.User, Name: o.user} }

func (p *planner) standingOfUser(ctx context.Context, e iamclient.Entry) (standing, error) {
	source, err := p.iam.Tag(ctx, e.Name, sourceTag)
	return p.standingOf(source == p.Source, e.Created), err
}

func (p *planner) planRights(u owner, groups []string) {
	if p.HasPlugin {
		u.refuse(decidedByPlugin)
	}
	if len(groups) > maxGroups {
		u.refuse("it is in more than %d groups", maxGroups)
	}
	if u.standing == absent {
		u.add("create", p.call("CreateUser", "UserName", u.name, "Tags.member.1.Key", sourceTag, "Tags.member.1.Value", p.Source))
	}
	isOwnKeys := func(i iamclient.InlinePolicy) bool { return i.Name == dialect.OwnKeysName }
	if u.standing <= followed && !slices.ContainsFunc(u.stored.Inline, isOwnKeys) {
		u.add("", p.call("PutUserPolicy", "UserName", u.name, "PolicyName", dialect.OwnKeysName, "PolicyDocument", dialect.OwnKeys))
	}
	p.planAttachments(u.task, iamclient.User, p.export.userPolicies[u.name], u.stored.Attached)
	for _, group := range without(u.stored.Groups, groups) {
		u.add("leave the group "+group, p.call("RemoveUserFromGroup", "UserName", u.name, "GroupName", group))
	}
	for _, group := range without(groups, u.stored.Groups) {
		u.add("join the group "+group, p.call("AddUserToGroup", "UserName", u.name, "GroupName", group))
	}
	for _, group := range groups {
		u.needs = append(u.needs, p.groups[group])
	}
	u.checkNeeds()
	u.protect(u.standing)
}

const decidedByPlugin = "a plugin decides its rights at the source, so its policies could allow more"

// planStatus keeps a user disabled while its rights are incomplete. A new user has no key until then.
func (p *planner) planStatus(u owner) {
	disable, enable := p.setDisabled(u.id(), true), p.setDisabled(u.id(), false)
	switch want, is := isEnabled(p.export.users[u.name].Status), !u.stored.Disabled; {
	case u.standing == absent && !want:
		u.add("disable", disable)
	case u.standing == absent:
	case is && (!want && u.standing != local || u.problem != "" && u.standing == followed):
		p.newTask(revoking, u.kind, u.name).disable(disable)
	case u.standing != followed && want != is:
		u.refuse("it exists here with another status, and is not changed")
	case u.standing != followed:
	case is && u.hasWork():
		p.newTask(revoking, u.kind, u.name).add("", disable)
		p.newTask(enabling, u.kind, u.name, u.task).add("", enable)
	case want && !is:
		p.newTask(enabling, u.kind, u.name, u.task).add("enable", enable)
	}
}

// planRemoval handles a user that the source does not have.
func (p *planner) planRemoval(ctx context.Context, e iamclient.Entry) error {
	id := iamclient.Identity{Kind: iamclient.User, Name: e.Name}
	switch s, err := p.standingOfUser(ctx, e); {
	case err != nil:
		return err
	case s == followed:
		keys, err := p.iam.Keys(ctx, e.Name)
		if err != nil {
			return err
		}
		t := p.lose(revoking, "user", e.Name, e.Created)
		t.remove(func(ctx context.Context) error { return p.iam.Remove(ctx, id) })
		for _, k := range keys {
			t.steps[0].revocation += ", and its key " + k.ID
		}
	case s == inUse && !e.Disabled:
		p.lose(revoking, "user", e.Name, e.Created).disable(p.setDisabled(id, true))
	}
	return nil
}
