package mc

// trait is a property of an endpoint.
type trait uint8

const (
	sealedRequest trait = 1 << iota
	sealedResponse
	noContent // mc insists on the status 204
	// onCluster endpoints run without a batch.
	onCluster
	appliesConfig
)

// endpoint is a route of the admin API. Those with the method GET only read.
type endpoint struct {
	// actions are MinIO's names, of which it requires one.
	actions string
	traits  trait
	// serve returns the value to send as JSON, or nil.
	serve func(*call) (any, error)
	// params are the parameters of the query. Others are refused. Each is honoured, except for these harmless ones:
	//
	//   - metrics and capacity ask for further figures, which clients treat as optional.
	//   - no-cache, wait and the type of a restart change nothing, because answers are fresh and a restart has nothing to do.
	//   - env asks get-config-kv to include the targets from variables, as it always does.
	//   - creds, sync, bandwidth and path name what an update changes. The body has the whole target.
	//   - healthcheck and older-than only save work. We check targets at our own pace, and copy only what differs.
	params string
}

const associate = "admin:UpdatePolicyAssociation admin:AttachUserOrGroupPolicy"

var endpoints = map[string]endpoint{
	"PUT add-user":        {"admin:CreateUser", sealedRequest, addUser, "accessKey"},
	"GET list-users":      {"admin:ListUsers", sealedResponse, listUsers, ""},
	"GET user-info":       {"admin:GetUser", 0, showUser, "accessKey"},
	"PUT set-user-status": {"admin:EnableUser", 0, setUserStatus, "accessKey status"},
	"DELETE remove-user":  {"admin:DeleteUser", 0, removeUser, "accessKey"},

	"PUT update-group-members": {"admin:AddUserToGroup", 0, updateGroup, ""},
	"GET groups":               {"admin:ListGroups", 0, listGroups, ""},
	"GET group":                {"admin:GetGroup", 0, showGroup, "group"},
	"PUT set-group-status":     {"admin:EnableGroup", 0, setGroupStatus, "group status"},

	"PUT add-canned-policy":           {"admin:CreatePolicy", 0, putPolicy, "name"},
	"GET list-canned-policies":        {"admin:ListUserPolicies", 0, listPolicies, ""},
	"GET info-canned-policy":          {"admin:GetPolicy", 0, showPolicy, "name v"},
	"DELETE remove-canned-policy":     {"admin:DeletePolicy", 0, removePolicy, "name"},
	"POST idp/builtin/policy/attach":  {associate, sealedRequest | sealedResponse, attachPolicies, ""},
	"POST idp/builtin/policy/detach":  {associate, sealedRequest | sealedResponse, detachPolicies, ""},
	"PUT set-user-or-group-policy":    {"admin:AttachUserOrGroupPolicy", 0, replacePolicies, "policyName userOrGroup isGroup"},
	"GET idp/builtin/policy-entities": {"admin:ListUsers admin:ListGroups admin:ListUserPolicies", sealedResponse, listAttachments, "user group policy"},

	"PUT add-service-account":       {"admin:CreateServiceAccount", sealedRequest | sealedResponse, addKey, ""},
	"POST update-service-account":   {"admin:UpdateServiceAccount", sealedRequest | noContent, updateKey, "accessKey"},
	"GET list-service-accounts":     {"admin:ListServiceAccounts", sealedResponse, listKeys, "user"},
	"GET list-access-keys-bulk":     {"admin:ListServiceAccounts", sealedResponse, listKeysByOwner, "listType users all"},
	"GET info-service-account":      {"admin:ListServiceAccounts", sealedResponse, showKey, "accessKey"},
	"GET info-access-key":           {"admin:ListServiceAccounts", sealedResponse, showKey, "accessKey"},
	"DELETE delete-service-account": {"admin:RemoveServiceAccount", noContent, removeKey, "accessKey"},

	"POST idp/ldap/policy/attach":          {"admin:UpdatePolicyAssociation", sealedRequest | sealedResponse, attachToLDAP, ""},
	"POST idp/ldap/policy/detach":          {"admin:UpdatePolicyAssociation", sealedRequest | sealedResponse, detachFromLDAP, ""},
	"GET idp/ldap/policy-entities":         {"admin:ListUsers admin:ListGroups admin:ListUserPolicies", sealedResponse, listLDAPAttachments, "user group policy"},
	"PUT idp/ldap/add-service-account":     {"admin:CreateServiceAccount", sealedRequest | sealedResponse, addKeyOfPerson, ""},
	"GET idp/ldap/list-access-keys-bulk":   {"admin:ListServiceAccounts", sealedResponse, listKeysOfPeople, "listType userDNs all"},
	"GET idp/openid/list-access-keys-bulk": {"admin:ListServiceAccounts", sealedResponse, listKeysOfOpenID, "listType users all configName allConfigs"},

	"GET info":             {"admin:ServerInfo", onCluster, showCluster, "metrics no-cache"},
	"GET datausageinfo":    {"admin:DataUsageInfo", onCluster, showUsage, "capacity"},
	"PUT set-bucket-quota": {"admin:SetBucketQuota", onCluster, setQuota, "bucket"},
	"GET get-bucket-quota": {"admin:GetBucketQuota", onCluster, showQuota, "bucket"},

	"PUT set-config-kv":    {"admin:ConfigUpdate", onCluster | sealedRequest | appliesConfig, setTarget, ""},
	"DELETE del-config-kv": {"admin:ConfigUpdate", onCluster | sealedRequest | appliesConfig, resetTarget, ""},
	"GET get-config-kv":    {"admin:ConfigUpdate", onCluster | sealedResponse, showTargets, "key env"},
	"GET help-config-kv":   {"admin:ConfigUpdate", onCluster, showKeys, "subSys key env"},
	"POST service":         {"admin:ServiceRestart", onCluster, restartService, "action dry-run type wait"},

	"PUT set-remote-target":       {setRemote, onCluster | sealedRequest, setRemoteTarget, "bucket update creds sync proxy bandwidth healthcheck path"},
	"GET list-remote-targets":     {getRemote, onCluster, listRemoteTargets, "bucket type arn"},
	"DELETE remove-remote-target": {setRemote, onCluster | noContent, removeRemoteTarget, "bucket arn"},
	"GET replication/mrf":         {getRemote, onCluster, refuseBacklog, "bucket node"},
	"POST replication/diff":       {getRemote, onCluster, refuseBacklog, "bucket verbose arn prefix"},

	// These are subresources of a bucket. The empty ones are refused, so that they are not taken for S3 operations.
	"GET ?replication-metrics":      {getRemote, onCluster, showReplicationMetrics, "arn"},
	"PUT ?replication-reset":        {setRemote, onCluster, startResync, "arn reset-id older-than"},
	"GET ?replication-reset-status": {getRemote, onCluster, showResync, "arn"},
	"GET ?replication-check":        {},
	"PUT ?replication-reset-cancel": {},
}

func (e endpoint) has(t trait) bool { return e.traits&t != 0 }
