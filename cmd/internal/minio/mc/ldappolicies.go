package mc

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/minio/dialect"
	"catena/s3api/iam"
)

// This file serves `mc idp ldap policy`. The policies of a person are those of their user. Those of a group in the directory are the
// policies of all IAM groups that admit it.

// noEffect is MinIO's answer to a change that leaves everything as it is. So a mistyped detach does not pass for a revocation.
func noEffect() error {
	return failure(http.StatusBadRequest, "XMinioAdminPolicyChangeAlreadyApplied", "The specified policy change is already in effect. (Specified policy update has no net effect)")
}

// readLDAPAttachment returns the request with a normalized group.
func (c *call) readLDAPAttachment() (attachment, error) {
	in, err := c.decodeAttachment()
	if err != nil || in.Group == "" {
		return in, err
	}
	if in.Group, err = iam.NormalizeDN(in.Group); err != nil {
		return in, failure(http.StatusNotFound, notFoundCode(iam.KindGroup), "A group needs its whole DN, such as cn=sales,ou=groups,dc=example,dc=com.")
	}
	return in, nil
}

// groupsAdmitting returns the IAM groups that admit the people of a group in the directory.
func (c *call) groupsAdmitting(dn string) []*iam.Entity {
	groups := c.GroupsOf(&iam.Person{Provider: iam.LDAP, Groups: []string{dn}})
	return slices.DeleteFunc(groups, func(g *iam.Entity) bool { return g.IsPlaceholder() || g.Account != c.account() })
}

// isShared reports whether a group has others than the people of one provider's group.
func (c *call) isShared(group *iam.Entity) bool {
	return len(group.ProviderGroups) > 1 || c.CountReferrers(group.ID, c.account()) > 0
}

// groupFor returns the IAM group that this package has made for a DN. It creates one if necessary.
func (c *call) groupFor(dn string) (*iam.Entity, error) {
	for _, group := range c.groupsAdmitting(dn) {
		if group.Path == cannedPath && !c.isShared(group) {
			return group, nil
		}
	}
	group := &iam.Entity{Kind: iam.KindGroup, Name: dialect.GroupName(dn, "")}
	if err := c.on(group, "CreateGroup", "Path", cannedPath); err != nil {
		return nil, err
	}
	return group, c.on(group, "AddProviderGroup", "ProviderGroup", iam.LDAP+":"+dn)
}

func attachToLDAP(c *call) (any, error) {
	if err := c.requireLDAP(); err != nil {
		return nil, err
	}
	in, err := c.readLDAPAttachment()
	if err != nil {
		return nil, err
	}
	var holder *iam.Entity
	if in.Group != "" {
		holder, err = c.groupFor(in.Group)
	} else {
		holder, err = c.enrollFor(in.User, in.Policies[0])
	}
	if err != nil {
		return nil, err
	}
	if err := c.attach(holder, in.Policies); err != nil {
		return nil, err
	}
	added := slices.DeleteFunc(slices.Clone(c.named(holder.Kind, holder.Name).Attached), func(id string) bool { return slices.Contains(holder.Attached, id) })
	if len(added) == 0 {
		return nil, noEffect()
	}
	if in.Group != "" {
		_, err = c.ask(func() (string, error) { return "", c.checkGroup(in.Group) })
	}
	return object{"policiesAttached": c.describe(added, nameOf), "updatedAt": time.Now().UTC()}, err
}

// enrollFor is enroll for a caller who wants to attach a policy.
func (c *call) enrollFor(nameOrDN, policy string) (*iam.Entity, error) {
	p, err := c.findPolicy(policy)
	switch {
	case err != nil:
		return nil, err
	case p == nil && dialect.Canned()[policy] == "":
		return nil, notFound(iam.KindPolicy)
	case p == nil:
		p = &iam.Entity{Kind: iam.KindPolicy, Account: c.account(), Path: cannedPath, Name: policy}
	}
	return c.enroll(nameOrDN, "AttachUserPolicy", "PolicyArn", p.ARN())
}

func (c *call) checkGroup(dn string) error {
	exists, err := c.LDAP.HasGroup(c.ctx, dn)
	if err == nil && !exists {
		return notFound(iam.KindGroup)
	}
	return err
}

