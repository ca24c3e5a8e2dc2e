package openid

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/node/config"
)

// A provider can send any JSON as a claim. A person gets exactly the groups and policies that it names as strings.
func FuzzAPersonHasWhatTheClaimsName(f *testing.F) {
	f.Add(`["b","a","b",""]`, `"readonly, diagnostics,,"`)
	f.Add(`"a,b"`, `["b",["c"],1,null,"a,d"]`)
	f.Add(`{"admins":true}`, `true`)
	f.Fuzz(func(t *testing.T, groups, policies string) {
		var groupClaim, policyClaim any
		if json.Unmarshal([]byte(groups), &groupClaim) != nil || json.Unmarshal([]byte(policies), &policyClaim) != nil {
			t.Skip("the library refuses the token")
		}
		c := New(config.ConsoleOIDC{PolicyClaim: "policy", Policies: []string{"fixed"}}, nil, nil)
		claims := map[string]any{"sub": "1", "groups": groupClaim, "policy": policyClaim, "email": groupClaim}
		p := c.Person(Token{Claims: claims, verified: &oidc.IDToken{Subject: "1"}}, time.Hour)

		wantPolicies := []string{"fixed"}
		for _, names := range stringsOf(policies) {
			for name := range strings.SplitSeq(names, ",") {
				wantPolicies = append(wantPolicies, strings.TrimSpace(name))
			}
		}
		requireSet(t, stringsOf(groups), p.Groups)
		requireSet(t, wantPolicies, p.Policies)
		require.NotEmpty(t, p.Name)
	})
}

// stringsOf reads a claim with typed variables. What is not a string stays empty.
func stringsOf(claim string) []string {
	var one string
	var list []string
	_ = json.Unmarshal([]byte(claim), &one)
	_ = json.Unmarshal([]byte(claim), &list)
	return append(list, one)
}

// requireSet requires each text once and in order, except for the empty one.
func requireSet(t *testing.T, texts, got []string) {
	want := map[string]bool{}
	for _, text := range texts {
		want[text] = true
	}
	delete(want, "")
	require.True(t, slices.Equal(slices.Sorted(maps.Keys(want)), got), "%q from %q", got, texts)
}
