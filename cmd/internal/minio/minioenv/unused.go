package minioenv

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/node/config"
)

// reportUnused adds an error or a warning for each variable that is left.
func (t *translation) reportUnused() {
	for _, name := range t.unused.names() {
		if missing := t.missingProtection(name); missing != "" {
			t.errs = append(t.errs, fmt.Errorf("%s asks for %s; to start without that, remove the variable: see docs/minio.md#variables", name, missing))
		} else {
			t.warn("%s has no effect: %s", name, cmp.Or(t.adviceOnPeople(name), advice(name)))
		}
	}
}

// missingProtection describes the protection that a variable asks for, if this server would lack it. Otherwise it returns "".
func (t *translation) missingProtection(name string) string {
	value := t.unused[name]
	switch {
	case name == "MINIO_API_ROOT_ACCESS" && isOff(value):
		return "a root that cannot sign in, which Catena does not have"
	case name == openIDPrefix+"JWKS_URL" && t.own.ConsoleOIDC.Issuer == "" && !t.isDisabled(name):
		return "tokens of a provider without a discovery document, whereas Catena needs " + openIDPrefix + "CONFIG_URL"
	case isOff(value), t.isDisabled(name), isIn(name, "IDENTITY_LDAP_", "IDENTITY_OPENID_"):
	case isIn(name, "KMS_", "SSE_"):
		if !t.hasOwnRootKey() {
			return "a KMS root key outside the disks, for which Catena needs --kms-key-file or --kms-vault-key"
		}
	case isIn(name, "IDENTITY_", "POLICY_PLUGIN_", "POLICY_OPA_", "IAM_OPA_", "IAM_JWKS_"):
		return "an outside source of identities or policies that Catena cannot use"
	case name == "MINIO_WORM":
		return "objects that cannot be deleted, for which Catena needs a bucket with Object Lock"
	case name == "MINIO_SCHEME" && strings.EqualFold(value, "https") && !t.hasTLS():
		return "TLS, for which Catena needs --certs-dir or --tls-cert"
	case name == "MINIO_PROMETHEUS_AUTH_TYPE" && !config.IsLoopback(t.own.Admin):
		return "metrics that need a token, but the admin listener serves them to all who reach it"
	}
	return ""
}

// isDisabled reports whether a variable belongs to an identity provider that is turned off, as by MINIO_IDENTITY_TLS_ENABLE=off.
// The variables of a named provider end with its name.
func (t *translation) isDisabled(name string) bool {
	for other, value := range t.unused {
		group, provider, ok := strings.Cut(other, "_ENABLE")
		if ok && isOff(value) && isIn(group, "IDENTITY_") && strings.HasPrefix(name, group+"_") && strings.HasSuffix(name, provider) {
			return true
		}
	}
	return false
}

// adviceOnPeople is like advice for the variables of LDAP and OpenID. It returns "" for others.
func (t *translation) adviceOnPeople(name string) string {
	isLDAP := strings.HasPrefix(name, ldapPrefix)
	switch {
	case !isLDAP && !strings.HasPrefix(name, openIDPrefix):
		return ""
	case isLDAP && t.own.IsSet("ldap-url"):
		return "the directory comes from the setting ldap-url, and so from Catena's own settings"
	case !isLDAP && t.own.ConsoleOIDC.Issuer != "":
		return "the provider comes from the setting console-oidc-issuer, and so from Catena's own settings"
	case t.isDisabled(name):
		return "the provider is turned off; beside ENABLE=off, a named one needs its own ENABLE_NAME=on"
	case isLDAP && t.sourceOf("ldap-url") == "":
		return "there is no " + ldapPrefix + "SERVER_ADDR"
	case isIn(name, "IDENTITY_LDAP_COMMENT", "IDENTITY_OPENID_COMMENT"):
		return "it is only a comment"
	case name == ldapPrefix+"LOOKUP_BIND_DN":
		return "without " + ldapPrefix + "LOOKUP_BIND_PASSWORD, searches are anonymous"
	case name == ldapPrefix+"USER_DN_ATTRIBUTES":
		return "Catena keeps no further attributes of people, and policies cannot use them"
	case isIn(name, "IDENTITY_OPENID_VENDOR", "IDENTITY_OPENID_KEYCLOAK_"):
		return fmt.Sprintf("Catena does not ask Keycloak who has left; instead, a person's keys pause %.3g days after their last sign-in (--console-oidc-lapse)",
			t.own.OpenIDLapse.Hours()/24)
	}
	return "Catena does not know it, or no provider has its ending: see docs/reference/minio.md#ldap-and-openid"
}

// advice returns what takes the place of a variable.
func advice(name string) string {
	switch {
	case isIn(name, "ROOT_USER", "ROOT_PASSWORD", "ACCESS_KEY", "SECRET_KEY"):
		return "another setting has the admin credentials"
	case name == "MINIO_PROMETHEUS_AUTH_TYPE":
		return "it must be jwt or public, and the metrics now need a token"
	case isIn(name, "PROMETHEUS_"):
		return "the console has its own graphs, and the admin listener serves /metrics"
	case isIn(name, "NOTIFY_"):
		return "a target needs MINIO_NOTIFY_KIND_ENABLE=on with the same ending, a supported kind, and an option that `catena events options` lists"
	case isIn(name, "AUDIT_WEBHOOK_QUEUE_"):
		return "up to 64 MiB of records wait in memory, and none on disk; add --audit-log to keep those that a restart or a long outage loses"
	case isIn(name, "AUDIT_WEBHOOK_MAX_RETRY", "AUDIT_WEBHOOK_RETRY_INTERVAL"):
		return "a record is repeated until the receiver accepts or refuses it, with pauses of up to 3s"
	case isIn(name, "AUDIT_"):
		return "the audit log goes only to --audit-log, --audit-webhook, and receivers with MINIO_AUDIT_WEBHOOK_ENABLE=on and the same ending"
	case isIn(name, "STORAGE_CLASS_", "ERASURE_"):
		return "only MINIO_STORAGE_CLASS_STANDARD and --coded affect the erasure code"
	case isIn(name, "API_PORT_NUMBER", "CONSOLE_PORT_NUMBER"):
		return "use --address and --console-address"
	case name == "MINIO_API_STALE_UPLOADS_CLEANUP_INTERVAL":
		return "Catena looks for idle uploads 24 times within upload-expiry, at most once a minute"
	case name == "MINIO_OPTS":
		return "its flags count only on the command line, or with CATENA_MINIO_VARIABLES=service"
	}
	return "see docs/minio.md#variables"
}

// isIn reports whether a name begins with MINIO_ and one of the groups.
func isIn(name string, groups ...string) bool {
	return slices.ContainsFunc(groups, func(group string) bool { return strings.HasPrefix(name, prefix+group) })
}

func isOff(value string) bool {
	on, err := input.ParseBool(value)
	return err == nil && !on
}