// detachFromLDAP never asks the directory. It deletes a group of this package that no longer has any effect.
func detachFromLDAP(c *call) (any, error) {
	if err := c.requireLDAP(); err != nil {
		return nil, err
	}
	in, err := c.readLDAPAttachment()
	if err != nil {
		return nil, err
	}
	var holders []*iam.Entity
	if in.Group != "" {
		holders, err = c.groupsAdmitting(in.Group), c.Do("ListGroups")
	} else {
		holders = make([]*iam.Entity, 1)
		holders[0], err = c.findPerson(in.User)
	}
	if err != nil {
		return nil, err
	}
	var detached []string
	for _, holder := range holders {
		names, err := c.detach(holder, in.Policies)
		switch isUnused := len(names) == len(holder.Attached) && len(holder.Inline) == 0 && !holder.Disabled; {
		case err != nil, len(names) == 0, holder.Kind == iam.KindUser:
		case c.isShared(holder):
			err = invalid("The policy %s comes from the group %s, which has further members. Change it with `catena group` or `catena policy detach`.", names[0], holder.Name)
		case isUnused && holder.Path == cannedPath:
			err = c.on(holder, "RemoveProviderGroup", "ProviderGroup", holder.ProviderGroups[0])
			if err == nil {
				err = c.on(holder, "DeleteGroup")
			}
		}
		if err != nil {
			return nil, err
		}
		detached = append(detached, names...)
	}
	if len(detached) == 0 {
		return nil, noEffect()
	}
	return object{"policiesDetached": sortedSet(detached), "updatedAt": time.Now().UTC()}, nil
}

func sortedSet(texts []string) []string { return slices.Compact(slices.Sorted(slices.Values(texts))) }

// listLDAPAttachments is listAttachments for DNs. As at MinIO, it omits people and groups without policies.
func listLDAPAttachments(c *call) (any, error) {
	if err := c.requireLDAP(); err != nil {
		return nil, err
	}
	if err := cmp.Or(c.Do("ListUsers"), c.Do("ListGroups")); err != nil {
		return nil, err
	}
	users, groups, policies := c.params("user"), c.params("group"), c.params("policy")
	ofUsers, err := c.attachmentsOfPeople(users)
	if err != nil {
		return nil, err
	}
	out := object{"timestamp": time.Now().UTC(), "userMappings": ofUsers}
	if out["groupMappings"], err = c.attachmentsOfDNs(groups); err != nil {
		return nil, err
	}
	if policies != nil || users == nil && groups == nil {
		out["policyMappings"], err = c.holdersOf(policies, c.referringDNs)
	}
	return out, err
}

func (c *call) attachmentsOfPeople(names []string) (all []object, err error) {
	for _, name := range names {
		user := c.knownPerson(name)
		if user == nil {
			continue
		}
		own, err := c.policiesOf(user)
		if err != nil {
			return nil, err
		}
		groups, err := c.attachmentsOfDNs(user.Person.Groups)
		if err != nil {
			return nil, err
		}
		if own != nil || groups != nil {
			all = append(all, object{"user": user.Person.DN, "policies": own, "memberOfMappings": groups})
		}
	}
	return all, nil
}

func (c *call) attachmentsOfDNs(groups []string) (all []object, err error) {
	for _, text := range groups {
		dn, _ := iam.NormalizeDN(text) // no group admits the empty text
		var names []string
		for _, group := range c.groupsAdmitting(dn) {
			attached, err := c.policiesOf(group)
			if err != nil {
				return nil, err
			}
			names = append(names, attached...)
		}
		if names != nil {
			all = append(all, object{"group": dn, "policies": sortedSet(names)})
		}
	}
	return all, nil
}

// referringDNs returns the DNs of the people or groups that have a policy.
func (c *call) referringDNs(policy *iam.Entity, kind iam.Kind) (dns []string) {
	for _, e := range c.Referrers(policy.ID, c.account(), "") {
		if kind == iam.KindUser && e.Person != nil && e.Person.DN != "" {
			dns = append(dns, e.Person.DN)
		}
		for _, name := range e.ProviderGroups {
			if dn, ok := strings.CutPrefix(name, iam.LDAP+":"); ok && kind == iam.KindGroup {
				dns = append(dns, dn)
			}
		}
	}
	return sortedSet(dns)
}
