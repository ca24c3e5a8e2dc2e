package mc

import (
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/minio/dialect"
	"catena/s3api/iam"
)

// policiesOf returns the names of the managed policies of a user or group.
func (c *call) policiesOf(e *iam.Entity) ([]string, error) {
	return c.describe(e.Attached, nameOf), c.on(e, "ListAttached%Policies")
}

// attachment is the body of a request that attaches or detaches policies.
type attachment struct {
	Policies    []string
	User, Group string
}

func (c *call) decodeAttachment() (in attachment, err error) {
	err = c.decode(&in)
	if err == nil && (len(in.Policies) == 0 || (in.User == "") == (in.Group == "")) {
		err = invalid("The request must name policies, and either a user or a group.")
	}
	return in, err
}

// readAttachment returns the user or group and the policies that the body names.
func (c *call) readAttachment() (holder *iam.Entity, policies []string, err error) {
	in, err := c.decodeAttachment()
	switch {
	case err != nil:
	case in.User != "":
		holder, err = c.find(iam.KindUser, in.User)
	default:
		holder, err = c.find(iam.KindGroup, in.Group)
	}
	return holder, in.Policies, err
}

func (c *call) attach(holder *iam.Entity, names []string) error {
	for _, name := range sortedSet(names) {
		p, err := c.findPolicy(name)
		if canned := dialect.Canned()[name]; err == nil && p == nil && canned != "" {
			err = c.createPolicy(cannedPath, name, canned)
			p = c.named(iam.KindPolicy, name)
		}
		if err != nil {
			return err
		}
		if p == nil {
			return notFound(iam.KindPolicy)
		}
		if err := c.on(holder, "Attach%Policy", "PolicyArn", p.ARN()); err != nil {
			return err
		}
	}
	return nil
}

func attachPolicies(c *call) (any, error) {
	holder, names, err := c.readAttachment()
	if err != nil {
		return nil, err
	}
	return object{"policiesAttached": names, "updatedAt": time.Now().UTC()}, c.attach(holder, names)
}

func detachPolicies(c *call) (any, error) {
	holder, names, err := c.readAttachment()
	if err != nil {
		return nil, err
	}
	_, err = c.detach(holder, names)
	return object{"policiesDetached": names, "updatedAt": time.Now().UTC()}, err
}

// detach returns the names of the policies that were attached. It refuses an inline one, whose rights would remain.
func (c *call) detach(holder *iam.Entity, names []string) (detached []string, err error) {
	if err := c.on(holder, "ListAttached%Policies"); err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(names, func(name string) bool { return holder.Inline[name] != "" }); i >= 0 {
		return nil, invalid("%s is an inline policy or a preset. Remove it with `catena policy detach`.", names[i])
	}
	arns := slices.DeleteFunc(c.describe(holder.Attached, (*iam.Entity).ARN), func(arn string) bool {
		return !slices.Contains(names, iam.ParseARN(arn).Name)
	})
	for _, arn := range arns {
		detached = append(detached, iam.ParseARN(arn).Name)
	}
	return detached, c.onEach(holder, "Detach%Policy", "PolicyArn", arns)
}

func (c *call) detachAll(holder *iam.Entity) error {
	return c.onEach(holder, "Detach%Policy", "PolicyArn", c.describe(holder.Attached, (*iam.Entity).ARN))
}

// replacePolicies serves `mc admin policy set`, which mc had until 2023.
func replacePolicies(c *call) (any, error) {
	kind := iam.KindUser
	if c.param("isGroup") == "true" {
		kind = iam.KindGroup
	}
	holder, err := c.find(kind, c.param("userOrGroup"))
	if err != nil {
		return nil, err
	}
	if err := c.detachAll(holder); err != nil {
		return nil, err
	}
	return nil, c.attach(holder, strings.Fields(strings.ReplaceAll(c.param("policyName"), ",", " ")))
}

// listAttachments describes the users, groups and policies in the query. The default is all policies that are attached.
func listAttachments(c *call) (_ any, err error) {
	out := object{"timestamp": time.Now().UTC()}
	users, groups, policies := c.params("user"), c.params("group"), c.params("policy")
	if out["userMappings"], err = c.attachmentsOf(iam.KindUser, users); err != nil {
		return nil, err
	}
	if out["groupMappings"], err = c.attachmentsOf(iam.KindGroup, groups); err != nil {
		return nil, err
	}
	if policies != nil || users == nil && groups == nil {
		out["policyMappings"], err = c.holdersOf(policies, c.referrers)
	}
	return out, err
}

func (c *call) attachmentsOf(kind iam.Kind, names []string) (all []object, err error) {
	for _, name := range names {
		e, err := c.find(kind, name)
		if err != nil {
			return nil, err
		}
		out := object{string(kind): name}
		if out["policies"], err = c.policiesOf(e); err != nil {
			return nil, err
		}
		if out["memberOfMappings"], err = c.attachmentsOf(iam.KindGroup, c.describe(e.Groups, nameOf)); err != nil {
			return nil, err
		}
		all = append(all, out)
	}
	return all, nil
}

// holdersOf describes the policies with the names, or all if there are none. It omits those for which holders returns nothing.
func (c *call) holdersOf(names []string, holders func(*iam.Entity, iam.Kind) []string) (all []object, err error) {
	if err := c.Do("ListPolicies"); err != nil {
		return nil, err
	}
	for _, account := range []string{c.account(), iam.BuiltinAccount} {
		for _, p := range c.List(iam.KindPolicy, account, "") {
			users, groups := holders(p, iam.KindUser), holders(p, iam.KindGroup)
			if len(users)+len(groups) == 0 || names != nil && !slices.Contains(names, p.Name) {
				continue
			}
			if err := c.Do("ListEntitiesForPolicy", "PolicyArn", p.ARN()); err != nil {
				return nil, err
			}
			all = append(all, object{"policy": p.Name, "users": users, "groups": groups})
		}
	}
	return all, nil
}
