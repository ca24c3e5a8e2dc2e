package identities

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"catena/cmd/internal/base/input"
	"catena/s3api/iam"
)

// Providers has what the configuration of a MinIO says about its people.
type Providers struct {
	HasLDAP, HasOpenID bool
	// isKnown is false if the configuration could not be read.
	isKnown bool
	// policyClaim is the claim that names policies. rolePolicies has the policies of all providers that have a role.
	policyClaim  string
	rolePolicies []string
}

// ParseProviders takes the text of `mc admin config export`.
func ParseProviders(config string) Providers {
	// values returns those of a key that are not empty: first the variables, which are comments, and then the stored ones.
	values := func(subsystem, key string) (all []string) {
		variable := `(?mi)^# minio_` + subsystem + `_` + key + `(?:_[\w-]+)?=(.*)`
		stored := `(?m)^` + subsystem + `(?::\S+)?(?: .*)? ` + key + `=("[^"]*"|\S*)`
		for _, pattern := range []string{variable, stored} {
			for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(config, -1) {
				all = append(all, strings.Trim(m[1], "\" \r"))
			}
		}
		return slices.DeleteFunc(all, func(value string) bool { return value == "" })
	}
	const ldap, openID = "identity_ldap", "identity_openid"
	isOn, _ := input.ParseBool(cmp.Or(append(values(ldap, "enable"), "on")...)) // MinIO does not start with another value
	claims := slices.DeleteFunc(values(openID, "claim_name"), func(name string) bool { return name == "policy" })
	return Providers{
		isKnown: true,
		HasLDAP: isOn && len(values(ldap, "server_addr")) > 0, HasOpenID: len(values(openID, "config_url")) > 0,
		policyClaim:  cmp.Or(values(openID, "claim_prefix")...) + cmp.Or(append(claims, "policy")...), // only one provider can have them
		rolePolicies: mapping{strings.Join(values(openID, "role_policy"), ",")}.names(),
	}
}

// NeedsConfiguration reports whether the export has keys or mappings of people, although their providers are unknown.
func (e *Export) NeedsConfiguration(p Providers) bool {
	isDN := func(name string) bool { return Providers{HasLDAP: true}.dn(name) != "" && !has(e.groups, name) }
	hasKeys := slices.ContainsFunc(slices.Collect(maps.Values(e.accounts)), serviceAccount.isExternal)
	return !p.isKnown && (hasKeys || slices.ContainsFunc(slices.Concat(sortedKeys(e.groupPolicies), sortedKeys(e.stsPolicies)), isDN))
}

// dn returns the normalized form of a DN, or "" if the text is none or the server has no directory.
func (p Providers) dn(text string) string {
	dn, err := iam.NormalizeDN(text)
	if err != nil || !p.HasLDAP {
		return ""
	}
	return dn
}
