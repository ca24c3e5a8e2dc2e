package identities

import (
	"context"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/migrate/carry/removal"
	"catena/cmd/internal/minio/dialect"
)

// keySet has the keys of one owner by id. A user's own key is a service account without options.
type keySet map[string]serviceAccount

func (p *planner) isLive(a serviceAccount) bool {
	return a.expires().IsZero() || a.expires().After(p.Now)
}

func (p *planner) keysByUser() map[string]keySet {
	all := map[string]keySet{}
	for name, u := range p.export.users {
		all[name] = keySet{name: {SecretKey: u.SecretKey, Status: "on"}}
	}
	for id, a := range p.export.accounts {
		if has(all, a.Parent) && !a.isExternal() && p.isLive(a) {
			all[a.Parent][id] = a
		}
	}
	return all
}

// keyMark ends the description of a service account.
func (p *planner) keyMark() string { return "(" + sourceTag + " " + p.Source + ")" }

// planRoot handles the service accounts that belong to no user.
func (p *planner) planRoot(ctx context.Context) (err error) {
	keys := keySet{}
	for _, id := range sortedKeys(p.export.accounts) {
		switch a := p.export.accounts[id]; {
		case !p.isLive(a):
		case a.isExternal():
			p.newTask(writing, "key", id).refuse("its owner %.200q is an identity of LDAP or OpenID", a.Parent)
		case has(p.export.users, a.Parent):
		case p.HasPlugin:
			p.newTask(writing, "key", id).refuse(decidedByPlugin)
		case p.Roots == nil:
			p.newTask(writing, "key", id).refuse("its owner %.200q is no user, and the source's root is switched off", a.Parent)
		case !slices.Contains(p.Roots, a.Parent):
			p.newTask(writing, "key", id).refuse("its owner %.200q is no user; if that is the source's root, migrate with the admin credentials", a.Parent)
		default:
			keys[id] = a
		}
	}
	root := owner{task: &task{}, user: iamclient.Root, standing: followed}
	if root.stored.Keys, err = p.iam.Keys(ctx, iamclient.Root); err != nil {
		return err
	}
	return p.planKeys(ctx, root, keys)
}

// standingOfKey takes all keys of a followed user for imported. So a revoked key cannot leave another one behind.
func (p *planner) standingOfKey(o owner, k iamclient.Key) standing {
	if o.user == iamclient.Root || o.standing == inUse && k.ID != o.user {
		return p.standingOf(strings.HasSuffix(k.Description, p.keyMark()), k.Created)
	}
	return o.standing
}

