package directory

import (
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"unicode/utf16"

	"github.com/go-ldap/ldap/v3"
	"github.com/stretchr/testify/require"
)

// sambaUsers is the folder of people and groups in Active Directory.
const sambaUsers = "cn=Users," + Base

// sambaConfig runs only the LDAP server, and keeps all files in one directory.
const sambaConfig = `[global]
server role = active directory domain controller
realm = EXAMPLE.TEST
workgroup = EXAMPLE
netbios name = DC
server services = ldap
interfaces = %[2]s/8
bind interfaces only = yes
tls certfile = %[1]s/cert.pem
tls keyfile = %[1]s/key.pem
tls cafile =
private dir = %[1]s/private
lock directory = %[1]s
state directory = %[1]s/state
cache directory = %[1]s/cache
binddns dir = %[1]s/dns
pid directory = %[1]s
ncalrpc dir = %[1]s/rpc
log file = %[1]s/log
vfs objects = dfs_samba4 acl_xattr xattr_tdb
[sysvol]
path = %[1]s/sysvol
[netlogon]
path = %[1]s/sysvol/example.test/scripts
`

// Samba is a domain controller of Active Directory.
type Samba struct{ *Server }

// StartSamba returns a domain with only its built-in accounts. Samba's ports are fixed, so it needs root, and takes a loopback address
// of its own.
func StartSamba(t testing.TB) Samba {
	if os.Geteuid() != 0 {
		require.Empty(t, os.Getenv("CATENA_E2E_REQUIRED"), "Samba needs root")
		t.Skip("Samba needs root")
	}
	ip := fmt.Sprintf("127.91.%d.%d", rand.N(256), 1+rand.N(254))
	s := Samba{newServer(t, ip, "samba", "samba-tool")}
	s.URL, s.PlainURL = "ldaps://"+ip, "ldap://"+ip
	s.adminDN, s.BindDN = "cn=Administrator,"+sambaUsers, "cn=search,"+sambaUsers
	config := s.path("smb.conf")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, sambaConfig, s.dir, ip), 0o600))
	s.run("samba-tool", "domain", "provision", "--configfile", config, "--realm", "EXAMPLE.TEST", "--domain", "EXAMPLE", "--server-role", "dc",
		"--dns-backend", "NONE", "--host-ip", ip, "--adminpass", s.adminPassword)
	s.run("samba-tool", "domain", "passwordsettings", "set", "--configfile", config, "--complexity", "off", "--account-lockout-threshold", "3")
	s.args = []string{"samba", "--foreground", "--debug-stdout", "--model", "single", "--configfile", config}
	s.Start()
	s.AddPerson("search", s.BindPassword)
	return s
}

// AddPerson returns the DN of a new, enabled person.
func (s Samba) AddPerson(name, password string) string {
	s.t.Helper()
	var encoded []byte
	for _, unit := range utf16.Encode([]rune(`"` + password + `"`)) {
		encoded = append(encoded, byte(unit), byte(unit>>8))
	}
	const normalAccount = "512"
	return s.Add("cn="+ldap.EscapeDN(name)+","+sambaUsers,
		"objectClass", "user", "sAMAccountName", name, "unicodePwd", string(encoded), "userAccountControl", normalAccount)
}

// AddGroup returns the DN of a new group. Its members may be groups.
func (s Samba) AddGroup(name string, members ...string) string {
	s.t.Helper()
	pairs := []string{"objectClass", "group", "sAMAccountName", name}
	for _, dn := range members {
		pairs = append(pairs, "member", dn)
	}
	return s.Add("cn="+ldap.EscapeDN(name)+","+sambaUsers, pairs...)
}
