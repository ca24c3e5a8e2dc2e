package provision

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/manage/adminapi"
)

const replicationSample = `buckets:
  - name: photos
    replication:
      - {to: "https://b.example.com", access-key: "${NAME}", secret-key-file: secret}
      - to: https://c.example.com/copy
        access-key: ann
        secret-key: ${NAME}
        prefixes: [a/, b/]
        tags: {keep: 01}
        deletes: true
        delete-markers: false
        bandwidth: 1MiB/s
`

func TestReplicationsKeepTheirMeaning(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "secret"), []byte("a${NAME},#1\r\n"), 0o600))
	path := filepath.Join(dir, "f")
	f, err := decode(path, replicationSample, input.Env{"NAME=ann"})
	require.NoError(t, err)
	ruleFor := func(prefix string) adminapi.ReplicationRule {
		return adminapi.ReplicationRule{Prefix: prefix, Tags: map[string]string{"keep": "01"}, Deletes: true, SkipMarkers: true}
	}
	require.Equal(t, []replication{
		{path: path, line: 4, AddReplication: adminapi.AddReplication{
			Bucket: "photos", To: "https://b.example.com", AccessKey: "ann", SecretKey: "a${NAME},#1", Rules: []adminapi.ReplicationRule{{}},
		}},
		{path: path, line: 5, AddReplication: adminapi.AddReplication{
			Bucket: "photos", To: "https://c.example.com/copy", AccessKey: "ann", SecretKey: "ann", Bandwidth: 1 << 20,
			Rules: []adminapi.ReplicationRule{ruleFor("a/"), ruleFor("b/")},
		}},
	}, f.replications)
	require.ErrorContains(t, f.CheckReplications(func(adminapi.AddReplication) error { return errors.New("bad") }), "f:5: replication of photos: bad")
}

func TestMistakesInReplicationsShowNoSecret(t *testing.T) {
	const keys = "access-key: a, secret-key: hush"
	for text, want := range map[string]string{
		"{" + keys + "}":                                     "the field to is missing",
		"{to: x, secret-key: hush}":                          "needs access-key",
		"{to: x, access-key: a, secret-key: $HUSH}":          "placeholder",
		"{to: x, prefixes: [], " + keys + "}":                "prefixes is empty",
		"{to: x, tags: [a], " + keys + "}":                   "`name: value`",
		"[{to: x, " + keys + "}, {to: x/abc, " + keys + "}]": "already declared",
	} {
		_, err := decode("f", "buckets: {name: abc, replication: "+text+"}", nil)
		require.ErrorContains(t, err, want, text)
		require.NotContains(t, err.Error(), "hush", text)
	}
}
