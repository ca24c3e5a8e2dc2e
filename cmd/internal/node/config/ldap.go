package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"

	"catena/cmd/internal/base/input"
	"catena/s3api/iam"
)

// The default filters fit OpenLDAP, 389 Directory Server and Active Directory. A server skips the parts that it does not know. The
// last part makes Active Directory include nested groups.
const (
	defaultUserFilter  = "(&(|(objectClass=person)(objectClass=posixAccount))(|(uid=%s)(sAMAccountName=%s)))"
	defaultGroupFilter = "(|(member=%d)(uniqueMember=%d)(memberUid=%s)(member:1.2.840.113556.1.4.1941:=%d))"
)

// maxCheckInterval leaves time for a second attempt within the hour in which somebody who has left loses access.
const maxCheckInterval = 30 * time.Minute

// LDAP is the directory against which people sign in. Without URLs there is none.
type LDAP struct {
	// URLs are tried in order: see ParseLDAPURL.
	URLs []string
	// BindDN is empty for anonymous searches. After Load, BindPassword also has the content of BindPasswordFile.
	BindDN, BindPassword, BindPasswordFile string
	// Base and GroupBase have DNs that are separated by semicolons.
	Base, GroupBase         string
	UserFilter, GroupFilter string
	// CA is the path of a file in PEM.
	CA string
	// IsInsecure turns StartTLS off for URLs that begin with ldap://.
	IsInsecure    bool
	CheckInterval time.Duration

	// The remaining fields are not settings. UsesSRV makes the host of each URL the whole name of SRV records.
	UsesSRV, SkipsVerify, HasNoGroups bool
}

func ldapSettings() []setting {
	return []setting{
		{name: "ldap-url", usage: "`URL` of the LDAP directory for sign-ins, such as ldaps://dc.example.com; ldap:// uses StartTLS; separate replicas with commas", value: func(c *Config) value { return (*list)(&c.LDAP.URLs) }},
		{name: "ldap-base", usage: "`DN` below which the people are; separate several with semicolons", value: func(c *Config) value { return (*text)(&c.LDAP.Base) }},
		{name: "ldap-bind-dn", usage: "`DN` of the account that searches the directory; by default, searches are anonymous", value: func(c *Config) value { return (*text)(&c.LDAP.BindDN) }},
		{name: "ldap-bind-password", noFlag: true, secret: true, usage: "password of that account", value: func(c *Config) value { return (*text)(&c.LDAP.BindPassword) }},
		{name: "ldap-bind-password-file", form: formPath, usage: "`file` with the password of that account", value: func(c *Config) value { return (*text)(&c.LDAP.BindPasswordFile) }},
		{name: "ldap-ca", form: formPath, usage: "PEM `file` with the CA of the directory's certificate", value: func(c *Config) value { return (*text)(&c.LDAP.CA) }},
		{name: "ldap-user-filter", usage: "`filter` that finds the person with the name %s; by default it tests uid and sAMAccountName", value: func(c *Config) value { return (*text)(&c.LDAP.UserFilter) }},
		{name: "ldap-group-base", usage: "`DN` below which the groups are, if that is not --ldap-base", value: func(c *Config) value { return (*text)(&c.LDAP.GroupBase) }},
		{name: "ldap-group-filter", usage: "`filter` that finds the groups of the name %s or the DN %d; by default it tests member, uniqueMember and memberUid, and follows Active Directory's nested groups", value: func(c *Config) value { return (*text)(&c.LDAP.GroupFilter) }},
		{name: "ldap-insecure", usage: "send passwords to ldap:// without TLS", value: func(c *Config) value { return (*boolean)(&c.LDAP.IsInsecure) }},
		{name: "ldap-check-interval", usage: "`time` between the checks of who has left the directory or a group", value: func(c *Config) value { return (*duration)(&c.LDAP.CheckInterval) }},
	}
}

