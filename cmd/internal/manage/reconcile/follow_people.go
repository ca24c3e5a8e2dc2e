package reconcile

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/iamclient"
	"catena/s3api/iam"
)

// pausedTag marks a person whom a Follower has disabled. The source cannot disable people, so any other one who is disabled has been
// locked out by an operator here, and must stay so.
const pausedTag = "migration-paused"

func (f *follower) pause(user iamclient.Identity) write {
	return inOrder(f.call("TagUser", "UserName", user.Name, "Tags.member.1.Key", pausedTag, "Tags.member.1.Value", "true"), f.setDisabled(user, true))
}

func (f *follower) resume(user iamclient.Identity) write {
	return inOrder(f.setDisabled(user, false), f.call("UntagUser", "UserName", user.Name, "TagKeys.member.1", pausedTag))
}

func inOrder(first, second write) write {
	return func(ctx context.Context) error {
		if err := first(ctx); err != nil {
			return err
		}
		return second(ctx)
	}
}

// planStatusOfPerson is planStatus for a person who is to be enabled, unless an operator has disabled them.
func (f *follower) planStatusOfPerson(ctx context.Context, u present, isNew bool) error {
	isPaused := isNew
	if !isNew {
		tag, err := f.IAM.Tag(ctx, u.name, pausedTag)
		if err != nil {
			return err
		}
		isPaused = tag != ""
	}
	if isPaused && !u.stored.Disabled { // an earlier pass has ended within resume
		f.newTask(revoking, u.kind, u.name).add(Step{Op: silent}, f.resume(u.id))
	}
	f.planStatus(u, isPaused || !u.stored.Disabled)
	return nil
}

// preview is what the account would make of a person's record.
type preview struct {
	iamclient.Entry
	isChanged bool
	// problem is why the account refuses the record, as it does without the person's provider.
	problem string
}

func (f *follower) preview(ctx context.Context, record string) (p preview, err error) {
	p.Entry, p.isChanged, err = f.IAM.PreviewPerson(ctx, record)
	if refusal, ok := errors.AsType[*adminapi.Refusal](err); ok && !iamclient.HasCode(err, "ConcurrentModification", "Throttling") {
		return preview{problem: "Catena refuses it: " + refusal.Reason}, nil
	}
	return p, err
}

// planGroupOfPeople plans a group that admits one group of a directory. It admits the people even if it has a problem, because it then
// stays disabled, and so denies them everything.
func (f *follower) planGroupOfPeople(ctx context.Context, g present, want Identity) error {
	// Without the directory no person can arrive, and so no Deny that is attached to one. The group must wait for them.
	_, dn, _ := strings.Cut(want.ProviderGroups[0], ":")
	record, _ := json.Marshal(iam.Person{DN: dn}) // it has only strings
	p, err := f.preview(ctx, string(record))
	g.refuse("%s", p.problem)
	if g.problem == "" && g.standing <= followed && len(g.stored.ProviderGroups) == 0 {
		first := present{task: f.newTask(revoking, g.kind, g.name), id: g.id, standing: g.standing}
		f.planRights(first, Identity{}, nil)
		first.add(Step{Op: silent}, f.setDisabled(g.id, true))
		f.planProviderGroups(first, want.ProviderGroups)
		g.standing, g.stored.Disabled, g.stored.ProviderGroups = followed, true, want.ProviderGroups
	}
	f.planIdentity(g, want)
	g.protect(g.standing)
	f.planStatus(g, true)
	return err
}

// planPeople takes the users of all people from a listing, which has the names of the wanted users too.
func (f *follower) planPeople(ctx context.Context, wanted []Person, here listing) error {
	var firstLapse time.Time
	planned, waiting := map[[4]string]bool{}, map[string]bool{}
	for _, want := range wanted {
		p, err := f.preview(ctx, want.Record)
		if err != nil {
			return err
		}
		if p.problem == "" {
			id := [4]string{p.Person.Provider, p.Person.Issuer, p.Person.Subject, strings.ToLower(p.Person.DN)}
			if planned[id] {
				p.problem = "the source has the same person with other rights too"
			}
			planned[id] = true
		}
		if p.problem != "" {
			f.newTask(writing, "person", want.Name).refuse("%s", p.problem)
			for _, k := range want.Keys {
				f.newTask(writing, "key", k.ID).refuse("its owner %q cannot move", want.Name)
				waiting[k.ID] = !k.Disabled
			}
			continue
		}
		if lapses := p.Person.Lapses; !lapses.IsZero() && (firstLapse.IsZero() || lapses.Before(firstLapse)) {
			firstLapse = lapses
		}
		if err := f.planPerson(ctx, want, p, here); err != nil {
			return err
		}
	}
	if !firstLapse.IsZero() {
		f.Warn("Keys from OpenID pause unless their owners sign in here, the first on " + firstLapse.Format(time.DateOnly) + ". `catena key list` shows each date.")
	}
	for _, e := range here.all {
		if e.Person != nil && here.unwanted[e.Name].ARN != "" {
			if err := f.planRelease(ctx, e, waiting); err != nil {
				return err
			}
		}
	}
	return nil
}

