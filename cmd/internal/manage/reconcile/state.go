package reconcile

import "catena/cmd/internal/manage/iamclient"

// State is what an account should have. Each list is applied in its order. Only a Follower reads Disabled, Problem, People and RootKeys.
type State struct {
	Policies      []Policy
	Groups, Users []Identity
	People        []Person
	RootKeys      []Key
	// Orphans has the keys whose owners cannot exist here. Each has a Problem.
	Orphans []Key
}

// Policy is a managed policy. A Problem, here and below, is the reason why the entry must not be written.
type Policy struct {
	Name, Document, Problem string
	// IsOptional is set if the policy is wanted only if the Follower has created it before.
	IsOptional bool
	// OnlyAllows is set if its holders are to do without a policy that has a problem.
	OnlyAllows bool
	// StandIn is an optional document that takes the place of one with a problem. It is for the people whose tokens name the policy.
	StandIn string
}

// Identity is a user or a group.
type Identity struct {
	Name, Problem string
	Disabled      bool
	// Policies has names of the state's policies. For an Addition, it may also have names or ARNs of existing ones.
	Policies, Groups []string
	// ProviderGroups has the groups of providers whose people a group admits, as iam.ParseProviderGroup accepts them.
	ProviderGroups []string
	Presets        []Preset
	// Inline has policies that a user gets silently unless it has one with the name.
	Inline []Policy
	Keys   []Key
}

// Person is somebody from LDAP or OpenID. Name is only a label, because the account names the user. Groups has those of the state
// that admit the person.
type Person struct {
	Identity
	// Record is an iam.Person in JSON.
	Record string
	// Assigned has the policies of the state that the provider assigns.
	Assigned []string
}

// Preset has the buckets to which a preset applies at least.
type Preset struct {
	Name    string
	Buckets []string
}

// Key is an access key.
type Key struct {
	iamclient.KeySpec
	Disabled bool
	Problem  string
}
