package notifyconf

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/events/target"
)

type values = map[string]string

func TestParseLine(t *testing.T) {
	for line, want := range map[string]values{
		`notify_webhook:a`: {},
		`notify_webhook:a endpoint=http://h/?a=b&c=d  enable=on`: {"endpoint": "http://h/?a=b&c=d", "enable": "on"},
		`notify_webhook:a auth_token= queue_dir=`:                {"auth_token": "", "queue_dir": ""},
		`notify_webhook:a auth_token=a=b comment=two words`:      {"auth_token": "a=b", "comment": "two words"},
		`notify_webhook:a auth_token=Basic abc== queue_limit=1`:  {"auth_token": "Basic abc==", "queue_limit": "1"},
		`notify_webhook:a auth_token=t endpiont=x`:               {"auth_token": "t", "endpiont": "x"},
		`notify_webhook:a comment="a endpoint=b" auth_token=''`:  {"comment": "a endpoint=b", "auth_token": ""},
	} {
		e, err := ParseLine(line)
		require.NoError(t, err, line)
		require.Equal(t, Entry{"notify_webhook", "a", want}, e, line)
	}
	for _, line := range []string{"", "auth_token=hush", "notify_webhook hush", `notify_webhook a="b" hush`} {
		_, err := ParseLine(line)
		require.Error(t, err, line)
		require.NotContains(t, err.Error(), "hush")
	}
}

func targetOf(t *testing.T, line string) (target.Target, error) {
	e, err := ParseLine(line)
	require.NoError(t, err)
	return e.Target()
}

func TestTarget(t *testing.T) {
	got, err := targetOf(t, "notify_redis address=h:1 key=k password=hush queue_limit=0 newer_option=off")
	require.NoError(t, err)
	require.Equal(t, target.Target{Name: "_", Kind: target.Redis, Form: target.MinIO, Options: values{"address": "h:1", "key": "k", "password": "hush"}}, got)
	require.NotContains(t, Format(got), "hush")

	for line, want := range map[string]string{
		"notify_mqtt:a broker=tcp://h":                  `"mqtt"`,
		"notify_queue:a":                                `"queue"`,
		"api requests_max=1":                            `"api"`,
		"notify_redis address=h:1 key=k newer_option=1": "newer_option",
		"notify_webhook auth_token=hush":                "endpoint",
	} {
		_, err := targetOf(t, line)
		require.ErrorContains(t, err, want)
	}
}

func TestFromVariables(t *testing.T) {
	all := FromVariables(ExportedVariables(`
# MINIO_NOTIFY_KAFKA_ENABLE=on
# MINIO_NOTIFY_KAFKA_TLS_SKIP_VERIFY=on
# MINIO_NOTIFY_KAFKA_ENABLE_my_Name=off
# MINIO_NOTIFY_KAFKA_TLS_my_Name=on
# MINIO_NOTIFY_KAFKA_PRODUCER_COMPRESSION_CODEC_my_Name=gzip
# MINIO_NOTIFY_KAFKA_TOPIC_undeclared=t
# MINIO_NOTIFY_MQTT_ENABLE_m=on
# MINIO_NOTIFY_MQTT_BROKER_m=tcp://h`))
	var entries []Entry
	for _, d := range all {
		entries = append(entries, d.Entry)
	}
	require.Equal(t, []Entry{
		{"notify_kafka", "_", values{"enable": "on", "tls_skip_verify": "on"}},
		{"notify_kafka", "my_Name", values{"enable": "off", "tls": "on", "producer_compression_codec": "gzip"}},
		{"notify_mqtt", "m", values{"enable": "on"}},
	}, entries)
}

func FuzzParseLine(f *testing.F) {
	f.Add(`notify_webhook:a endpoint=http://h/p auth_token=Basic abc= comment="a b"`)
	f.Fuzz(func(t *testing.T, line string) {
		e, err := ParseLine(line)
		if err != nil {
			return
		}
		for key, value := range e.Values {
			require.Contains(t, line, key+"=")
			require.Contains(t, line, value)
		}
		if parsed, err := e.Target(); err == nil {
			require.True(t, strings.HasPrefix(Format(parsed), e.String()+" "))
		}
	})
}