// takePerson returns the user of a person, or only a free name. Somebody who has left keeps their user, so their keys stay suspended.
func (l listing) takePerson(p preview) iamclient.Entry {
	i := slices.IndexFunc(l.all, func(e iamclient.Entry) bool { return e.ID == p.ID })
	if i < 0 && p.Person.DN != "" {
		i = slices.IndexFunc(l.all, func(e iamclient.Entry) bool { return e.Person != nil && strings.EqualFold(e.Person.DN, p.Person.DN) })
	}
	if i >= 0 {
		delete(l.unwanted, l.all[i].Name)
		return l.all[i]
	}
	name, suffix := p.Name, "@"+p.Person.Provider
	for n := 2; l.spelling[strings.ToLower(name)] != ""; n++ {
		name = fmt.Sprintf("%.*s-%d%s", 58-len(suffix), strings.TrimSuffix(p.Name, suffix), n, suffix) // a name has up to 64 characters
	}
	l.spelling[strings.ToLower(name)] = name
	return iamclient.Entry{Name: name}
}

func (f *follower) planPerson(ctx context.Context, want Person, p preview, here listing) error {
	e := here.takePerson(p)
	u := present{id: iamclient.Identity{Kind: iamclient.User, Name: e.Name}}
	first := f.newTask(revoking, "user", e.Name)
	u.task = f.newTask(writing, "user", e.Name)
	mark := []string{"UserName", e.Name, "Tags.member.1.Key", sourceTag, "Tags.member.1.Value", f.source}
	store := f.call("ImportPerson", append([]string{"Person", want.Record}, mark...)...)
	if e.ARN == "" {
		first.add(Step{Op: Create}, store)
		first.add(Step{Op: silent}, f.pause(u.id))
		u.standing, u.stored.Disabled, u.stored.Person = followed, true, p.Person
	} else {
		source, err := f.readPerson(ctx, &u, e)
		if err != nil {
			return err
		}
		if source == "" && !e.Disabled && f.standingOf(true, e.Created) == followed { // they have signed in here first
			first.add(Step{Op: Adopt}, f.call("TagUser", mark...))
			u.standing = followed
		}
		if p.isChanged && p.ID == e.ID {
			u.add(Step{Op: SetClaims}, store)
		}
	}
	for _, name := range want.Assigned { // the name alone selects a policy, even one that is not the source's
		if m, ok := f.policies[name]; ok && (m.problem == "" || !m.onlyAllows || f.sourcePolicies[name] > followed) {
			u.needs = append(u.needs, m.task)
		}
	}
	for _, group := range want.Groups {
		u.needs = append(u.needs, f.groups[group])
	}
	f.planIdentity(u, Identity{Policies: want.Policies, Problem: want.Problem})
	u.protect(u.standing)
	if err := f.planStatusOfPerson(ctx, u, e.ARN == ""); err != nil {
		return err
	}
	return f.planKeys(ctx, u, want.Keys)
}

// readPerson fills in the standing and what the Follower may change of a user. It returns the source that has marked the user, or "".
func (f *follower) readPerson(ctx context.Context, u *present, e iamclient.Entry) (source string, err error) {
	if source, err = f.IAM.Tag(ctx, e.Name, sourceTag); err != nil {
		return "", err
	}
	u.standing = f.standingOf(source == f.source, e.Created)
	u.stored, err = f.IAM.Show(ctx, u.id)
	u.stored.Groups = nil
	u.stored.Attached = slices.DeleteFunc(u.stored.Attached, func(arn string) bool {
		_, isOfSource := f.sourcePolicies[iam.ParseARN(arn).Name]
		return !isOfSource && !strings.Contains(arn, f.path())
	})
	return source, err
}

// planRelease takes from a person what the source no longer gives them. The user stays, because the person may still sign in.
// waiting has the keys that the source has, but for which the provider is missing here at the moment.
func (f *follower) planRelease(ctx context.Context, e iamclient.Entry, waiting map[string]bool) error {
	if source, err := f.IAM.Tag(ctx, e.Name, sourceTag); err != nil || source != f.source {
		return err
	}
	u := present{task: f.newTask(writing, "user", e.Name), id: iamclient.Identity{Kind: iamclient.User, Name: e.Name}}
	if _, err := f.readPerson(ctx, &u, e); err != nil {
		return err
	}
	f.planRights(u, Identity{}, nil)
	u.protect(u.standing)
	if u.standing == followed {
		if err := f.planStatusOfPerson(ctx, u, false); err != nil {
			return err
		}
		f.newTask(enabling, u.kind, u.name, u.task).add(Step{Op: silent}, f.call("UntagUser", "UserName", u.name, "TagKeys.member.1", sourceTag))
	} else { // no later pass would enable such a key again
		u.stored.Keys = slices.DeleteFunc(u.stored.Keys, func(k iamclient.Key) bool { return waiting[k.ID] })
	}
	return f.planKeys(ctx, u, nil)
}
