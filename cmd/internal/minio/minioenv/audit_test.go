package minioenv

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/secrets/keys"
)

func TestAuditReceivers(t *testing.T) {
	const p = auditWebhookPrefix
	l := mustLoad(t, t.TempDir(), "CATENA_AUDIT_WEBHOOK=https://own/",
		p+"ENABLE=on", p+"ENDPOINT=http://a/hush", p+"AUTH_TOKEN=hush", p+"QUEUE_DIR=/q",
		p+"ENABLE_Two=on", p+"ENDPOINT_Two=http://b", p+"BATCH_SIZE_Two=50", p+"HTTP_TIMEOUT_Two=3s",
		p+"ENABLE_old=off", p+"ENDPOINT_old=hush", p+"ENDPOINT_forgotten=http://c", "MINIO_AUDIT_KAFKA_ENABLE=off")
	all := l.AuditReceivers()
	require.Len(t, all, 3)
	require.Equal(t, "https://own/", all[0].Target.Text("endpoint"))
	require.Equal(t, map[string]string{"endpoint": "http://a/hush", "auth_token": "hush", "timeout": "10s"}, all[1].Target.Options)
	require.Equal(t, map[string]string{"endpoint": "http://b", "timeout": "3s"}, all[2].Target.Options)
	require.Equal(t, []int{1, 1, 50}, []int{all[0].Batch, all[1].Batch, all[2].Batch})
	require.Len(t, l.Warnings, 2)
	require.Contains(t, l.Warnings[0], p+"ENDPOINT_forgotten has no effect")
	require.Contains(t, l.Warnings[1], p+"QUEUE_DIR has no effect")
}

func TestAnAuditReceiverThatCannotWorkStopsOnlyANewCluster(t *testing.T) {
	const p = auditWebhookPrefix
	existing := t.TempDir()
	_, err := keys.Load(keys.Node{}, dirfile.OS{}, []string{existing}, keys.NewPair(), true)
	require.NoError(t, err)
	for reason, environ := range map[string][]string{
		"Kafka":      {"MINIO_AUDIT_KAFKA_ENABLE_k=on", "MINIO_AUDIT_KAFKA_SASL_PASSWORD_k=hush"},
		"endpoint":   {p + "ENABLE=on", p + "ENDPOINT=hush"},
		"BATCH_SIZE": {p + "ENABLE=on", p + "ENDPOINT=http://a", p + "BATCH_SIZE=0"},
		"absent.crt": {p + "ENABLE=on", p + "ENDPOINT=https://a", p + "CLIENT_CERT=absent.crt", p + "CLIENT_KEY=absent.key"},
		"on or off":  {p + "ENABLE=hush"},
	} {
		name, _, _ := strings.Cut(environ[0], "=")
		_, err := load(t, t.TempDir(), environ...)
		require.ErrorContains(t, err, name)
		require.ErrorContains(t, err, reason)
		require.NotContains(t, err.Error(), "hush")

		l := mustLoad(t, existing, environ...)
		require.Empty(t, l.AuditReceivers())
		require.Contains(t, l.Warnings[0], name+" has no effect")
		require.Contains(t, l.Warnings[0], reason)
	}
}
