package iam

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzAProviderGroupIsStoredInOneForm(f *testing.F) {
	for _, text := range []string{`ldap:CN=B\C3\BCro , dc=test`, "ldap:sales", "openid:a:b", "openid-ci:/Sales", "openid-:a", "LDAP:cn=a"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		stored, err := ParseProviderGroup(text)
		if err != nil {
			return
		}
		require.Equal(t, stored, must(ParseProviderGroup(stored)))
		provider, group, _ := strings.Cut(text, ":")
		if provider == LDAP {
			group = must(NormalizeDN(group))
		}
		member := Person{Provider: provider, Groups: []string{group}}
		require.Equal(t, []string{stored}, member.ProviderGroups(), "its members would not get its rights")
	})
}

// A release without people must take each person for a disabled user, and this one must get the entity back.
func FuzzAPersonTravelsAsDisabled(f *testing.F) {
	f.Add([]byte(`{"name":"ann","disabled":true,"enabled_person":true,"person":{"provider":"ldap","dn":"uid=ann","groups":["cn=a"]}}`))
	f.Add([]byte(`{"name":"bob","disabled":true,"person":{"provider":"openid","claims":{"aud":["c"]},"lapses":"2030-01-01T00:00:00Z"}}`))
	f.Add([]byte(`{"name":"sales","provider_groups":["openid:sales"],"person":null}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		var e, again Entity
		if json.Unmarshal(text, &e) != nil {
			return
		}
		sent, err := json.Marshal(e)
		if err != nil {
			t.Skip("the library reads some time zones that it does not write")
		}
		var old struct{ Disabled bool }
		require.NoError(t, json.Unmarshal(sent, &old))
		require.Equal(t, e.Disabled || e.Person != nil, old.Disabled)
		require.NoError(t, json.Unmarshal(sent, &again))
		require.Equal(t, e.Disabled, again.Disabled)
		require.Equal(t, string(sent), string(must(json.Marshal(again))))
	})
}
