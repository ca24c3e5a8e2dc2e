package minioenv

import (
	"crypto/x509"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/node/config"
	"catena/s3api/iam"
)

// Whatever the address has, it must name one directory, and only SERVER_INSECURE may turn TLS off.
func FuzzLDAPVariablesNameOneDirectory(f *testing.F) {
	f.Add("dc.test", "", "", "")
	f.Add("[::1]", "", "on", "on")
	f.Add("dc.test:389", "", "", "true")
	f.Add("test", "ldaps", "off", "maybe")
	f.Add("dc.test,ldap://other.test", "on", "", "")
	f.Fuzz(func(t *testing.T, address, service, startTLS, insecure string) {
		if address == "" || strings.Contains(address+service+startTLS+insecure, "hush") {
			t.Skip("the variable is not set, or load would take it for the secret")
		}
		l, err := load(t, "", withLDAP("SERVER_ADDR="+address, "SRV_RECORD_NAME="+service, "SERVER_STARTTLS="+startTLS, "SERVER_INSECURE="+insecure)...)
		if err != nil {
			return
		}
		require.Len(t, l.LDAP.URLs, 1)
		_, _, isTLS, err := config.ParseLDAPURL(l.LDAP.URLs[0])
		require.NoError(t, err)
		isOn := func(value string) bool { return value != "" && !isOff(value) }
		require.Equal(t, !isOn(startTLS) && !isOn(insecure), isTLS)
		require.Equal(t, !isOn(startTLS) && isOn(insecure), l.LDAP.IsInsecure)
	})
}

// A provider takes its policies either from its role or from a claim, and its name becomes a part of stored groups.
func FuzzOpenIDVariablesDeclareTheirProvider(f *testing.F) {
	f.Add("CI", "https://ci.test/config", "b, a,,b")
	f.Add("a_B.c", "http://ci.test", " , ")
	f.Add("a:b", "https://ann:pass@ci.test", "readonly")
	f.Fuzz(func(t *testing.T, name, address, policies string) {
		if name == "" || strings.ContainsAny(name, "=\n") || strings.Contains(name+address+policies, "hush") {
			t.Skip("it is no name of a variable, or load would take it for the secret")
		}
		environ := withOpenID("CONFIG_URL_"+name+"="+address, "CLIENT_ID_"+name+"=c2", "CLIENT_SECRET_"+name+"=hush", "ROLE_POLICY_"+name+"="+policies)
		l, err := load(t, "", environ...)
		if err != nil {
			return
		}
		providers := l.OpenIDProviders()
		require.Len(t, providers, 2)
		p := providers[1]
		require.Equal(t, []string{"openid-" + strings.ToLower(name), address, "c2", ""}, []string{p.Provider, p.DiscoveryURL, p.ClientID, p.PolicyClaim})
		require.True(t, iam.IsProviderName(p.Provider))
		require.NotEmpty(t, p.RoleID)
		require.NotEmpty(t, p.Policies)
		for _, policy := range p.Policies {
			require.Regexp(t, `^[^,\s]+$`, policy)
			require.Contains(t, policies, policy)
		}
	})
}

// A receiver that is turned on must never be dropped in silence.
func FuzzAnAuditReceiverIsTakenOrReported(f *testing.F) {
	f.Add("", "https://audit.test/log", "", "")
	f.Add("_Two", "http://audit.test", "50", "3s")
	f.Add("_ENABLE", "audit.test", "0", "3")
	f.Fuzz(func(t *testing.T, ending, endpoint, batch, timeout string) {
		if strings.Contains(ending, "=") || strings.Contains(ending+endpoint+batch+timeout, "hush") || serviceVariable.MatchString("MINIO"+ending+"=on") {
			t.Skip("it is no name of MinIO's, or load would take it for the secret")
		}
		environ := prefixed(auditWebhookPrefix, []string{"ENABLE" + ending + "=on", "ENDPOINT" + ending + "=" + endpoint,
			"AUTH_TOKEN" + ending + "=hush", "BATCH_SIZE" + ending + "=" + batch, "HTTP_TIMEOUT" + ending + "=" + timeout})
		l, err := load(t, "", environ...)
		if err != nil {
			return
		}
		receivers := l.AuditReceivers()
		require.NotEmpty(t, len(receivers)+len(l.Warnings))
		for _, r := range receivers {
			require.Positive(t, r.Batch)
			require.Equal(t, "hush", r.Target.Options["auth_token"])
		}
	})
}

// The file must give the same trust as it would in the standard library.
func FuzzAFileOfCAsKeepsItsCertificates(f *testing.F) {
	_, ca := sampleCA()
	for _, text := range []string{ca, "# ours\r\n" + ca + ca[:len(ca)/2], strings.ReplaceAll(ca, "CERTIFICATE", "PRIVATE KEY") + ca, "\ufeff" + ca, ""} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		valid, err := readCAs(writeFile(t, "ca.crt", string(file)))
		require.True(t, valid != nil || err != nil, "a file without effect needs a warning")
		want, got := x509.NewCertPool(), x509.NewCertPool()
		want.AppendCertsFromPEM([]byte(input.Decode(file)))
		got.AppendCertsFromPEM(valid)
		require.True(t, want.Equal(got))
	})
}
