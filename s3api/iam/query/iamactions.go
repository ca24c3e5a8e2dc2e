package query

// iamAction declares an action of IAM. The fields are those of action, with spaces between the parameters.
type iamAction struct {
	name            string
	mode            mode
	resolve, handle step
	params          string
}

const (
	paged = " Marker? MaxItems?"
	// Amazon has none of the keyOptions.
	keyOptions = " SecretAccessKey? Expiration? KeyPolicy? KeyName? Description?"
)

var accountActions = []iamAction{
	{"GetAccountSummary", reads, noTarget, getAccountSummary, ""},
}

var userActions = []iamAction{
	{"CreateUser", writes, newTarget, createEntity, "UserName Path? Tags?"},
	{"GetUser", reads, resolveName, getEntity, "UserName?"},
	{"UpdateUser", writes, resolveName, renameEntity, "UserName NewUserName? NewPath?"},
	{"SetUserStatus", writes, resolveName, setStatus, "UserName Status"},
	{"ListGroupsForUser", reads, resolveName, listGroupsForUser, "UserName" + paged},
	{"CreateAccessKey", writes, resolveName, createAccessKey, "UserName? AccessKeyId?" + keyOptions},
	{"UpdateAccessKey", writes, resolveKeyOwner, updateAccessKey, "UserName? AccessKeyId Status? DryRun?" + keyOptions},
	{"DeleteAccessKey", writes, resolveKeyOwner, deleteAccessKey, "UserName? AccessKeyId"},
	{"ListAccessKeys", reads, resolveName, listAccessKeys, "UserName?" + paged},
	{"ChangePassword", writes, resolveCaller, changePassword, "OldPassword NewPassword"},
	{"ListUsers", reads, noTarget, listEntities, "PathPrefix?" + paged},
	{"DeleteUser", writes, resolveName, deleteEntity, "UserName"},
	{"PutUserPolicy", writes, resolveName, putInlinePolicy, "UserName PolicyName PolicyDocument"},
	{"GetUserPolicy", reads, resolveName, getInlinePolicy, "UserName PolicyName"},
	{"DeleteUserPolicy", writes, resolveName, deleteInlinePolicy, "UserName PolicyName"},
	{"ListUserPolicies", reads, resolveName, listInlinePolicies, "UserName" + paged},
	{"AttachUserPolicy", writes, resolveName, attachPolicy, "UserName PolicyArn"},
	{"DetachUserPolicy", writes, resolveName, detachPolicy, "UserName PolicyArn"},
	{"ListAttachedUserPolicies", reads, resolveName, listAttachedPolicies, "UserName PathPrefix?" + paged},
	{"TagUser", writes, resolveName, tagEntity, "UserName Tags"},
	{"UntagUser", writes, resolveName, untagEntity, "UserName TagKeys"},
	{"ListUserTags", reads, resolveName, listTags, "UserName" + paged},
	{"ImportPerson", writes, noTarget, importPerson, "Person UserName? Tags? DryRun?"},

	// Users have no other credentials, but Terraform asks for them before it deletes a user.
	{"GetLoginProfile", reads, resolveName, noLoginProfile, "UserName?"},
	{"DeleteLoginProfile", writes, resolveName, noLoginProfile, "UserName?"},
	{"ListMFADevices", reads, resolveName, emptyList("MFADevices"), "UserName?" + paged},
	{"ListVirtualMFADevices", reads, noTarget, emptyList("VirtualMFADevices"), "AssignmentStatus?" + paged},
	{"ListSSHPublicKeys", reads, resolveName, emptyList("SSHPublicKeys"), "UserName?" + paged},
	{"ListSigningCertificates", reads, resolveName, emptyList("Certificates"), "UserName?" + paged},
	{"ListServiceSpecificCredentials", reads, resolveName, emptyList("ServiceSpecificCredentials"), "UserName? ServiceName?" + paged},
}

var groupActions = []iamAction{
	{"CreateGroup", writes, newTarget, createEntity, "GroupName Path?"},
	{"GetGroup", reads, resolveName, getGroup, "GroupName" + paged},
	{"UpdateGroup", writes, resolveName, renameEntity, "GroupName NewGroupName? NewPath?"},
	{"SetGroupStatus", writes, resolveName, setStatus, "GroupName Status"},
	{"AddUserToGroup", writes, resolveName, addUserToGroup, "GroupName UserName"},
	{"RemoveUserFromGroup", writes, resolveGroupToLeave, removeUserFromGroup, "GroupName UserName"},
	{"AddProviderGroup", writes, resolveName, addProviderGroup, "GroupName ProviderGroup"},
	{"RemoveProviderGroup", writes, resolveName, removeProviderGroup, "GroupName ProviderGroup"},
	{"ListGroups", reads, noTarget, listEntities, "PathPrefix?" + paged},
	{"DeleteGroup", writes, resolveName, deleteEntity, "GroupName"},
	{"PutGroupPolicy", writes, resolveName, putInlinePolicy, "GroupName PolicyName PolicyDocument"},
	{"GetGroupPolicy", reads, resolveName, getInlinePolicy, "GroupName PolicyName"},
	{"DeleteGroupPolicy", writes, resolveName, deleteInlinePolicy, "GroupName PolicyName"},
	{"ListGroupPolicies", reads, resolveName, listInlinePolicies, "GroupName" + paged},
	{"AttachGroupPolicy", writes, resolveName, attachPolicy, "GroupName PolicyArn"},
	{"DetachGroupPolicy", writes, resolveName, detachPolicy, "GroupName PolicyArn"},
	{"ListAttachedGroupPolicies", reads, resolveName, listAttachedPolicies, "GroupName PathPrefix?" + paged},
}

