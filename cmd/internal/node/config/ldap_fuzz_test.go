package config

import (
	"net"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A password may only travel without TLS from the start if the URL asks for ldap://.
func FuzzAnLDAPURLKeepsItsAddress(f *testing.F) {
	for _, text := range []string{"dc.test", "LDAP://dc.test/", "ldaps://[::1]:3269", "[fe80::1%25eth0]", "ldap://a:b@dc.test", "dc.test:70000", "::1", "ldap://dc.test/dc=test"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		host, port, isTLS, err := ParseLDAPURL(text)
		if err != nil {
			return
		}
		require.Equal(t, !strings.HasPrefix(strings.ToLower(text), "ldap://"), isTLS)
		_, err = strconv.ParseUint(port, 10, 16)
		require.NoError(t, err)

		if strings.Contains(host, "%") {
			t.Skip("the library writes some zones that it does not read")
		}
		again := url.URL{Scheme: "ldaps", Host: net.JoinHostPort(host, port)}
		sameHost, samePort, _, err := ParseLDAPURL(again.String())
		require.NoError(t, err)
		require.Equal(t, []string{host, port}, []string{sameHost, samePort})
	})
}
