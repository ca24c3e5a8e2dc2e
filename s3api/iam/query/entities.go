package query

import (
	"cmp"
	"slices"

	"catena/s3api/iam"
	"catena/s3api/policy"
)

const (
	// MaxGroupsPerUser is the number of groups that a user can be in.
	MaxGroupsPerUser = 10
	maxTrustSize     = 4096
)

// describe returns the fields of a root, user, group, role or managed policy.
func (r *request) describe(e *iam.Entity) fragment {
	out := text("Arn", e.ARN()) + text("CreateDate", e.Created)
	switch e.Kind {
	case iam.KindAccount:
		return out + text("UserId", e.ID)
	case iam.KindRole:
		out += policyText("AssumeRolePolicyDocument", cmp.Or(e.Trust, "{}")) + text("MaxSessionDuration", e.MaxSessionSeconds)
	case iam.KindPolicy:
		out += r.describePolicy(e)
	case iam.KindUser:
		out += r.describePerson(e)
	}
	if len(e.ProviderGroups) > 0 {
		out += list("ProviderGroups", e.ProviderGroups, textMember)
	}
	if e.Disabled {
		out += text("Disabled", true)
	}
	return nameAndID(e) + text("Path", e.Path) + out + optionalText("Description", e.Description)
}

func nameAndID(e *iam.Entity) fragment {
	return text(nouns[e.Kind]+"Name", e.Name) + text(nouns[e.Kind]+"Id", e.ID)
}

func (r *request) entityMember(e *iam.Entity) fragment { return member(r.describe(e)) }

// create stores a new target with the description and tags in the parameters.
func (r *request) create() error {
	r.target.Description, r.target.Tags = r.params.Get("Description"), r.params.tags()
	if len(r.target.Tags) > 0 {
		if err := r.require("iam:Tag" + nouns[r.target.Kind]); err != nil {
			return err
		}
	}
	return r.saveWithNewName()
}

// saveWithNewName refuses a name that could select another entity where both names and ids are accepted.
func (r *request) saveWithNewName() error {
	if e := r.target; e.Kind.LooksLikeID(e.Name) {
		return invalid("The name %s has the form of a %s id. Choose another one.", e.Name, e.Kind)
	}
	return r.save()
}

func createEntity(r *request) error {
	if err := r.create(); err != nil {
		return err
	}
	return getEntity(r)
}

func getEntity(r *request) error {
	r.out = element(nouns[r.action.kind], r.describe(r.target), r.describeTags())
	return nil
}

func listEntities(r *request) error {
	kind := r.action.kind
	return writePage(r, nouns[kind]+"s", r.filtered(r.snapshot.List(kind, r.account(), r.marker())), r.entityMember)
}

// renameEntity changes the target's name or path. The caller also needs permission for the new ARN,
// because policies may grant access to it.
func renameEntity(r *request) error {
	e := r.target
	e.Name = cmp.Or(r.params.Get("New"+nouns[e.Kind]+"Name"), e.Name)
	e.Path = cmp.Or(r.params.Get("NewPath"), e.Path)
	if err := r.require(r.result.Action); err != nil {
		return err
	}
	return r.saveWithNewName()
}

func setStatus(r *request) error {
	return r.tx.SetDisabled(r.target, r.params.Get("Status") == "Inactive")
}

func deleteEntity(r *request) error {
	if err := r.requireRootForPlaceholder(r.target); err != nil {
		return err
	}
	var first string
	switch e := r.target; {
	case len(e.Keys) > 0:
		first = "delete its access keys"
	case len(e.Inline) > 0:
		first = "delete its inline policies"
	case len(e.Attached) > 0:
		first = "detach its policies"
	case len(e.Groups) > 0:
		first = "remove it from its groups"
	case len(e.ProviderGroups) > 0:
		first = "remove its provider's groups"
	case len(e.Versions) > 1:
		first = "delete its other versions"
	default:
		return r.tx.Delete(e)
	}
	return iam.Errorf(iam.DeleteConflict, "Cannot delete %s %s. You must %s first.", r.target.Kind, r.target.Name, first)
}

