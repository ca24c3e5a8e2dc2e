package query

// iamAction declares an action of IAM. The fields are those of action, with spaces between the parameters.
type iamAction struct {
	name            string
	mode            mode
	resolve, handle step
	params          string
}

const paged = " Marker? MaxItems?"

var accountActions = []iamAction{
	{"GetAccountSummary", reads, noTarget, getAccountSummary, ""},
}

var userActions = []iamAction{
	{"CreateUser", writes, newTarget, createEntity, "UserName Path? Tags?"},
	{"GetUser", reads, byName, getEntity, "UserName?"},
	{"UpdateUser", writes, byName, renameEntity, "UserName NewUserName? NewPath?"},
	{"ListGroupsForUser", reads, byName, listGroupsForUser, "UserName" + paged},
	{"CreateAccessKey", writes, byName, createAccessKey, "UserName?"},
	{"UpdateAccessKey", writes, byName, updateAccessKey, "UserName? AccessKeyId Status"},
	{"DeleteAccessKey", writes, byName, deleteAccessKey, "UserName? AccessKeyId"},
	{"ListAccessKeys", reads, byName, listAccessKeys, "UserName?" + paged},
	{"ListUsers", reads, noTarget, listEntities, "PathPrefix?" + paged},
	{"DeleteUser", writes, byName, deleteEntity, "UserName"},
	{"PutUserPolicy", writes, byName, putInlinePolicy, "UserName PolicyName PolicyDocument"},
	{"GetUserPolicy", reads, byName, getInlinePolicy, "UserName PolicyName"},
	{"DeleteUserPolicy", writes, byName, deleteInlinePolicy, "UserName PolicyName"},
	{"ListUserPolicies", reads, byName, listInlinePolicies, "UserName" + paged},
	{"AttachUserPolicy", writes, byName, attachPolicy, "UserName PolicyArn"},
	{"DetachUserPolicy", writes, byName, detachPolicy, "UserName PolicyArn"},
	{"ListAttachedUserPolicies", reads, byName, listAttachedPolicies, "UserName PathPrefix?" + paged},
	{"TagUser", writes, byName, tagEntity, "UserName Tags"},
	{"UntagUser", writes, byName, untagEntity, "UserName TagKeys"},
	{"ListUserTags", reads, byName, listTags, "UserName" + paged},

	// Users have no other credentials, but Terraform asks for them before it deletes a user.
	{"GetLoginProfile", reads, byName, noLoginProfile, "UserName?"},
	{"DeleteLoginProfile", writes, byName, noLoginProfile, "UserName?"},
	{"ListMFADevices", reads, byName, emptyList("MFADevices"), "UserName?" + paged},
	{"ListVirtualMFADevices", reads, noTarget, emptyList("VirtualMFADevices"), "AssignmentStatus?" + paged},
	{"ListSSHPublicKeys", reads, byName, emptyList("SSHPublicKeys"), "UserName?" + paged},
	{"ListSigningCertificates", reads, byName, emptyList("Certificates"), "UserName?" + paged},
	{"ListServiceSpecificCredentials", reads, byName, emptyList("ServiceSpecificCredentials"), "UserName? ServiceName?" + paged},
}

var groupActions = []iamAction{
	{"CreateGroup", writes, newTarget, createEntity, "GroupName Path?"},
	{"GetGroup", reads, byName, getGroup, "GroupName" + paged},
	{"UpdateGroup", writes, byName, renameEntity, "GroupName NewGroupName? NewPath?"},
	{"AddUserToGroup", writes, byName, addUserToGroup, "GroupName UserName"},
	{"RemoveUserFromGroup", writes, byName, removeUserFromGroup, "GroupName UserName"},
	{"ListGroups", reads, noTarget, listEntities, "PathPrefix?" + paged},
	{"DeleteGroup", writes, byName, deleteEntity, "GroupName"},
	{"PutGroupPolicy", writes, byName, putInlinePolicy, "GroupName PolicyName PolicyDocument"},
	{"GetGroupPolicy", reads, byName, getInlinePolicy, "GroupName PolicyName"},
	{"DeleteGroupPolicy", writes, byName, deleteInlinePolicy, "GroupName PolicyName"},
	{"ListGroupPolicies", reads, byName, listInlinePolicies, "GroupName" + paged},
	{"AttachGroupPolicy", writes, byName, attachPolicy, "GroupName PolicyArn"},
	{"DetachGroupPolicy", writes, byName, detachPolicy, "GroupName PolicyArn"},
	{"ListAttachedGroupPolicies", reads, byName, listAttachedPolicies, "GroupName PathPrefix?" + paged},
}