var roleActions = []iamAction{
	{"CreateRole", writes, newTarget, createRole, "RoleName AssumeRolePolicyDocument Path? Description? MaxSessionDuration? Tags?"},
	{"GetRole", reads, resolveName, getEntity, "RoleName"},
	{"UpdateRole", writes, resolveName, updateRole, "RoleName Description? MaxSessionDuration?"},
	{"UpdateRoleDescription", writes, resolveName, updateRoleDescription, "RoleName Description"},
	{"UpdateAssumeRolePolicy", writes, resolveName, updateTrustPolicy, "RoleName PolicyDocument"},
	{"ListInstanceProfilesForRole", reads, resolveName, emptyList("InstanceProfiles"), "RoleName" + paged},
	{"ListRoles", reads, noTarget, listEntities, "PathPrefix?" + paged},
	{"DeleteRole", writes, resolveName, deleteEntity, "RoleName"},
	{"PutRolePolicy", writes, resolveName, putInlinePolicy, "RoleName PolicyName PolicyDocument"},
	{"GetRolePolicy", reads, resolveName, getInlinePolicy, "RoleName PolicyName"},
	{"DeleteRolePolicy", writes, resolveName, deleteInlinePolicy, "RoleName PolicyName"},
	{"ListRolePolicies", reads, resolveName, listInlinePolicies, "RoleName" + paged},
	{"AttachRolePolicy", writes, resolveName, attachPolicy, "RoleName PolicyArn"},
	{"DetachRolePolicy", writes, resolveName, detachPolicy, "RoleName PolicyArn"},
	{"ListAttachedRolePolicies", reads, resolveName, listAttachedPolicies, "RoleName PathPrefix?" + paged},
	{"TagRole", writes, resolveName, tagEntity, "RoleName Tags"},
	{"UntagRole", writes, resolveName, untagEntity, "RoleName TagKeys"},
	{"ListRoleTags", reads, resolveName, listTags, "RoleName" + paged},
}

var policyActions = []iamAction{
	{"CreatePolicy", writes, newTarget, createPolicy, "PolicyName PolicyDocument Path? Description? Tags?"},
	{"GetPolicy", reads, resolveARN, getEntity, "PolicyArn"},
	{"DeletePolicy", writes, resolveARN, deleteEntity, "PolicyArn"},
	{"ListPolicies", reads, noTarget, listPolicies, "Scope? OnlyAttached? PathPrefix? PolicyUsageFilter?" + paged},
	{"ListEntitiesForPolicy", reads, resolveARN, listEntitiesForPolicy, "PolicyArn EntityFilter? PathPrefix? PolicyUsageFilter?" + paged},
	{"CreatePolicyVersion", writes, resolveARN, createPolicyVersion, "PolicyArn PolicyDocument SetAsDefault?"},
	{"GetPolicyVersion", reads, resolveARN, getPolicyVersion, "PolicyArn VersionId"},
	{"DeletePolicyVersion", writes, resolveARN, deletePolicyVersion, "PolicyArn VersionId"},
	{"SetDefaultPolicyVersion", writes, resolveARN, setDefaultPolicyVersion, "PolicyArn VersionId"},
	{"ListPolicyVersions", reads, resolveARN, listPolicyVersions, "PolicyArn" + paged},
	{"TagPolicy", writes, resolveARN, tagEntity, "PolicyArn Tags"},
	{"UntagPolicy", writes, resolveARN, untagEntity, "PolicyArn TagKeys"},
	{"ListPolicyTags", reads, resolveARN, listTags, "PolicyArn" + paged},
}

var providerActions = []iamAction{
	{"CreateOpenIDConnectProvider", writes, newProvider, createProvider, "Url ClientIDList? ThumbprintList? Tags?"},
	{"GetOpenIDConnectProvider", reads, resolveARN, getProvider, "OpenIDConnectProviderArn"},
	{"DeleteOpenIDConnectProvider", writes, resolveARN, deleteEntity, "OpenIDConnectProviderArn"},
	{"ListOpenIDConnectProviders", reads, noTarget, listProviders, ""},
	{"AddClientIDToOpenIDConnectProvider", writes, resolveARN, addClientID, "OpenIDConnectProviderArn ClientID"},
	{"RemoveClientIDFromOpenIDConnectProvider", writes, resolveARN, removeClientID, "OpenIDConnectProviderArn ClientID"},
	{"UpdateOpenIDConnectProviderThumbprint", writes, resolveARN, updateThumbprints, "OpenIDConnectProviderArn ThumbprintList"},
	{"TagOpenIDConnectProvider", writes, resolveARN, tagEntity, "OpenIDConnectProviderArn Tags"},
	{"UntagOpenIDConnectProvider", writes, resolveARN, untagEntity, "OpenIDConnectProviderArn TagKeys"},
	{"ListOpenIDConnectProviderTags", reads, resolveARN, listTags, "OpenIDConnectProviderArn" + paged},
}
