package config

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

// A new setting must either join protections or get a reason here.
func TestEverySettingIsComparedOrMayDiffer(t *testing.T) {
	var decided []string
	for _, names := range map[string]string{
		"they describe one host": `dirs state-dir s3 admin console-address console console-url s3-url listen advertise host zone rack class
			join join-token join-token-file peers join-secret join-secret-file tls-key tls-self-signed minio-variables log-format log-level`,
		"the cluster stores or checks them": `masters insecure-dev access-key secret-key access-key-file secret-key-file tablets data-chains coded
			buckets provision ` + strings.Join(RootKeySettings(), " "),
		"a difference only refuses requests": `website-address website-domain website-url domain region oidc-issuer oidc-token-file oidc-ca oidc-keys-url console-oidc-issuer
			console-oidc-client-id console-oidc-client-secret console-oidc-client-secret-file console-oidc-scopes console-oidc-name
			ldap-bind-dn ldap-bind-password ldap-bind-password-file ldap-ca ldap-insecure ldap-check-interval`,
		"status shows a receiver that they do not suit": `audit-webhook-token audit-webhook-token-file audit-webhook-batch`,
		"they tune performance": `drain-delay drain-timeout split-size split-rate body-timeout max-connections max-requests conversion-rate
			body-memory response-memory index-cache`,
	} {
		decided = append(decided, strings.Fields(names)...)
	}
	for _, p := range protections {
		s, _ := findSetting(p.setting)
		require.False(t, s.secret, p.setting)
		decided = append(decided, p.setting)
	}
	var all []string
	for _, s := range settings() {
		all = append(all, s.name)
	}
	require.ElementsMatch(t, all, decided)
}

func TestProtectionsIgnoreWhatMayDiffer(t *testing.T) {
	a, b := Default(), Default()
	a.AuditLog, b.AuditLog = "/var/log/a", "-"
	a.TLSCert, b.TLSSelfSigned = "a.pem", true
	a.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("127.0.0.1/32")}
	b.TrustedProxies = slices.Concat(a.TrustedProxies[1:], a.TrustedProxies)
	require.Equal(t, a.Protections(), b.Protections())
	require.NotContains(t, a.Protections(), "upload-expiry", "the cluster decides")

	b.EncryptAll, b.UploadExpiry.IsSet = true, true
	require.Equal(t, "on", b.Protections()["encrypt-all"])
	require.Equal(t, "0s", b.Protections()["upload-expiry"])
	b.Roles = chain.RoleStore
	require.NotContains(t, b.Protections(), "encrypt-all")
}