// ParseLDAPURL returns the address of a URL, and whether TLS begins before LDAP. A host without a scheme means ldaps://.
func ParseLDAPURL(text string) (host, port string, isTLS bool, err error) {
	if !strings.Contains(text, "://") {
		text = "ldaps://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "ldap" && u.Scheme != "ldaps" || u.Hostname() == "" || u.User != nil || strings.Trim(u.Path, "/")+u.RawQuery != "" {
		return "", "", false, errors.New("want ldaps://HOST[:PORT] or ldap://HOST[:PORT], without a DN or a password")
	}
	if strings.Contains(u.Hostname(), ":") && !strings.HasPrefix(u.Host, "[") { // its last group would become the port
		return "", "", false, errors.New("an IPv6 address needs brackets, as in ldaps://[fd00::10]:636")
	}
	port = cmp.Or(u.Port(), map[string]string{"ldap": "389", "ldaps": "636"}[u.Scheme])
	if _, err := net.LookupPort("tcp", port); err != nil {
		return "", "", false, fmt.Errorf("%s is not a port", port)
	}
	return u.Hostname(), port, u.Scheme == "ldaps", nil
}

// Users returns where and how people are searched.
func (l LDAP) Users() (bases []string, filter string) {
	return splitBases(l.Base), parenthesize(cmp.Or(l.UserFilter, defaultUserFilter))
}

// Groups returns where and how groups are searched. There are no bases if they are not.
func (l LDAP) Groups() (bases []string, filter string) {
	if !l.HasNoGroups {
		bases = splitBases(cmp.Or(l.GroupBase, l.Base))
	}
	return bases, parenthesize(cmp.Or(l.GroupFilter, defaultGroupFilter))
}

func splitBases(text string) (bases []string) {
	for base := range strings.SplitSeq(text, ";") {
		if base = strings.TrimSpace(base); base != "" {
			bases = append(bases, base)
		}
	}
	return bases
}

func parenthesize(filter string) string {
	if filter = strings.TrimSpace(filter); !strings.HasPrefix(filter, "(") {
		return "(" + filter + ")"
	}
	return filter
}

// Check returns an error for each setting that is missing or malformed.
func (l LDAP) Check() (errs []error) {
	invalid := func(setting, format string, args ...any) {
		errs = append(errs, input.Invalid(setting, format, args...))
	}
	if l.CheckInterval < time.Second || l.CheckInterval > maxCheckInterval {
		invalid("ldap-check-interval", "want between 1s and %.0fm", maxCheckInterval.Minutes())
	}
	if len(l.URLs) == 0 {
		if l.Base+l.BindDN+l.BindPassword+l.BindPasswordFile+l.CA+l.UserFilter+l.GroupBase+l.GroupFilter != "" {
			invalid("ldap-url", "the other ldap settings need the URL of the directory")
		}
		return errs
	}
	for _, text := range l.URLs {
		if _, _, _, err := ParseLDAPURL(text); err != nil {
			invalid("ldap-url", "%w", err)
		}
	}
	if (l.BindDN == "") != (l.BindPassword+l.BindPasswordFile == "") {
		invalid("ldap-bind-dn", "it belongs together with ldap-bind-password-file or CATENA_LDAP_BIND_PASSWORD")
	}
	bases, filter := l.Users()
	if len(bases) == 0 {
		invalid("ldap-base", "give the DN below which the people are, such as dc=example,dc=com")
	}
	for setting, text := range map[string]string{"ldap-base": l.Base, "ldap-group-base": l.GroupBase} {
		for _, base := range splitBases(text) {
			if _, err := iam.NormalizeDN(base); err != nil {
				invalid(setting, "%q is not a DN such as dc=example,dc=com: %w", base, err)
			}
		}
	}
	if err := checkFilter(filter, "%s"); err != nil {
		invalid("ldap-user-filter", "%w", err)
	}
	_, filter = l.Groups()
	if err := checkFilter(filter, "%s", "%d"); err != nil {
		invalid("ldap-group-filter", "%w", err)
	}
	return errs
}

// checkFilter requires a placeholder, because the filter would otherwise give the same answer for everybody.
func checkFilter(filter string, placeholders ...string) error {
	sample := filter
	for _, p := range placeholders {
		sample = strings.ReplaceAll(sample, p, "x")
	}
	if sample == filter {
		return fmt.Errorf("the filter must contain %s", strings.Join(placeholders, " or "))
	}
	_, err := ldap.CompileFilter(sample)
	return err
}
