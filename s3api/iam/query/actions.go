package query

import (
	"maps"
	"slices"
	"strings"

	"catena/s3api/iam"
)

// api is one of the two services.
type api struct{ name, version string }

var (
	iamAPI = api{"iam", "2010-05-08"}
	stsAPI = api{"sts", "2011-06-15"}
)

// access is how the caller of an action is authorized.
type access uint8

const (
	byPolicy   access = iota // a key, and policies that allow the action
	byWebToken               // a provider's token, and a trust policy that allows the action
	byKeyAlone               // a key; the action grants and reveals nothing that its owner lacks
)

// step is a resolver or a handler.
type step func(*request) error

// action is a row of the table.
type action struct {
	name   string
	api    api
	access access
	kind   iam.Kind // of the target, or of the entities that the action lists
	// params lists the accepted parameters. Optional ones end in a question mark.
	params          []string
	resolve, handle step
}

// writes reports whether the action needs a transaction.
func (a action) writes() bool {
	return a.api == iamAPI && !strings.HasPrefix(a.name, "Get") && !strings.HasPrefix(a.name, "List")
}

// nouns maps each kind to its spelling in the names of actions, parameters and elements.
var nouns = map[iam.Kind]string{
	iam.KindUser: "User", iam.KindGroup: "Group", iam.KindRole: "Role", iam.KindPolicy: "Policy", iam.KindProvider: "OpenIDConnectProvider",
}

const paged = " Marker? MaxItems?"

type table map[string]action

var actions = newTable()

// Actions returns the sorted names of all actions, as they occur in the parameter Action.
func Actions() []string { return slices.Sorted(maps.Keys(actions)) }

func newTable() table {
	t := table{}
	t.addUsers()
	t.addGroups()
	t.addRoles()
	t.addManagedPolicies()
	t.addProviders()
	t.addSTS()
	t.adder(iam.KindAccount)("GetAccountSummary", noTarget, getAccountSummary, "")
	return t
}

// adder returns a function that adds an IAM action. It replaces % with the kind's noun.
func (t table) adder(kind iam.Kind) func(name string, resolve, handle step, params string) {
	return func(name string, resolve, handle step, params string) {
		name, params = strings.ReplaceAll(name, "%", nouns[kind]), strings.ReplaceAll(params, "%", nouns[kind])
		t[name] = action{name: name, api: iamAPI, kind: kind, params: strings.Fields(params), resolve: resolve, handle: handle}
	}
}

// addCommon adds the actions that users, groups and roles share.
func (t table) addCommon(kind iam.Kind) {
	add := t.adder(kind)
	add("List%s", noTarget, listEntities, "PathPrefix?"+paged)
	add("Delete%", byName, deleteEntity, "%Name")
	add("Put%Policy", byName, putInlinePolicy, "%Name PolicyName PolicyDocument")
	add("Get%Policy", byName, getInlinePolicy, "%Name PolicyName")
	add("Delete%Policy", byName, deleteInlinePolicy, "%Name PolicyName")
	add("List%Policies", byName, listInlinePolicies, "%Name"+paged)
	add("Attach%Policy", byName, attachPolicy, "%Name PolicyArn")
	add("Detach%Policy", byName, detachPolicy, "%Name PolicyArn")
	add("ListAttached%Policies", byName, listAttachedPolicies, "%Name PathPrefix?"+paged)
}

func (t table) addTags(kind iam.Kind, resolve step, param string) {
	add := t.adder(kind)
	add("Tag%", resolve, tagEntity, param+" Tags")
	add("Untag%", resolve, untagEntity, param+" TagKeys")
	add("List%Tags", resolve, listTags, param+paged)
}

func (t table) addUsers() {
	t.addCommon(iam.KindUser)
	t.addTags(iam.KindUser, byName, "UserName")
	add := t.adder(iam.KindUser)
	add("CreateUser", newTarget, createEntity, "UserName Path? Tags?")
	add("GetUser", byName, getEntity, "UserName?")
	add("UpdateUser", byName, renameEntity, "UserName NewUserName? NewPath?")
	add("ListGroupsForUser", byName, listGroupsForUser, "UserName"+paged)
	add("CreateAccessKey", byName, createAccessKey, "UserName?")
	add("UpdateAccessKey", byName, updateAccessKey, "UserName? AccessKeyId Status")
	add("DeleteAccessKey", byName, deleteAccessKey, "UserName? AccessKeyId")
	add("ListAccessKeys", byName, listAccessKeys, "UserName?"+paged)

	// Users have no other credentials, but Terraform asks for them before it deletes a user.
	add("GetLoginProfile", byName, noLoginProfile, "UserName?")
	add("DeleteLoginProfile", byName, noLoginProfile, "UserName?")
	add("ListMFADevices", byName, emptyList("MFADevices"), "UserName?"+paged)
	add("ListVirtualMFADevices", noTarget, emptyList("VirtualMFADevices"), "AssignmentStatus?"+paged)
	add("ListSSHPublicKeys", byName, emptyList("SSHPublicKeys"), "UserName?"+paged)
	add("ListSigningCertificates", byName, emptyList("Certificates"), "UserName?"+paged)
	add("ListServiceSpecificCredentials", byName, emptyList("ServiceSpecificCredentials"), "UserName? ServiceName?"+paged)
}

