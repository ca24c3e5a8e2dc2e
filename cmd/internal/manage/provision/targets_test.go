package provision

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/bucketspec"
)

const eventsSample = `targets:
  - name: log
    kind: Kafka
    accounts: team
    options:
      brokers: [a:9092, b:9092]
      SASL-Username: ${NAME}
      sasl_password_file: secret
      topic: 0010
buckets:
  - name: photos
    events:
      - log
      - {target: log, when: Created, suffix: .10}
  - {name: quiet, events: []}
`

func TestTargetsAndRulesKeepTheirMeaning(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "secret"), []byte("a${NAME},#1\r\n"), 0o600))
	f, err := decode(filepath.Join(dir, "f"), eventsSample, input.Env{"NAME=ann"})
	require.NoError(t, err)
	require.Len(t, f.targets, 1)
	require.Equal(t, adminapi.TargetSpec{Name: "log", Kind: "kafka", Accounts: []string{"team"}, Options: map[string]string{
		"brokers": "a:9092,b:9092", "sasl_username": "ann", "sasl_password": "a${NAME},#1", "topic": "0010",
	}}, f.targets[0].TargetSpec)
	require.Equal(t, []bucketspec.Spec{
		{Name: "photos", Events: []bucketspec.EventRule{{Target: "log"}, {Target: "log", When: []string{"s3:ObjectCreated:*"}, Suffix: ".10"}}},
		{Name: "quiet", Events: []bucketspec.EventRule{}},
	}, f.buckets)
	require.ErrorContains(t, f.CheckTargets(func(adminapi.TargetSpec) error { return errors.New("bad") }), "f:2: target log: bad")
}

func TestMistakesInTargetsShowNoSecret(t *testing.T) {
	for text, want := range map[string]string{
		"targets: {name: a}": "the field kind is missing",
		"targets: [{name: a, kind: queue}, {name: a, kind: queue}]":                     "already declared",
		"targets: {name: a, kind: webhook, options: {auth_token: x,hush}}":              "needs quotes",
		"targets: {name: a, kind: webhook, options: {auth_token: hush, AUTH-TOKEN: b}}": "set twice",
		"targets: {name: a, kind: webhook, options: {auth_token: $TOKEN}}":              "placeholder",
		"targets: {name: a, kind: webhook, options: {auth_token_file: gone}}":           "no such file",
		"targets: {name: a, kind: webhook, options: auth_token=hush}":                   "`option: value`",
		"buckets: {name: abc, events: {target: a, when: made}}":                         `unknown event "made"`,
		"buckets: {name: abc, events: {target: a, when: []}}":                           "when is empty",
		"buckets: {name: abc, events: {suffix: .jpg}}":                                  "target is missing",
	} {
		_, err := decode("f", text, nil)
		require.ErrorContains(t, err, want, text)
		require.NotContains(t, err.Error(), "hush", text)
	}
}
