package directory

import (
	"fmt"
	"os"
	"testing"

	"github.com/go-ldap/ldap/v3"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/harness"
)

// The folders of an OpenLDAP.
const (
	People = "ou=people," + Base
	Groups = "ou=groups," + Base
)

// slapdConfig has Debian's paths. Like many real servers, it takes a DN with an empty password for an anonymous bind.
const slapdConfig = `include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
include /etc/ldap/schema/nis.schema
modulepath /usr/lib/ldap
moduleload back_mdb
allow bind_anon_dn
TLSCertificateFile %[1]s/cert.pem
TLSCertificateKeyFile %[1]s/key.pem
database mdb
dbnosync
directory %[1]s
suffix "%[2]s"
rootdn "%[3]s"
rootpw "%[4]s"
access to attrs=userPassword by anonymous auth
access to * by dn.exact="%[5]s" read by self read
`

// OpenLDAP is a slapd with the folders People and Groups.
type OpenLDAP struct{ *Server }

// StartOpenLDAP returns a directory without people.
func StartOpenLDAP(t testing.TB) OpenLDAP {
	s := newServer(t, "127.0.0.1", "slapd")
	freeAddr := func() string {
		address, err := harness.FreeAddr()
		require.NoError(t, err)
		return address
	}
	s.URL, s.PlainURL = "ldaps://"+freeAddr(), "ldap://"+freeAddr()
	s.adminDN, s.BindDN = "cn=admin,"+Base, "cn=search,"+Base
	config := fmt.Appendf(nil, slapdConfig, s.dir, Base, s.adminDN, s.adminPassword, s.BindDN)
	require.NoError(t, os.WriteFile(s.path("slapd.conf"), config, 0o600))
	s.args = []string{"slapd", "-d", "0", "-f", s.path("slapd.conf"), "-h", s.URL + " " + s.PlainURL}
	s.Start()
	s.Add(Base, "objectClass", "domain", "dc", "example")
	s.Add(People, "objectClass", "organizationalUnit", "ou", "people")
	s.Add(Groups, "objectClass", "organizationalUnit", "ou", "groups")
	s.Add(s.BindDN, "objectClass", "person", "cn", "search", "sn", "search", "userPassword", s.BindPassword)
	return OpenLDAP{s}
}

// AddPerson returns the DN of a new person.
func (s OpenLDAP) AddPerson(name, password string) string {
	s.t.Helper()
	return s.Add("uid="+ldap.EscapeDN(name)+","+People, "objectClass", "inetOrgPerson", "uid", name, "cn", name, "sn", name, "userPassword", password)
}

// AddGroup returns the DN of a new group, which needs at least one member's DN.
func (s OpenLDAP) AddGroup(name string, members ...string) string {
	s.t.Helper()
	pairs := []string{"objectClass", "groupOfNames", "cn", name}
	for _, dn := range members {
		pairs = append(pairs, "member", dn)
	}
	return s.Add("cn="+ldap.EscapeDN(name)+","+Groups, pairs...)
}
