package identities

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"catena/cmd/internal/manage/reconcile"
	"catena/cmd/internal/minio/dialect"
	"catena/cmd/internal/people/ldapdir"
	"catena/s3api/iam"
	"catena/s3api/policy"
)

// These stand in for a policy that cannot move.
const (
	allowNothing   = `{"Version":"2012-10-17","Statement":[{"Sid":"TheOriginalCouldNotMove","Effect":"Allow","Action":"minio:Nothing","Resource":"*"}]}`
	denyEverything = `{"Version":"2012-10-17","Statement":[{"Sid":"TheOriginalCouldNotMove","Effect":"Deny","Action":"*","Resource":"*"}]}`
)

// hashedParent matches MinIO's name for a person from OpenID. Its mapping repeats their last token, so without keys it need not move.
var hashedParent = regexp.MustCompile(`^[\w-]{43}$`)

// claim returns the values of a claim that is a string or a list of strings.
func (a serviceAccount) claim(name string) (values []string) {
	items, isList := a.Claims[name].([]any)
	if !isList {
		items = []any{a.Claims[name]}
	}
	for _, item := range items {
		if text, ok := item.(string); ok {
			values = append(values, text)
		}
	}
	return values
}

func (a serviceAccount) text(claim string) string { return cmp.Or(a.claim(claim)...) }

// personID returns the same text for all keys of one person at one provider, and "" for the keys of others.
func (a serviceAccount) personID(srv Server) string {
	if has(a.Claims, "ldapUser") {
		return strings.ToLower(srv.dn(a.Parent))
	}
	plain := "openid:" + a.text("sub") + ":" + a.text("iss")
	sum := sha256.Sum256([]byte(plain))
	if !srv.HasOpenID || a.Parent != plain && a.Parent != base64.RawURLEncoding.EncodeToString(sum[:]) {
		return ""
	}
	return plain + " " + a.text("roleArn")
}

// record returns what a key says about its owner.
func (e *Export) record(a serviceAccount, srv Server) iam.Person {
	if has(a.Claims, "ldapUser") {
		return iam.Person{DN: srv.dn(a.Parent), Name: a.text("ldapUsername"), Groups: a.Groups}
	}
	p := iam.Person{
		Issuer: a.text("iss"), Subject: a.text("sub"), Name: cmp.Or(a.text("preferred_username"), a.text("email"), a.text("sub")),
		Groups: slices.Compact(slices.Sorted(slices.Values(a.claim("groups")))), Claims: map[string][]string{},
	}
	for _, name := range policy.PersonClaims() {
		if values := a.claim(name); values != nil {
			p.Claims[name] = values
		}
	}
	if p.Claims["client_id"] == nil && has(a.Claims, "azp") { // an access token may name its client only there
		p.Claims["client_id"] = a.claim("azp")
	}
	if !has(a.Claims, "roleArn") { // the last sign-in wins over the key's own claim
		p.Policies = e.existing(mapping{cmp.Or(e.stsPolicies[a.Parent].Policy, strings.Join(a.claim(srv.policyClaim), ","))})
	}
	return p
}

// byDN returns the identities that have the mappings of DNs, by the DN in lower case. Their names are the DNs.
func (e *Export) byDN(all map[string]mapping, srv Server) map[string]reconcile.Identity {
	found := map[string]reconcile.Identity{}
	for _, name := range sortedKeys(all) {
		dn := srv.dn(name)
		if dn == "" || all[name].Policy == "" || has(e.groups, name) {
			continue
		}
		id := e.identity(dn, "enabled", all[name])
		if other, ok := found[strings.ToLower(dn)]; ok && (other.Problem != "" || !slices.Equal(other.Policies, id.Policies)) {
			id.Problem = "the source gives other policies to another spelling of its DN"
		}
		found[strings.ToLower(dn)] = id
	}
	return found
}

// people returns those who have keys or policies of their own, and a group for each group of the directory that has policies.
func (e *Export) people(srv Server) (people []reconcile.Person, groups []reconcile.Identity) {
	var problem string
	if srv.HasPlugin {
		problem = decidedByPlugin
	}
	ofGroups := e.byDN(e.groupPolicies, srv)
	for _, dn := range sortedKeys(ofGroups) {
		g := ofGroups[dn]
		g.Name, g.ProviderGroups, g.Problem = dialect.GroupName(dn, srv.Host), []string{iam.LDAP + ":" + g.Name}, cmp.Or(problem, g.Problem)
		groups = append(groups, g)
	}
	ofUsers, keys := e.byDN(e.stsPolicies, srv), map[string][]string{}
	for dn := range ofUsers {
		keys[dn] = nil
	}
	for _, id := range sortedKeys(e.accounts) {
		if owner := e.accounts[id].personID(srv); owner != "" && !e.accounts[id].hasExpired() {
			keys[owner] = append(keys[owner], id)
		}
	}
	for _, owner := range sortedKeys(keys) {
		p := e.person(ofUsers[owner], keys[owner], srv)
		p.Problem = cmp.Or(problem, p.Problem)
		p.Groups = slices.DeleteFunc(p.Groups, func(name string) bool {
			return !slices.ContainsFunc(groups, func(g reconcile.Identity) bool { return g.Name == name })
		})
		people = append(people, p)
	}
	return people, groups
}

// person returns somebody with the mapping of their DN, if they have one, and with keys. The newest key describes them.
func (e *Export) person(mapped reconcile.Identity, keys []string, srv Server) reconcile.Person {
	p := reconcile.Person{Identity: mapped}
	record := iam.Person{DN: mapped.Name, Name: strings.ToLower(ldapdir.FirstValue(mapped.Name))}
	if len(keys) > 0 {
		issued := func(id string) float64 { at, _ := e.accounts[id].Claims["iat"].(float64); return at }
		newest := e.accounts[slices.MaxFunc(keys, func(a, b string) int { return cmp.Compare(issued(a), issued(b)) })]
		record = e.record(newest, srv)
		p.Assigned = record.Policies
		if has(newest.Claims, "roleArn") {
			p.Assigned = srv.rolePolicies
		}
		if has(newest.Claims, "roleArn") && p.Assigned == nil {
			p.Problem = "it has no rights at the source, where no provider has a role any more"
		}
	}
	for _, id := range keys {
		k, own := e.accounts[id].key(id, false), e.record(e.accounts[id], srv)
		if !slices.Equal(own.Policies, record.Policies) || own.DN != "" && !slices.Equal(own.Groups, record.Groups) {
			k.Problem = "at the source it has other groups or policies than another key of its owner, so it could allow more here"
		}
		p.Keys = append(p.Keys, k)
	}
	if record.DN != "" {
		for _, group := range record.Groups {
			p.Groups = append(p.Groups, dialect.GroupName(srv.dn(group), srv.Host))
		}
	}
	encoded, _ := json.Marshal(record) // it has only strings
	p.Name, p.Record = cmp.Or(record.DN, record.Name+" at "+record.Issuer), string(encoded)
	return p
}
