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
}

const associate = "admin:UpdatePolicyAssociation admin:AttachUserOrGroupPolicy"

var endpoints = map[string]endpoint{
	"PUT add-user":        {"admin:CreateUser", sealedRequest, addUser},
	"GET list-users":      {"admin:ListUsers", sealedResponse, listUsers},
	"GET user-info":       {"admin:GetUser", 0, showUser},
	"PUT set-user-status": {"admin:EnableUser", 0, setUserStatus},
	"DELETE remove-user":  {"admin:DeleteUser", 0, removeUser},

	"PUT update-group-members": {"admin:AddUserToGroup", 0, updateGroup},
	"GET groups":               {"admin:ListGroups", 0, listGroups},
	"GET group":                {"admin:GetGroup", 0, showGroup},
	"PUT set-group-status":     {"admin:EnableGroup", 0, setGroupStatus},

	"PUT add-canned-policy":           {"admin:CreatePolicy", 0, putPolicy},
	"GET list-canned-policies":        {"admin:ListUserPolicies", 0, listPolicies},
	"GET info-canned-policy":          {"admin:GetPolicy", 0, showPolicy},
	"DELETE remove-canned-policy":     {"admin:DeletePolicy", 0, removePolicy},
	"POST idp/builtin/policy/attach":  {associate, sealedRequest | sealedResponse, attachPolicies},
	"POST idp/builtin/policy/detach":  {associate, sealedRequest | sealedResponse, detachPolicies},
	"PUT set-user-or-group-policy":    {"admin:AttachUserOrGroupPolicy", 0, replacePolicies},
	"GET idp/builtin/policy-entities": {"admin:ListUsers admin:ListGroups admin:ListUserPolicies", sealedResponse, listAttachments},

	"PUT add-service-account":       {"admin:CreateServiceAccount", sealedRequest | sealedResponse, addKey},
	"POST update-service-account":   {"admin:UpdateServiceAccount", sealedRequest | noContent, updateKey},
	"GET list-service-accounts":     {"admin:ListServiceAccounts", sealedResponse, listKeys},
	"GET list-access-keys-bulk":     {"admin:ListServiceAccounts", sealedResponse, listKeysByOwner},
	"GET info-service-account":      {"admin:ListServiceAccounts", sealedResponse, showKey},
	"GET info-access-key":           {"admin:ListServiceAccounts", sealedResponse, showKey},
	"DELETE delete-service-account": {"admin:RemoveServiceAccount", noContent, removeKey},

	"GET info":             {"admin:ServerInfo", onCluster, showCluster},
	"PUT set-bucket-quota": {"admin:SetBucketQuota", onCluster, setQuota},
	"GET get-bucket-quota": {"admin:GetBucketQuota", onCluster, showQuota},

	"PUT set-config-kv":    {"admin:ConfigUpdate", onCluster | sealedRequest | appliesConfig, setTarget},
	"DELETE del-config-kv": {"admin:ConfigUpdate", onCluster | sealedRequest | appliesConfig, resetTarget},
	"GET get-config-kv":    {"admin:ConfigUpdate", onCluster | sealedResponse, showTargets},
	"GET help-config-kv":   {"admin:ConfigUpdate", onCluster, showKeys},
	"POST service":         {"admin:ServiceRestart", onCluster, restartService},

	"PUT set-remote-target":       {setRemote, onCluster | sealedRequest, setRemoteTarget},
	"GET list-remote-targets":     {getRemote, onCluster, listRemoteTargets},
	"DELETE remove-remote-target": {setRemote, onCluster | noContent, removeRemoteTarget},

	// These are subresources of a bucket.
	"GET ?replication-metrics":      {getRemote, onCluster, showReplicationMetrics},
	"PUT ?replication-reset":        {setRemote, onCluster, startResync},
	"GET ?replication-reset-status": {getRemote, onCluster, showResync},
}

func (e endpoint) has(t trait) bool { return e.traits&t != 0 }
