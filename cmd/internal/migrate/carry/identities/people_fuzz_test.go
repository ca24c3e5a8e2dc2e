package identities

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/iam"
)

// Each key of an export must move with one owner or be reported, whatever its parent and its claims are.
func FuzzEachExportedKeyHasOnePlace(f *testing.F) {
	const mappings = `{"cn=B\\c3\\bcro,dc=test":{"policy":"all"},"CN=büro, dc=test":{"policy":"other"},"uid=ann,dc=test":{"policy":"all, unknown"}}`
	f.Add(`{"ann":{"parent":"uid=ann,dc=test","groups":["cn=büro,dc=test"],"claims":{"ldapUser":"uid=ann,dc=test","ldapUsername":"ann"}},
		"bob":{"parent":"no DN","claims":{"ldapUser":1}},"own":{"parent":"root"}}`, mappings, true)
	f.Add(`{"old":{"parent":"openid:1:i","claims":{"sub":"1","iss":"i","iat":1,"policy":["all",2],"azp":"c"}},
		"new":{"parent":"openid:1:i","claims":{"sub":"1","iss":"i","iat":2,"groups":"a"}},
		"role":{"parent":"openid:1:i","claims":{"sub":"1","iss":"i","roleArn":"r"}},"gone":{"expiration":"2020-01-01T00:00:00Z"}}`, mappings, false)
	f.Fuzz(func(t *testing.T, accounts, mappings string, hasLDAP bool) {
		e := &Export{policies: map[string]document{"all": allowNothing}}
		if json.Unmarshal([]byte(accounts), &e.accounts) != nil || json.Unmarshal([]byte(mappings), &e.stsPolicies) != nil {
			t.Skip("ParseExport refuses it")
		}
		e.groupPolicies = e.stsPolicies
		srv := Server{Roots: []string{"root"}, Providers: Providers{HasLDAP: hasLDAP, HasOpenID: true, policyClaim: "policy"}}
		s := e.State(srv)
		require.Equal(t, s, e.State(srv), "a migration ends only if it wants the same each time")

		keys := slices.Concat(s.RootKeys, s.Orphans)
		for _, p := range s.People {
			var record iam.Person
			require.NoError(t, json.Unmarshal([]byte(p.Record), &record))
			require.Subset(t, []string{"all"}, slices.Concat(p.Policies, record.Policies))
			keys = append(keys, p.Keys...)
		}
		var got []string
		for _, k := range keys {
			got = append(got, k.ID)
		}
		require.ElementsMatch(t, slices.DeleteFunc(sortedKeys(e.accounts), func(id string) bool { return e.accounts[id].hasExpired() }), got)
		for _, k := range s.RootKeys {
			require.False(t, e.accounts[k.ID].isExternal(), "a person's key has become the root's")
		}
	})
}
