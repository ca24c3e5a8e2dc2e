package config

import (
	"slices"
	"strings"

	"catena/chain"
)

// protection is a setting that protects data only if all nodes that apply it agree.
type protection struct {
	setting string
	// roles are the roles that apply it.
	roles chain.Roles
	// risk describes what a difference costs.
	risk string
	// isOn, if set, replaces a value that may differ between hosts, such as a path.
	isOn func(Config) bool
}

const (
	peopleDiffer  = "the hosts undo each other's checks of who is in the directory and its groups"
	signInsDiffer = "what a person's keys may do depends on the host of their last sign-in"
)

// protections omits the root key, the root's keys and --coded, which are compared with what the cluster has stored.
var protections = []protection{
	{setting: "encrypt-all", roles: chain.RoleGateway, risk: "hosts without it store new objects in plaintext, unless the request or the bucket asks for encryption"},
	{setting: "tls-cert", roles: chain.RoleGateway, risk: "hosts without a certificate receive and send objects unencrypted",
		isOn: func(c Config) bool { return c.TLSCert != "" || c.TLSSelfSigned }},
	{setting: "require-signed-payload", roles: chain.RoleGateway, risk: "hosts without it accept bodies that may have been changed on the way"},
	{setting: "refuse-sigv2", roles: chain.RoleGateway, risk: "hosts without it accept the weaker signatures"},
	{setting: "trusted-proxies", roles: chain.RoleGateway, risk: "policies that test the client's address or TLS decide differently"},
	{setting: "cors-origins", roles: chain.RoleGateway, risk: "some hosts let more web pages use the buckets"},
	{setting: "object-ownership", roles: chain.RoleGateway, risk: "whether a new bucket accepts ACLs depends on the host that creates it"},
	{setting: "audit-log", roles: chain.RoleGateway, risk: "hosts without it record no requests",
		isOn: func(c Config) bool { return c.AuditLog != "" }},
	{setting: "audit-webhook", roles: chain.RoleGateway, risk: "the receiver gets no records from hosts without it",
		isOn: func(c Config) bool { return len(c.AuditReceivers()) > 0 }},
	{setting: "ldap-url", roles: chain.RoleGateway, risk: "at hosts without it, nobody signs in with the directory, and nobody is found to have left",
		isOn: func(c Config) bool { return len(c.LDAP.URLs) > 0 }},
	{setting: "ldap-base", roles: chain.RoleGateway, risk: peopleDiffer},
	{setting: "ldap-user-filter", roles: chain.RoleGateway, risk: peopleDiffer},
	{setting: "ldap-group-base", roles: chain.RoleGateway, risk: peopleDiffer},
	{setting: "ldap-group-filter", roles: chain.RoleGateway, risk: peopleDiffer},
	{setting: "console-oidc-groups-claim", roles: chain.RoleGateway, risk: signInsDiffer},
	{setting: "console-oidc-policy-claim", roles: chain.RoleGateway, risk: signInsDiffer},
	{setting: "console-oidc-lapse", roles: chain.RoleGateway, risk: signInsDiffer},
	{setting: "access-grace", roles: chain.RoleGateway, risk: "during an outage, revoked keys work longer on some hosts"},
	{setting: "kms-cache", roles: chain.RoleGateway, risk: "some hosts decrypt longer after Vault has refused the KMS root key"},
	{setting: "confirm-reads", roles: chain.RoleGateway, risk: "hosts without it can return stale data after a machine was paused"},
	{setting: "upload-expiry", roles: chain.RoleGateway, risk: "the value of the host that started last applies to all"},
	{setting: "release-grace", roles: chain.RoleGateway | chain.RoleStore, risk: "some hosts remove the data of deleted objects sooner than readers expect"},
	{setting: "quarantine-grace", roles: chain.RoleMaster | chain.RoleStore, risk: "some hosts remove spare copies sooner"},
	{setting: "scrub-interval", roles: chain.RoleStore, risk: "some hosts find damage later, or never"},
	{setting: "debug-lifecycle-day", roles: chain.RoleStore, risk: "hosts with a shorter day delete objects early"},
}

// Protections returns the settings that protect data and apply to the node's roles, by name. Equal settings have equal texts,
// and none is secret. A setting that leaves the choice to the cluster is omitted.
func (c Config) Protections() map[string]string {
	out := map[string]string{}
	for _, p := range protections {
		text := p.text(c)
		if c.Roles.HasAny(p.roles) && text != "" {
			out[p.setting] = text
		}
	}
	return out
}

func (p protection) text(c Config) string {
	if p.isOn != nil {
		return onOff(p.isOn(c))
	}
	s, _ := findSetting(p.setting)
	switch v := s.value(&c).(type) {
	case *boolean:
		return onOff(bool(*v))
	case multiValue:
		if len(v.Items()) == 0 {
			return "none"
		}
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(v.Items()))), ",")
	default:
		return v.String()
	}
}

func onOff(isOn bool) string {
	if isOn {
		return "on"
	}
	return "off"
}

// RiskOfDifference describes what it costs if nodes differ in a setting of Protections. It returns "" for one of a later release.
func RiskOfDifference(setting string) string {
	for _, p := range protections {
		if p.setting == setting {
			return p.risk
		}
	}
	return ""
}
