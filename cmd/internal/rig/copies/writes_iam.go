package copies

import (
	"slices"
	"strings"
)

func (w *writer) call(action string, params ...string) write {
	return write{kind: action, send: func() error {
		_, err := w.source().CallIAM(w.ctx, action, params...)
		return err
	}}
}

func (w *writer) changeIdentities() error {
	s := w.own("identities", &subject{read: Reader.addIdentities})
	return w.perform(s, w.chooseForIdentities(s.latest()))
}

// chooseForIdentities returns a write that suits the directory's facts. A deletion is refused while something refers to its entity.
func (w *writer) chooseForIdentities(f Facts) write {
	document := w.policy("", plainBucket)
	policies := slices.DeleteFunc(elements(f[factOf("ListPolicies")], "Arn"), func(arn string) bool { return strings.Contains(arn, ":aws:policy/") })
	if len(policies) < 2 {
		return w.call("CreatePolicy", "PolicyName", w.word(), "PolicyDocument", document)
	}
	kind := pick(w, "User", "User", "Group")
	param, name := kind+"Name", pick(w, "one", "two")
	if f[factOf("Get"+kind, param, name)] == "" {
		return w.call("Create"+kind, param, name)
	}
	policy := pick(w, policies...)
	choices := []write{
		w.call("Delete"+kind, param, name),
		w.call("Attach"+kind+"Policy", param, name, "PolicyArn", policy),
		w.call("Put"+kind+"Policy", param, name, "PolicyName", "inline", "PolicyDocument", document),
		w.call("Delete"+kind+"Policy", param, name, "PolicyName", "inline"),
		pick(w, w.call("DeletePolicy", "PolicyArn", policy), w.call("CreatePolicyVersion", "PolicyArn", policy, "PolicyDocument", document, "SetAsDefault", "true")),
	}
	for _, arn := range elements(f[factOf("ListAttached"+kind+"Policies", param, name)], "PolicyArn") {
		choices = append(choices, w.call("Detach"+kind+"Policy", param, name, "PolicyArn", arn))
	}
	if kind == "Group" {
		return pick(w, choices...)
	}
	choices = append(choices, w.call("CreateAccessKey", param, name), w.call("AddUserToGroup", param, name, "GroupName", pick(w, "one", "two")))
	for _, group := range elements(f[factOf("ListGroupsForUser", param, name)], "GroupName") {
		choices = append(choices, w.call("RemoveUserFromGroup", param, name, "GroupName", group))
	}
	for _, id := range elements(f[factOf("ListAccessKeys", param, name)], "AccessKeyId") {
		choices = append(choices,
			w.call("DeleteAccessKey", param, name, "AccessKeyId", id),
			w.call("UpdateAccessKey", param, name, "AccessKeyId", id, "Status", pick(w, "Active", "Inactive")))
	}
	return pick(w, choices...)
}
