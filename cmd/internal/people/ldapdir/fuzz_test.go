package ldapdir

import (
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/go-ldap/ldap/v3"
	"github.com/stretchr/testify/require"

	"catena/s3api/iam"
)

// comparedValues returns what the library would send for a filter of the form (&(A=VALUE)(B=VALUE)...).
func comparedValues(t *testing.T, filter string) (values []string) {
	packet, err := ldap.CompileFilter(filter)
	require.NoError(t, err)
	for _, test := range packet.Children {
		require.EqualValues(t, ldap.FilterEqualityMatch, test.Tag, filter)
		values = append(values, test.Children[1].Data.String())
	}
	return values
}

// Anybody can type a name, and it must not become a part of the filter's syntax.
func FuzzANameStaysTextInAFilter(f *testing.F) {
	f.Add("ann", `cn=Meier\, J,ou=Büro`)
	f.Add("*)(uid=*", "%s")
	f.Add("%d\x00\xff", `\2a`)
	f.Fuzz(func(t *testing.T, name, dn string) {
		require.Equal(t, []string{name, dn}, comparedValues(t, fill("(&(uid=%s)(member=%d))", name, dn)))
	})
}

func FuzzASubjectFindsItsEntry(f *testing.F) {
	for i := range idAttributes {
		f.Add(uint8(i), "597AE2F6-16A6-1027-98F4-D28B5365DC14")
		f.Add(uint8(i), "\x00*)(=\\\x7f")
	}
	f.Fuzz(func(t *testing.T, i uint8, id string) {
		attribute := idAttributes[int(i)%len(idAttributes)]
		filter, err := subjectFilter(subjectOf(ldap.NewEntry("", map[string][]string{attribute: {id}})))
		require.Equal(t, id == "", err != nil)
		if err != nil {
			return
		}
		if attribute != binaryID {
			id = strings.ToLower(id)
		}
		require.Equal(t, []string{id}, comparedValues(t, "(&"+filter+")"))
	})
}

// A comma in a value must not move an entry below another base.
func FuzzAValueStaysInItsPartOfADN(f *testing.F) {
	for _, value := range []string{"ann", "ann,ou=people", `ann\`, " #Zoë+cn=x "} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		if !utf8.ValidString(value) {
			t.Skip("a DN is UTF-8")
		}
		dn, err := iam.NormalizeDN("uid=" + ldap.EscapeDN(value) + ",dc=test")
		require.NoError(t, err)
		require.Equal(t, value, FirstValue(dn))
		require.True(t, isBelow(dn, []string{"DC=test"}))
		require.False(t, isBelow(dn, []string{"ou=people,dc=test"}))
	})
}

// Each kind of directory counts the time of expiry in its own unit.
func FuzzAnAccountIsDisabledAfterItsExpiry(f *testing.F) {
	f.Add(int64(0), int32(-1))
	f.Add(int64(1<<63-1), int32(20_000))
	f.Add(int64(133_000_000_000_000_000), int32(30_000))
	f.Fuzz(func(t *testing.T, steps int64, days int32) {
		now := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
		disables := func(attribute string, value any) bool {
			return isDisabled(ldap.NewEntry("", map[string][]string{attribute: {fmt.Sprint(value)}}), now)
		}
		expiry := time.Unix(time.Date(1601, 1, 1, 0, 0, 0, 0, time.UTC).Unix()+steps/1e7, 0)
		require.Equal(t, steps > 0 && expiry.Before(now), disables("accountExpires", steps))
		expiry = time.Unix(0, 0).UTC().AddDate(0, 0, int(days))
		require.Equal(t, days > 0 && expiry.Before(now), disables("shadowExpire", days))
	})
}
