package minioenv

import (
	"cmp"
	"fmt"
	"net"
	"strings"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/node/config"
)

const ldapPrefix = "MINIO_IDENTITY_LDAP_"

// takeSwitch removes a variable that is off by default, and returns its value.
func (t *translation) takeSwitch(name string) bool {
	isOn, err := input.ParseBool(cmp.Or(t.unused.take(name), "off"))
	if err != nil {
		t.errs = append(t.errs, fmt.Errorf("%s must be on or off", name))
	}
	return isOn
}

// applyLDAP translates MINIO_IDENTITY_LDAP_*. Beside Catena's own URL it applies none, because they may describe another directory.
func (t *translation) applyLDAP() {
	const address = ldapPrefix + "SERVER_ADDR"
	if t.unused[address] == "" || isOff(t.unused[ldapPrefix+"ENABLE"]) || t.sourceOf("ldap-url") != "" {
		return
	}
	t.takeSwitch(ldapPrefix + "ENABLE")
	t.applyLDAPServer(address)
	// apply reports whether the setting has a value.
	apply := func(key, setting string) bool {
		t.applyVariable(ldapPrefix+key, setting, nil)
		return t.sourceOf(setting) != ""
	}
	hasBase, hasFilter := apply("USER_DN_SEARCH_BASE_DN", "ldap-base"), apply("USER_DN_SEARCH_FILTER", "ldap-user-filter")
	if !hasBase || !hasFilter {
		t.errs = append(t.errs, fmt.Errorf("%s needs %[2]sUSER_DN_SEARCH_BASE_DN and %[2]sUSER_DN_SEARCH_FILTER", address, ldapPrefix))
	}
	hasOwnGroups := t.own.IsSet("ldap-group-base") || t.own.IsSet("ldap-group-filter")
	hasBase, hasFilter = apply("GROUP_SEARCH_BASE_DN", "ldap-group-base"), apply("GROUP_SEARCH_FILTER", "ldap-group-filter")
	if hasBase != hasFilter && !hasOwnGroups {
		t.errs = append(t.errs, fmt.Errorf("%sGROUP_SEARCH_BASE_DN and %[1]sGROUP_SEARCH_FILTER belong together", ldapPrefix))
	}
	t.values = append(t.values, config.Adapted{Apply: func(c *config.Config) { c.LDAP.HasNoGroups = !hasBase && !hasFilter }})
	if t.own.IsSet("ldap-bind-password-file") || apply("LOOKUP_BIND_PASSWORD", "ldap-bind-password") {
		if !apply("LOOKUP_BIND_DN", "ldap-bind-dn") {
			t.errs = append(t.errs, fmt.Errorf("the password for searches needs %sLOOKUP_BIND_DN", ldapPrefix))
		}
	}
}

// applyLDAPServer sets how the directory is reached. As at MinIO, the default port is 636 even without TLS, and STARTTLS wins over INSECURE.
func (t *translation) applyLDAPServer(name string) {
	const srvName, insecureName = ldapPrefix + "SRV_RECORD_NAME", ldapPrefix + "SERVER_INSECURE"
	host, service := t.unused.take(name), t.unused.take(srvName)
	usesStartTLS, isInsecure := t.takeSwitch(ldapPrefix+"SERVER_STARTTLS"), t.takeSwitch(insecureName)
	skipsVerify := t.takeSwitch(ldapPrefix + "TLS_SKIP_VERIFY")
	if skipsVerify && t.own.IsSet("ldap-ca") {
		skipsVerify = false
		t.warn("%sTLS_SKIP_VERIFY has no effect: the setting ldap-ca names the CA", ldapPrefix)
	}
	switch _, _, err := net.SplitHostPort(host); {
	case strings.ContainsAny(host, "/,@"):
		t.errs = append(t.errs, fmt.Errorf("%s must be one HOST or HOST:PORT, without a scheme", name))
		host = "invalid" // the other settings are still checked
	case service == "ldap", service == "ldaps":
		host = "_" + service + "._tcp." + host
	case service == "on":
	case service != "":
		t.errs = append(t.errs, fmt.Errorf("%s must be ldap, ldaps or on", srvName))
	case err != nil:
		host = net.JoinHostPort(strings.Trim(host, "[]"), "636")
	}
	scheme := "ldaps://"
	if usesStartTLS || isInsecure {
		scheme = "ldap://"
	}
	t.set("ldap-url", "environment "+name, scheme+host)
	if isInsecure && !usesStartTLS && !t.own.IsSet("ldap-insecure") {
		t.set("ldap-insecure", "environment "+insecureName, "true")
	}
	t.values = append(t.values, config.Adapted{Apply: func(c *config.Config) { c.LDAP.UsesSRV, c.LDAP.SkipsVerify = service != "", skipsVerify }})
}
