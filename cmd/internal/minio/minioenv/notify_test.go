package minioenv

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/secrets/keys"
)

func TestEventTargets(t *testing.T) {
	l := mustLoad(t, t.TempDir(),
		"MINIO_NOTIFY_WEBHOOK_ENABLE_Primary=on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_Primary=http://app/hush", "MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_Primary=hush",
		"MINIO_NOTIFY_WEBHOOK_QUEUE_DIR_Primary=/events", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_forgotten=http://app",
		"MINIO_NOTIFY_REDIS_ENABLE=true", "MINIO_NOTIFY_REDIS_ADDRESS=redis:6379", "MINIO_NOTIFY_REDIS_KEY=objects",
		"MINIO_NOTIFY_NATS_ENABLE=off", "MINIO_NOTIFY_NATS_PASSWORD=hush", "MINIO_NOTIFY_MQTT_ENABLE=off")
	require.Equal(t, []config.EventTarget{
		{Name: "_", Kind: "redis", Options: map[string]string{"address": "redis:6379", "key": "objects"}},
		{Name: "Primary", Kind: "webhook", Options: map[string]string{"endpoint": "http://app/hush", "auth_token": "hush"}},
	}, l.EventTargets)
	require.Len(t, l.Warnings, 2)
	require.Contains(t, l.Warnings[0], "MINIO_NOTIFY_WEBHOOK_QUEUE_DIR_Primary has no effect")
	require.Contains(t, l.Warnings[1], "MINIO_NOTIFY_WEBHOOK_ENDPOINT_forgotten has no effect")
}

func TestATargetThatCannotWorkStopsOnlyANewCluster(t *testing.T) {
	existing := t.TempDir()
	_, err := keys.Load(keys.Node{}, dirfile.OS{}, []string{existing}, keys.NewPair(), true)
	require.NoError(t, err)
	for reason, environ := range map[string][]string{
		`"postgres"`: {"MINIO_NOTIFY_POSTGRES_ENABLE_db=on", "MINIO_NOTIFY_POSTGRES_CONNECTION_STRING_db=password=hush"},
		`"mqtt"`:     {"MINIO_NOTIFY_MQTT_ENABLE=on"},
		"endpoint":   {"MINIO_NOTIFY_WEBHOOK_ENABLE=on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT=hush"},
		"on or off":  {"MINIO_NOTIFY_WEBHOOK_ENABLE=hush"},
	} {
		name, _, _ := strings.Cut(environ[0], "=")
		_, err := load(t, t.TempDir(), environ...)
		require.ErrorContains(t, err, name)
		require.ErrorContains(t, err, reason)

		l := mustLoad(t, existing, environ...)
		require.Empty(t, l.EventTargets)
		require.Contains(t, l.Warnings[0], name+" has no effect")
		require.Contains(t, l.Warnings[0], reason)
	}
}