func (t table) addGroups() {
	t.addCommon(iam.KindGroup)
	add := t.adder(iam.KindGroup)
	add("CreateGroup", newTarget, createEntity, "GroupName Path?")
	add("GetGroup", byName, getGroup, "GroupName"+paged)
	add("UpdateGroup", byName, renameEntity, "GroupName NewGroupName? NewPath?")
	add("AddUserToGroup", byName, addUserToGroup, "GroupName UserName")
	add("RemoveUserFromGroup", byName, removeUserFromGroup, "GroupName UserName")
}

func (t table) addRoles() {
	t.addCommon(iam.KindRole)
	t.addTags(iam.KindRole, byName, "RoleName")
	add := t.adder(iam.KindRole)
	add("CreateRole", newTarget, createRole, "RoleName AssumeRolePolicyDocument Path? Description? MaxSessionDuration? Tags?")
	add("GetRole", byName, getEntity, "RoleName")
	add("UpdateRole", byName, updateRole, "RoleName Description? MaxSessionDuration?")
	add("UpdateRoleDescription", byName, updateRoleDescription, "RoleName Description")
	add("UpdateAssumeRolePolicy", byName, updateTrustPolicy, "RoleName PolicyDocument")
	add("ListInstanceProfilesForRole", byName, emptyList("InstanceProfiles"), "RoleName"+paged)
}

func (t table) addManagedPolicies() {
	t.addTags(iam.KindPolicy, byARN, "PolicyArn")
	add := t.adder(iam.KindPolicy)
	add("CreatePolicy", newTarget, createPolicy, "PolicyName PolicyDocument Path? Description? Tags?")
	add("GetPolicy", byARN, getEntity, "PolicyArn")
	add("DeletePolicy", byARN, deleteEntity, "PolicyArn")
	add("ListPolicies", noTarget, listPolicies, "Scope? OnlyAttached? PathPrefix? PolicyUsageFilter?"+paged)
	add("ListEntitiesForPolicy", byARN, listEntitiesForPolicy, "PolicyArn EntityFilter? PathPrefix? PolicyUsageFilter?"+paged)
	add("CreatePolicyVersion", byARN, createPolicyVersion, "PolicyArn PolicyDocument SetAsDefault?")
	add("GetPolicyVersion", byARN, getPolicyVersion, "PolicyArn VersionId")
	add("DeletePolicyVersion", byARN, deletePolicyVersion, "PolicyArn VersionId")
	add("SetDefaultPolicyVersion", byARN, setDefaultPolicyVersion, "PolicyArn VersionId")
	add("ListPolicyVersions", byARN, listPolicyVersions, "PolicyArn"+paged)
}

func (t table) addProviders() {
	t.addTags(iam.KindProvider, byARN, "%Arn")
	add := t.adder(iam.KindProvider)
	add("Create%", newProvider, createProvider, "Url ClientIDList? ThumbprintList? Tags?")
	add("Get%", byARN, getProvider, "%Arn")
	add("Delete%", byARN, deleteEntity, "%Arn")
	add("List%s", noTarget, listProviders, "")
	add("AddClientIDTo%", byARN, addClientID, "%Arn ClientID")
	add("RemoveClientIDFrom%", byARN, removeClientID, "%Arn ClientID")
	add("Update%Thumbprint", byARN, updateThumbprints, "%Arn ThumbprintList")
}

func (t table) addSTS() {
	add := func(name string, access access, resolve, handle step, params string) {
		t[name] = action{name: name, api: stsAPI, access: access, kind: iam.KindRole, params: strings.Fields(params), resolve: resolve, handle: handle}
	}
	const assume = "RoleArn RoleSessionName DurationSeconds? Policy? PolicyArns? "
	add("GetCallerIdentity", byKeyAlone, noTarget, getCallerIdentity, "")
	add("GetSessionToken", byKeyAlone, noTarget, getSessionToken, "DurationSeconds?")
	add("AssumeRole", byPolicy, roleSession, assumeRole, assume+"ExternalId? Tags? TransitiveTagKeys? SourceIdentity?")
	add("AssumeRoleWithWebIdentity", byWebToken, roleSession, assumeRole, assume+"WebIdentityToken")
}