var roleActions = []iamAction{
	{"CreateRole", writes, newTarget, createRole, "RoleName AssumeRolePolicyDocument Path? Description? MaxSessionDuration? Tags?"},
	{"GetRole", reads, byName, getEntity, "RoleName"},
	{"UpdateRole", writes, byName, updateRole, "RoleName Description? MaxSessionDuration?"},
	{"UpdateRoleDescription", writes, byName, updateRoleDescription, "RoleName Description"},
	{"UpdateAssumeRolePolicy", writes, byName, updateTrustPolicy, "RoleName PolicyDocument"},
	{"ListInstanceProfilesForRole", reads, byName, emptyList("InstanceProfiles"), "RoleName" + paged},
	{"ListRoles", reads, noTarget, listEntities, "PathPrefix?" + paged},
	{"DeleteRole", writes, byName, deleteEntity, "RoleName"},
	{"PutRolePolicy", writes, byName, putInlinePolicy, "RoleName PolicyName PolicyDocument"},
	{"GetRolePolicy", reads, byName, getInlinePolicy, "RoleName PolicyName"},
	{"DeleteRolePolicy", writes, byName, deleteInlinePolicy, "RoleName PolicyName"},
	{"ListRolePolicies", reads, byName, listInlinePolicies, "RoleName" + paged},
	{"AttachRolePolicy", writes, byName, attachPolicy, "RoleName PolicyArn"},
	{"DetachRolePolicy", writes, byName, detachPolicy, "RoleName PolicyArn"},
	{"ListAttachedRolePolicies", reads, byName, listAttachedPolicies, "RoleName PathPrefix?" + paged},
	{"TagRole", writes, byName, tagEntity, "RoleName Tags"},
	{"UntagRole", writes, byName, untagEntity, "RoleName TagKeys"},
	{"ListRoleTags", reads, byName, listTags, "RoleName" + paged},
}

var policyActions = []iamAction{
	{"CreatePolicy", writes, newTarget, createPolicy, "PolicyName PolicyDocument Path? Description? Tags?"},
	{"GetPolicy", reads, byARN, getEntity, "PolicyArn"},
	{"DeletePolicy", writes, byARN, deleteEntity, "PolicyArn"},
	{"ListPolicies", reads, noTarget, listPolicies, "Scope? OnlyAttached? PathPrefix? PolicyUsageFilter?" + paged},
	{"ListEntitiesForPolicy", reads, byARN, listEntitiesForPolicy, "PolicyArn EntityFilter? PathPrefix? PolicyUsageFilter?" + paged},
	{"CreatePolicyVersion", writes, byARN, createPolicyVersion, "PolicyArn PolicyDocument SetAsDefault?"},
	{"GetPolicyVersion", reads, byARN, getPolicyVersion, "PolicyArn VersionId"},
	{"DeletePolicyVersion", writes, byARN, deletePolicyVersion, "PolicyArn VersionId"},
	{"SetDefaultPolicyVersion", writes, byARN, setDefaultPolicyVersion, "PolicyArn VersionId"},
	{"ListPolicyVersions", reads, byARN, listPolicyVersions, "PolicyArn" + paged},
	{"TagPolicy", writes, byARN, tagEntity, "PolicyArn Tags"},
	{"UntagPolicy", writes, byARN, untagEntity, "PolicyArn TagKeys"},
	{"ListPolicyTags", reads, byARN, listTags, "PolicyArn" + paged},
}

var providerActions = []iamAction{
	{"CreateOpenIDConnectProvider", writes, newProvider, createProvider, "Url ClientIDList? ThumbprintList? Tags?"},
	{"GetOpenIDConnectProvider", reads, byARN, getProvider, "OpenIDConnectProviderArn"},
	{"DeleteOpenIDConnectProvider", writes, byARN, deleteEntity, "OpenIDConnectProviderArn"},
	{"ListOpenIDConnectProviders", reads, noTarget, listProviders, ""},
	{"AddClientIDToOpenIDConnectProvider", writes, byARN, addClientID, "OpenIDConnectProviderArn ClientID"},
	{"RemoveClientIDFromOpenIDConnectProvider", writes, byARN, removeClientID, "OpenIDConnectProviderArn ClientID"},
	{"UpdateOpenIDConnectProviderThumbprint", writes, byARN, updateThumbprints, "OpenIDConnectProviderArn ThumbprintList"},
	{"TagOpenIDConnectProvider", writes, byARN, tagEntity, "OpenIDConnectProviderArn Tags"},
	{"UntagOpenIDConnectProvider", writes, byARN, untagEntity, "OpenIDConnectProviderArn TagKeys"},
	{"ListOpenIDConnectProviderTags", reads, byARN, listTags, "OpenIDConnectProviderArn" + paged},
}
