package identities

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/manage/reconcile"
	"catena/cmd/internal/minio/dialect"
)

// Server has what an export does not tell.
type Server struct {
	// Roots has the access keys that may be the name of its root. The export does not tell that from a deleted user.
	// It is nil if the root has no access.
	Roots []string
	// HasPlugin is set if the server asks another service instead of its policies.
	HasPlugin bool
	// Host tells its groups from those of other sources.
	Host string
	Providers
}

const decidedByPlugin = "a plugin decides its rights at the source, so its policies could allow more"

var (
	validKey    = regexp.MustCompile(`^[\w+.@-]{3,128}$`)
	validSecret = regexp.MustCompile(`^\P{Cc}{8,128}$`)
)

// State returns the identities as they should be here.
func (e *Export) State(srv Server) (s reconcile.State) {
	s.People, s.Groups = e.people(srv)
	isAssigned := map[string]bool{}
	for _, p := range s.People {
		for _, name := range p.Assigned {
			isAssigned[name] = true
		}
	}
	for _, name := range sortedKeys(e.policies) {
		document, err := dialect.Translate(string(e.policies[name]))
		p := reconcile.Policy{Name: name, Document: document, OnlyAllows: dialect.OnlyAllows(string(e.policies[name]))}
		p.IsOptional = isCanned(name, document) && !e.isAttached(name) && !isAssigned[name]
		if err != nil {
			p.Problem = err.Error()
		}
		position := len(s.Policies)
		switch {
		case !srv.HasOpenID:
		case p.OnlyAllows:
			p.StandIn = allowNothing
		default: // a token can name it at any moment, so it comes before those that only allow
			p.StandIn, position = denyEverything, 0
		}
		s.Policies = slices.Insert(s.Policies, position, p)
	}
	groups := map[string][]string{}
	for _, name := range sortedKeys(e.groups) {
		s.Groups = append(s.Groups, e.identity(name, e.groups[name].Status, e.groupPolicies[name]))
		for _, member := range e.groups[name].Members {
			groups[member] = append(groups[member], name)
		}
	}
	keys := map[string][]reconcile.Key{}
	for _, id := range sortedKeys(e.accounts) {
		a := e.accounts[id]
		switch problem := e.ownerProblem(a, srv); {
		case a.hasExpired(), a.personID(srv) != "":
		case problem != "":
			s.Orphans = append(s.Orphans, reconcile.Key{KeySpec: iamclient.KeySpec{ID: id}, Problem: problem})
		case has(e.users, a.Parent):
			keys[a.Parent] = append(keys[a.Parent], a.key(id, false))
		default:
			s.RootKeys = append(s.RootKeys, a.key(id, true))
		}
	}
	for _, name := range sortedKeys(e.users) {
		u := e.identity(name, e.users[name].Status, e.userPolicies[name])
		u.Groups, u.Keys = groups[name], keys[name]
		u.Inline = []reconcile.Policy{{Name: dialect.OwnKeysName, Document: dialect.OwnKeys}}
		if !slices.ContainsFunc(u.Keys, func(k reconcile.Key) bool { return k.ID == name }) {
			own := serviceAccount{SecretKey: e.users[name].SecretKey, Status: "on"}
			u.Keys = slices.Insert(u.Keys, 0, own.key(name, false)) // it gets room first
		}
		if srv.HasPlugin {
			u.Problem = decidedByPlugin
		} else if srv.HasLDAP {
			u.Problem = "it has no rights at the source, which turns its own users off beside LDAP"
		}
		s.Users = append(s.Users, u)
	}
	return s
}

// isCanned reports whether a policy is one that `mc admin policy attach` creates here when it is needed.
func isCanned(name, translated string) bool {
	canned, err := dialect.Translate(dialect.Canned()[name])
	return err == nil && (name == "diagnostics" || dialect.SameStatements(canned, translated))
}

// existing omits a policy that does not exist, as MinIO does.
func (e *Export) existing(m mapping) []string {
	return slices.DeleteFunc(m.names(), func(policy string) bool { return !has(e.policies, policy) })
}

func (e *Export) identity(name, status string, m mapping) reconcile.Identity {
	return reconcile.Identity{Name: name, Disabled: !isEnabled(status), Policies: e.existing(m)}
}

// ownerProblem returns "" if a service account belongs to a user or to the root.
func (e *Export) ownerProblem(a serviceAccount, srv Server) string {
	switch {
	case a.isExternal():
		return fmt.Sprintf("its owner %.200q is from a provider that the source no longer has, or that Catena cannot use", a.Parent)
	case has(e.users, a.Parent):
	case srv.HasPlugin:
		return decidedByPlugin
	case srv.Roots == nil:
		return fmt.Sprintf("its owner %.200q is no user, and the source's root is switched off", a.Parent)
	case !slices.Contains(srv.Roots, a.Parent):
		return fmt.Sprintf("its owner %.200q is no user; if that is the source's root, migrate with the admin credentials", a.Parent)
	}
	return ""
}

// key has a problem if it cannot have the same limits here.
func (a serviceAccount) key(id string, isOfRoot bool) reconcile.Key {
	policy, err := dialect.TranslateForKey(string(a.SessionPolicy))
	k := reconcile.Key{Disabled: !isEnabled(a.Status), KeySpec: iamclient.KeySpec{
		ID: id, Secret: a.SecretKey, Expires: a.expires().Truncate(time.Second), Policy: policy, Name: a.Name, Description: a.Description,
	}}
	switch {
	case !validKey.MatchString(id):
		k.Problem = "its id must match " + validKey.String()
	case !validSecret.MatchString(a.SecretKey):
		k.Problem = "its secret must have 8 to 128 printable characters"
	case err != nil:
		k.Problem = "its policy cannot move: " + err.Error()
	case a.SessionPolicy == "" && a.Claims["sa-policy"] == "embedded-policy":
		k.Problem = "the export lacks its policy"
	case isOfRoot && strings.Contains(strings.ToLower(policy), "aws:username"):
		k.Problem = "its policy uses aws:username, which a root does not have here"
	}
	return k
}

// ListExternal calls leave for the mappings that State omits, and for what is unknown.
func (e *Export) ListExternal(srv Server, leave func(kind, name, reason string)) {
	list := func(all map[string]mapping, isKnown func(string) bool) {
		for _, name := range sortedKeys(all) {
			if !isKnown(name) && all[name].Policy != "" {
				leave("policy mapping", name, fmt.Sprintf("it gives %.200q to an identity that is no user, and not from the source's LDAP or OpenID", all[name].Policy))
			}
		}
	}
	isUser := func(name string) bool { return has(e.users, name) || slices.Contains(srv.Roots, name) }
	list(e.userPolicies, isUser)
	list(e.stsPolicies, func(name string) bool { return isUser(name) || srv.dn(name) != "" || hashedParent.MatchString(name) })
	list(e.groupPolicies, func(name string) bool { return has(e.groups, name) || srv.dn(name) != "" })
	for _, name := range e.unknownFiles {
		leave("part of the IAM export", name, "Catena does not know it")
	}
}

// HasServiceAccount reports whether an access key is that of a service account.
func (e *Export) HasServiceAccount(id string) bool { return has(e.accounts, id) }

func has[V any](m map[string]V, key string) bool {
	_, ok := m[key]
	return ok
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
