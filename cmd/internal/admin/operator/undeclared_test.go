package operator

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/iamclient"
)

func TestApplyNamesWhatTheFileNoLongerDeclares(t *testing.T) {
	p := newProvisioned(t)
	apply := func(text string) (warnings []string) {
		p.Warn = func(message string) { warnings = append(warnings, message) }
		require.NoError(t, p.Apply(t.Context(), p.file(text)))
		return warnings
	}
	const first = `groups: [{name: staff, provider-groups: ["openid:staff", "ldap:CN=Sales,dc=test"]}]
users: [{name: ann, groups: [staff], policies: [IAMFullAccess], readonly: [logs, site], keys: [{access-key: old, secret-key: gx64-Lm3e-rs8}]}]`
	require.Empty(t, apply(first))
	require.Empty(t, apply(first))

	second := strings.NewReplacer(`"openid:staff", `, "", "groups: [staff], policies: [IAMFullAccess], ", "", ", site", "", "key: old", "key: new").Replace(first)
	require.Equal(t, []string{
		"group staff keeps what the file does not declare: the people of openid:staff. A run never revokes anything",
		"user ann keeps what the file does not declare: readonly in site; the policy IAMFullAccess; the group staff; the key old. A run never revokes anything",
	}, apply(second))
	require.NotContains(t, apply("users: [{name: ann}]")[0], "the key")

	_, err := iamclient.Connect(p.Call, "").Send(t.Context(), "UpdateAccessKey", map[string]string{"UserName": "ann", "AccessKeyId": "old", "Status": "Inactive"})
	require.NoError(t, err)
	require.NotContains(t, apply(second)[1], "the key")
}
