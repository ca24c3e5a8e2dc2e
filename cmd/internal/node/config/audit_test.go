package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAuditWebhookSettings(t *testing.T) {
	const name = "CATENA_AUDIT_WEBHOOK"
	l, err := Load(Input{ReadFile: files(map[string]string{"t": "hush\n"}), Environ: []string{name + "=https://log/", name + "_TOKEN_FILE=t"}})
	require.NoError(t, err)
	require.Equal(t, "hush", l.AuditReceivers()[0].Target.Text("auth_token"))
	require.Equal(t, "on", l.Protections()["audit-webhook"])

	for want, environ := range map[string][]string{
		"audit-webhook: must be a URL":       {name + "=log:80"},
		"no user or password":                {name + "=https://ann:hush@log"},
		"needs the URL":                      {name + "_TOKEN=hush"},
		"audit-webhook-token: has a control": {name + "=https://log", name + "_TOKEN=hush\nhush"},
		"audit-webhook-batch":                {name + "=https://log", name + "_BATCH=0"},
	} {
		_, err := Load(Input{Environ: environ})
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hush")
	}
}
