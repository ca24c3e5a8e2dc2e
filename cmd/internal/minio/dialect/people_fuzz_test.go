package dialect

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzADNGivesAValidGroupName(f *testing.F) {
	for _, dn := range []string{"cn=Sales Büro,dc=test", `cn=\,-,dc=test`, "cn=日本", "cn=" + strings.Repeat("ﬃ", 100), "\xff"} {
		f.Add(dn)
	}
	f.Fuzz(func(t *testing.T, dn string) {
		name := GroupName(dn, "")
		require.Regexp(t, `^[\w.][\w.-]{0,122}@ldap$`, name, "IAM must accept it, and no command may take it for a flag")
		require.Equal(t, name, GroupName(strings.ToLower(dn), ""))
	})
}
