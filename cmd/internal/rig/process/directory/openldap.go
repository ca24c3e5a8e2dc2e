package directory

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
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
	require.NoError(t, s.startOpenLDAP(t.Context(), "127.0.0.1"))
	return OpenLDAP{s}
}

// RunOpenLDAP is like StartOpenLDAP for a program. The directory listens at ip, and has its files in dir.
func RunOpenLDAP(ctx context.Context, dir, ip string) (*Process, error) {
	p, err := newProcess(ctx, dir, ip)
	if err != nil {
		return nil, err
	}
	if err := p.startOpenLDAP(ctx, ip); err != nil {
		p.Stop()
		return nil, fmt.Errorf("directory: start slapd: %w\n%s", err, &p.log)
	}
	return p, nil
}

func (p *Process) startOpenLDAP(ctx context.Context, ip string) error {
	secure, secureErr := harness.FreeAddr()
	plain, plainErr := harness.FreeAddr()
	if err := errors.Join(secureErr, plainErr); err != nil {
		return err
	}
	atIP := func(address string) string { return ip + address[strings.LastIndex(address, ":"):] }
	p.URL, p.PlainURL = "ldaps://"+atIP(secure), "ldap://"+atIP(plain)
	p.adminDN, p.BindDN = "cn=admin,"+Base, "cn=search,"+Base
	config := fmt.Appendf(nil, slapdConfig, p.dir, Base, p.adminDN, p.adminPassword, p.BindDN)
	if err := os.WriteFile(p.path("slapd.conf"), config, 0o600); err != nil {
		return err
	}
	p.args = []string{"slapd", "-d", "0", "-f", p.path("slapd.conf"), "-h", p.URL + " " + p.PlainURL}
	if err := p.start(ctx); err != nil {
		return err
	}
	return p.Create(
		Entry{Base, []string{"objectClass", "domain", "dc", "example"}},
		Entry{People, []string{"objectClass", "organizationalUnit", "ou", "people"}},
		Entry{Groups, []string{"objectClass", "organizationalUnit", "ou", "groups"}},
		Entry{p.BindDN, []string{"objectClass", "person", "cn", "search", "sn", "search", "userPassword", p.BindPassword}},
	)
}

// Person returns the entry of a person in an OpenLDAP.
func Person(name, password string) Entry {
	pairs := []string{"objectClass", "inetOrgPerson", "uid", name, "cn", name, "sn", name, "userPassword", password}
	return Entry{"uid=" + ldap.EscapeDN(name) + "," + People, pairs}
}

// Group returns the entry of a group in an OpenLDAP, which needs at least one member's DN.
func Group(name string, members ...string) Entry {
	pairs := []string{"objectClass", "groupOfNames", "cn", name}
	for _, dn := range members {
		pairs = append(pairs, "member", dn)
	}
	return Entry{"cn=" + ldap.EscapeDN(name) + "," + Groups, pairs}
}

// AddPerson returns the DN of a new Person.
func (s OpenLDAP) AddPerson(name, password string) string {
	s.t.Helper()
	e := Person(name, password)
	return s.Add(e.DN, e.Pairs...)
}

// AddGroup returns the DN of a new Group.
func (s OpenLDAP) AddGroup(name string, members ...string) string {
	s.t.Helper()
	e := Group(name, members...)
	return s.Add(e.DN, e.Pairs...)
}