func (p *planner) planKeys(ctx context.Context, o owner, want keySet) error {
	here := map[string]iamclient.Key{}
	room := maxKeys
	for _, k := range o.stored.Keys {
		s := p.standingOfKey(o, k)
		p.tallyKey(o, k, s)
		switch {
		case s == followed && !has(want, k.ID):
			p.newTask(revoking, "key", k.ID).remove(p.removeKey(k.ID))
			continue
		case s != local && k.Status == active && !isEnabled(want[k.ID].Status):
			p.newTask(revoking, "key", k.ID).disable(func(ctx context.Context) error { return p.iam.DisableKey(ctx, k.ID) })
			k.Status = "Inactive"
		}
		here[k.ID] = k
		room--
	}
	ids := sortedKeys(want)
	if o.user != iamclient.Root { // the user's own key gets room first
		ids = append([]string{o.user}, without(ids, []string{o.user})...)
	}
	for _, id := range ids {
		t := p.newTask(writing, "key", id, o.task)
		spec, enabled := p.specOf(t, o, want[id]), isEnabled(want[id].Status)
		var err error
		if has(here, id) {
			err = p.planUpdate(ctx, t, o, here[id], spec, enabled)
		} else if room--; room < 0 {
			t.refuse("its owner has more than %d keys", maxKeys)
		} else {
			err = p.planCreation(ctx, t, o, spec, enabled)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// tallyKey counts a service account whose owner the source still has. MinIO deletes those that have expired.
func (p *planner) tallyKey(o owner, k iamclient.Key, s standing) {
	hasExpired := !k.Expires.IsZero() && !k.Expires.After(p.Now)
	switch {
	case k.ID == o.user || hasExpired:
	case has(p.export.accounts, k.ID):
		p.keep("key", s)
	case s == followed || s == inUse && k.Status == active:
		p.tally.Lose(removal.Loss{Kind: "key", Name: k.ID, Imported: k.Created})
	}
}

const active = "Active"

func (p *planner) removeKey(id string) write { return p.call("DeleteAccessKey", "AccessKeyId", id) }

// specOf refuses a key that cannot have the same limits here.
func (p *planner) specOf(t *task, o owner, a serviceAccount) iamclient.KeySpec {
	policy, err := dialect.TranslateForKey(string(a.SessionPolicy))
	switch {
	case !validKey.MatchString(t.name):
		t.refuse("its id must match %s", validKey)
	case !validSecret.MatchString(a.SecretKey):
		t.refuse("its secret must have 8 to 128 printable characters")
	case err != nil:
		t.refuse("its policy cannot move: %v", err)
	case len(policy) > maxKeyPolicy:
		t.refuse("the translation of its policy has more than %d bytes", maxKeyPolicy)
	case a.SessionPolicy == "" && a.Claims["sa-policy"] == "embedded-policy":
		t.refuse("the export lacks its policy")
	case o.user == iamclient.Root && strings.Contains(strings.ToLower(policy), "aws:username"):
		t.refuse("its policy uses aws:username, which a root does not have here")
	}
	if t.name != o.user {
		a.Description = strings.TrimSpace(a.Description + " " + p.keyMark())
	}
	return iamclient.KeySpec{
		ID: t.name, Secret: a.SecretKey, Expires: a.expires().Truncate(time.Second), Policy: policy, Name: a.Name, Description: a.Description,
	}
}

func (p *planner) planCreation(ctx context.Context, t *task, o owner, spec iamclient.KeySpec, enabled bool) error {
	if o.standing == local {
		t.refuse("its user exists here already, and gets no further key")
	} else if o.standing == inUse {
		t.refuse("its user is in use here, where the key may have been revoked")
	}
	if t.problem != "" {
		return nil
	}
	other, err := p.iam.KeyOwner(ctx, spec.ID)
	if other != "" {
		t.refuse("here the id belongs to %s", other)
	}
	first := spec
	if !enabled { // a new key is active, so it gets its secret together with its status
		first.Secret = ""
	}
	t.add("create", func(ctx context.Context) error {
		if _, err := p.iam.CreateKey(ctx, o.user, first); err != nil || enabled {
			return err
		}
		return p.iam.ReplaceKey(ctx, o.user, spec, false)
	})
	return err
}

func (p *planner) planUpdate(ctx context.Context, t *task, o owner, stored iamclient.Key, spec iamclient.KeySpec, enabled bool) error {
	s := p.standingOfKey(o, stored)
	if t.problem != "" {
		if s == followed { // its earlier form may allow more
			p.newTask(revoking, "key", spec.ID).remove(p.removeKey(spec.ID))
		}
		return nil
	}
	hasOtherSecret, err := p.iam.UpdateKey(ctx, o.user, iamclient.KeySpec{ID: spec.ID, Secret: spec.Secret}, true)
	hasOtherLimits := !stored.Expires.Equal(spec.Expires) || !dialect.SameStatements(stored.Policy, spec.Policy)
	hasOtherLabels := s == followed && (stored.Name != spec.Name || stored.Description != spec.Description)
	if hasOtherSecret || hasOtherLimits || hasOtherLabels || enabled != (stored.Status == active) {
		t.add("set the secret, status and limits", func(ctx context.Context) error { return p.iam.ReplaceKey(ctx, o.user, spec, enabled) })
		t.undo = p.removeKey(spec.ID)
	}
	if hasOtherSecret && s == followed {
		p.tally.Lose(removal.Loss{Kind: "key", Name: spec.ID, Imported: stored.Created, IsNewSecret: true})
	}
	t.protect(s)
	return err
}