func getAccountSummary(r *request) error {
	entry := func(key string, value int) fragment { return element("entry", text("key", key), text("value", value)) }
	usage := func(key string, kind iam.Kind) fragment {
		return entry(key, r.snapshot.Count(kind, r.account())) + entry(key+"Quota", kind.Quota())
	}
	r.out = element("SummaryMap",
		usage("Users", iam.KindUser), usage("Groups", iam.KindGroup), usage("Roles", iam.KindRole), usage("Policies", iam.KindPolicy),
		entry("AccessKeysPerUserQuota", r.snapshot.KeyQuota()), entry("GroupsPerUserQuota", MaxGroupsPerUser),
		entry("PolicySizeQuota", MaxManagedSize), entry("VersionsPerPolicyQuota", MaxPolicyVersions))
	return nil
}

func getGroup(r *request) error {
	r.out = element("Group", r.describe(r.target))
	return writePage(r, "Users", r.snapshot.Referrers(r.target.ID, r.account(), r.marker()), r.entityMember)
}

func listGroupsForUser(r *request) error {
	return writePage(r, "Groups", r.entitiesWithIDs(iam.KindGroup, r.target.Groups), r.entityMember)
}

func addUserToGroup(r *request) error { return r.changeMembership(with) }

func removeUserFromGroup(r *request) error {
	if err := r.requireRootForPlaceholder(r.target); err != nil {
		return err
	}
	return r.changeMembership(without)
}

// changeMembership changes the user's record, so its cost does not depend on the size of the group.
func (r *request) changeMembership(change func([]string, string) []string) error {
	name := r.params.Get("UserName")
	user := r.snapshot.ByName(iam.KindUser, r.account(), name)
	if user == nil {
		return notFound("user", name)
	}
	user = user.Clone()
	user.Groups = change(user.Groups, r.target.ID)
	if len(user.Groups) > MaxGroupsPerUser {
		return overQuota("GroupsPerUser", MaxGroupsPerUser)
	}
	return r.tx.Put(user)
}

// with adds an item to a set.
func with(set []string, item string) []string {
	if slices.Contains(set, item) {
		return set
	}
	return append(set, item)
}

// without removes an item from a set.
func without(set []string, item string) []string {
	return slices.DeleteFunc(set, func(s string) bool { return s == item })
}

func createRole(r *request) error {
	if err := cmp.Or(r.setTrust("AssumeRolePolicyDocument"), r.setMaxSession()); err != nil {
		return err
	}
	return createEntity(r)
}

func updateRole(r *request) error {
	if err := r.setMaxSession(); err != nil {
		return err
	}
	if r.params.Has("Description") {
		r.target.Description = r.params.Get("Description")
	}
	return r.save()
}

func updateRoleDescription(r *request) error {
	if err := updateRole(r); err != nil {
		return err
	}
	return getEntity(r)
}

func updateTrustPolicy(r *request) error {
	if err := r.setTrust("PolicyDocument"); err != nil {
		return err
	}
	return r.save()
}

func (r *request) setTrust(param string) error {
	document, err := r.params.document(param, policy.TrustPolicy)
	if err != nil {
		return err
	}
	r.target.Trust, r.target.TrustsClaims, r.target.Generation = document, true, r.generation()
	// ListRoles returns trust policies, so their white space needs a limit too.
	if documentSize(r.target.Trust) > maxTrustSize || len(r.target.Trust) > 4*maxTrustSize {
		return overQuota("ACLSizePerRole", maxTrustSize)
	}
	return nil
}

func (r *request) setMaxSession() (err error) {
	r.target.MaxSessionSeconds, err = r.params.number("MaxSessionDuration", cmp.Or(r.target.MaxSessionSeconds, hour), hour, 12*hour)
	return err
}
