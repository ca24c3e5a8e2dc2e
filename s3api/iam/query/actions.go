package query

import (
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
	byProvider               // a person's password or token, which the provider confirms
)

// isUnsigned reports whether anybody can make such a call.
func (a access) isUnsigned() bool { return a == byWebToken || a == byProvider }

// mode is how an action uses the directory.
type mode uint8

const (
	reads  mode = iota // in a snapshot
	writes             // in a transaction
)

// step is a resolver or a handler.
type step func(*request) error

// action is a row of the table.
type action struct {
	name   string
	api    api
	access access
	mode   mode
	kind   iam.Kind // of the target, or of the entities that the action lists
	// params lists the accepted parameters. Optional ones end in a question mark.
	params          []string
	resolve, handle step
}

// nouns maps each kind to its spelling in the names of actions, parameters and elements.
var nouns = map[iam.Kind]string{
	iam.KindUser: "User", iam.KindGroup: "Group", iam.KindRole: "Role", iam.KindPolicy: "Policy", iam.KindProvider: "OpenIDConnectProvider",
}

type table map[string]action

var actions = newTable()

// IsRead reports whether an action only reads IAM data. It can be repeated, and its response can be large.
func IsRead(name string) bool {
	a := actions[name]
	return a.api == iamAPI && a.mode == reads
}

func newTable() table {
	t := table{}
	t.addIAM(iam.KindAccount, accountActions)
	t.addIAM(iam.KindUser, userActions)
	t.addIAM(iam.KindGroup, groupActions)
	t.addIAM(iam.KindRole, roleActions)
	t.addIAM(iam.KindPolicy, policyActions)
	t.addIAM(iam.KindProvider, providerActions)
	t.addSTS()
	return t
}

func (t table) addIAM(kind iam.Kind, rows []iamAction) {
	for _, a := range rows {
		t[a.name] = action{name: a.name, api: iamAPI, mode: a.mode, kind: kind, params: strings.Fields(a.params), resolve: a.resolve, handle: a.handle}
	}
}

func (t table) addSTS() {
	add := func(name string, access access, resolve, handle step, params string) {
		t[name] = action{name: name, api: stsAPI, access: access, kind: iam.KindRole, params: strings.Fields(params), resolve: resolve, handle: handle}
	}
	const assume = "DurationSeconds? Policy? PolicyArns? "
	add("GetCallerIdentity", byKeyAlone, noTarget, getCallerIdentity, "")
	add("GetSessionToken", byKeyAlone, noTarget, getSessionToken, "DurationSeconds?")
	add("AssumeRole", byPolicy, roleOrCaller, assumeRoleOrCaller, assume+"RoleArn? RoleSessionName? ExternalId? Tags? TransitiveTagKeys? SourceIdentity?")
	add(webIdentityAction, byWebToken, roleSession, assumeRole, assume+"RoleArn RoleSessionName WebIdentityToken")
	add("AssumeRoleWithLDAPIdentity", byProvider, resolveCaller, issueSignIn, assume+"LDAPUsername? LDAPPassword?")
}
