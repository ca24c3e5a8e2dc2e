package mc

import (
	"net/http"
	"strings"

	"catena/s3api/iam"
)

// maxMembers keeps a change of a group within the size of a transaction.
const maxMembers = 200

// updateGroup adds or removes members. It creates a missing group for an addition. A removal without members deletes the group.
func updateGroup(c *call) (_ any, err error) {
	var in struct {
		Group    string
		Members  []string
		IsRemove bool
	}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	if len(in.Members) > maxMembers {
		return nil, invalid("One request can name up to %d members.", maxMembers)
	}
	var group *iam.Entity
	if in.IsRemove {
		group, err = c.find(iam.KindGroup, in.Group)
	} else {
		group, _, err = c.findOrCreate(iam.KindGroup, in.Group)
	}
	if err != nil {
		return nil, err
	}
	for _, name := range in.Members {
		if _, err := c.find(iam.KindUser, name); err != nil {
			return nil, err
		}
	}
	switch {
	case !in.IsRemove:
		return nil, c.onEach(group, "AddUserToGroup", "UserName", in.Members)
	case len(in.Members) > 0:
		return nil, c.onEach(group, "RemoveUserFromGroup", "UserName", in.Members)
	case c.CountReferrers(group.ID, c.account()) > 0:
		return nil, failure(http.StatusBadRequest, "XMinioAdminGroupNotEmpty", "The specified group is not empty. Remove its members first.")
	}
	return nil, c.remove(group)
}

func listGroups(c *call) (any, error) {
	names := []string{}
	for _, group := range c.List(iam.KindGroup, c.account(), "") {
		names = append(names, group.Name)
	}
	return names, c.Do("ListGroups")
}

func showGroup(c *call) (any, error) {
	group, err := c.find(iam.KindGroup, c.param("group"))
	if err != nil {
		return nil, err
	}
	policies, err := c.policiesOf(group)
	return object{
		"name": group.Name, "status": formatStatus(group.Disabled), "members": c.referrers(group, iam.KindUser),
		"policy": strings.Join(policies, ","), "updatedAt": group.Created,
	}, err
}

// referrers returns the names of a group's members, or of the users or groups that have a policy.
func (c *call) referrers(e *iam.Entity, kind iam.Kind) (names []string) {
	for _, referrer := range c.Referrers(e.ID, c.account(), "") {
		if referrer.Kind == kind {
			names = append(names, referrer.Name)
		}
	}
	return names
}

func setGroupStatus(c *call) (any, error) {
	group, err := c.find(iam.KindGroup, c.param("group"))
	if err != nil {
		return nil, err
	}
	return nil, c.setStatus(group, c.param("status"))
}
