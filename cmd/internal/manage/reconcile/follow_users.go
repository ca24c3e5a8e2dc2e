package reconcile

import (
	"context"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/manage/reconcile/removal"
	"catena/s3api/iam"
	"catena/s3api/iam/query"
)

const active = "Active"

func (f *follower) planUsers(ctx context.Context, wanted []Identity, people []Person) error {
	all, err := f.IAM.List(ctx, iamclient.User)
	if err != nil {
		return err
	}
	here := newListing(all, validUser)
	for _, want := range wanted {
		u := present{task: f.newTask(writing, "user", want.Name), id: iamclient.Identity{Kind: iamclient.User, Name: want.Name}}
		if e := here.take(u.task); e.ARN != "" {
			if u.standing, err = f.standingOfUser(ctx, e); err != nil {
				return err
			}
			if u.stored, err = f.IAM.Show(ctx, u.id); err != nil {
				return err
			}
		}
		f.planIdentity(u, want)
		u.protect(u.standing)
		f.planStatus(u, !want.Disabled)
		if err := f.planKeys(ctx, u, want.Keys); err != nil {
			return err
		}
	}
	if err := f.planPeople(ctx, people, here); err != nil {
		return err
	}
	for _, e := range here.rest() {
		if err := f.planRemoval(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

func (f *follower) standingOfUser(ctx context.Context, e iamclient.Entry) (standing, error) {
	if e.Person != nil { // planPeople decides
		return local, nil
	}
	source, err := f.IAM.Tag(ctx, e.Name, sourceTag)
	return f.standingOf(source == f.source, e.Created), err
}

// planStatus keeps a user disabled while its rights are incomplete. A new user has no key until then.
func (f *follower) planStatus(u present, want bool) {
	disable, enable := f.setDisabled(u.id, true), f.setDisabled(u.id, false)
	if u.stored.Person != nil {
		disable, enable = f.pause(u.id), f.resume(u.id)
	}
	switch is := !u.stored.Disabled; {
	case u.standing == absent && !want:
		u.add(Step{Op: Disable}, disable)
	case u.standing == absent:
	case is && (!want && u.standing != local || u.problem != "" && u.standing == followed):
		f.newTask(revoking, u.kind, u.name).revoke(Disable, disable)
	case u.standing != followed && want != is:
		u.refuse("it exists here with another status, and is not changed")
	case u.standing != followed:
	case is && u.hasWork():
		f.newTask(revoking, u.kind, u.name).add(Step{Op: silent}, disable)
		f.newTask(enabling, u.kind, u.name, u.task).add(Step{Op: silent}, enable)
	case want && !is:
		f.newTask(enabling, u.kind, u.name, u.task).add(Step{Op: Enable}, enable)
	}
}

// planRemoval handles a user that the source does not have.
func (f *follower) planRemoval(ctx context.Context, e iamclient.Entry) error {
	id := iamclient.Identity{Kind: iamclient.User, Name: e.Name}
	switch s, err := f.standingOfUser(ctx, e); {
	case err != nil:
		return err
	case s == followed:
		keys, err := f.IAM.Keys(ctx, e.Name)
		if err != nil {
			return err
		}
		step := Step{Op: Remove, Revokes: true}
		for _, k := range keys {
			step.Keys = append(step.Keys, k.ID)
		}
		f.lose(revoking, "user", e).add(step, func(ctx context.Context) error { return f.IAM.Remove(ctx, id) })
	case s == inUse && !e.Disabled:
		f.lose(revoking, "user", e).revoke(Disable, f.setDisabled(id, true))
	}
	return nil
}

// keyMark ends the description of each key but the one with its user's name.
func (f *follower) keyMark() string { return "(" + sourceTag + " " + f.source + ")" }

// standingOfKey takes all keys of a followed user for owned. So a revoked key cannot leave another one behind. People create
// keys only after a sign-in, so theirs count only with the mark.
func (f *follower) standingOfKey(owner present, k iamclient.Key) standing {
	if owner.name == iamclient.Root || owner.stored.Person != nil || owner.standing == inUse && k.ID != owner.name {
		return f.standingOf(strings.HasSuffix(k.Description, f.keyMark()), k.Created)
	}
	return owner.standing
}

func (f *follower) planKeys(ctx context.Context, owner present, wanted []Key) error {
	here := map[string]iamclient.Key{}
	room := iam.KeyQuota - len(owner.stored.Keys)
	for _, k := range owner.stored.Keys {
		s := f.standingOfKey(owner, k)
		f.tallyKey(owner, k, s)
		switch i := slices.IndexFunc(wanted, func(want Key) bool { return want.ID == k.ID }); {
		case s == followed && i < 0:
			f.newTask(revoking, "key", k.ID).revoke(Remove, f.removeKey(k.ID))
			room++
		case s != local && k.Status == active && (i < 0 || wanted[i].Disabled):
			f.newTask(revoking, "key", k.ID).revoke(Disable, func(ctx context.Context) error { return f.IAM.DisableKey(ctx, k.ID) })
			k.Status = "Inactive"
		}
		here[k.ID] = k
	}
	for _, want := range wanted {
		t := f.newTask(writing, "key", want.ID, owner.task)
		t.refuse("%s", want.Problem)
		if len(want.Policy) > query.MaxKeyPolicySize {
			t.refuse("the translation of its policy has more than %d bytes", query.MaxKeyPolicySize)
		}
		if want.ID != owner.name {
			want.Description = strings.TrimSpace(want.Description + " " + f.keyMark())
		}
		var err error
		if stored, exists := here[want.ID]; exists {
			err = f.planUpdate(ctx, t, owner, stored, want)
		} else if room <= 0 {
			t.refuse("its owner has more than %d keys", iam.KeyQuota)
		} else {
			room--
			err = f.planCreation(ctx, t, owner, want)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// tallyKey counts a further key of an owner that the source still has. A source may delete those that have expired.
func (f *follower) tallyKey(owner present, k iamclient.Key, s standing) {
	hasExpired := !k.Expires.IsZero() && !k.Expires.After(time.Now())
	switch {
	case k.ID == owner.name || hasExpired:
	case f.HasKey(k.ID):
		f.keep("key", s)
	case s == followed || s == inUse && k.Status == active:
		f.tally.Lose(removal.Loss{Kind: "key", Name: k.ID, Imported: k.Created})
	}
}

func (f *follower) removeKey(id string) write { return f.call("DeleteAccessKey", "AccessKeyId", id) }

func (f *follower) planCreation(ctx context.Context, t *task, owner present, want Key) error {
	if owner.standing == local {
		t.refuse("its user exists here already, and gets no further key")
	} else if owner.standing == inUse {
		t.refuse("its user is in use here, where the key may have been revoked")
	}
	if t.problem != "" {
		return nil
	}
	holder, err := f.planNewKey(ctx, t, owner.name, want)
	if holder != "" {
		t.refuse("here the id belongs to %s", holder)
	}
	return err
}

func (f *follower) planUpdate(ctx context.Context, t *task, owner present, stored iamclient.Key, want Key) error {
	s := f.standingOfKey(owner, stored)
	if t.problem != "" {
		if s == followed { // its earlier form may allow more
			f.newTask(revoking, "key", want.ID).revoke(Remove, f.removeKey(want.ID))
		}
		return nil
	}
	hasOtherSecret, err := f.IAM.UpdateKey(ctx, owner.name, iamclient.KeySpec{ID: want.ID, Secret: want.Secret}, true)
	hasOtherLimits := !stored.Expires.Equal(want.Expires) || !f.SameDocument(stored.Policy, want.Policy)
	hasOtherLabels := s == followed && (stored.Name != want.Name || stored.Description != want.Description)
	if hasOtherSecret || hasOtherLimits || hasOtherLabels || want.Disabled == (stored.Status == active) {
		t.add(Step{Op: ReplaceKey}, func(ctx context.Context) error {
			return f.IAM.ReplaceKey(ctx, owner.name, want.KeySpec, !want.Disabled)
		})
		t.undo = f.removeKey(want.ID)
	}
	if hasOtherSecret && s == followed {
		f.tally.Lose(removal.Loss{Kind: "key", Name: want.ID, Imported: stored.Created, IsNewSecret: true})
	}
	t.protect(s)
	return err
}
