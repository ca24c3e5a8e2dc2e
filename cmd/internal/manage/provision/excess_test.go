package provision

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/base/input"
	"catena/cmd/internal/base/input/inputtest"
	"catena/cmd/internal/base/input/yamlfile"
)

func TestExcessIsRefusedInLittleMemory(t *testing.T) {
	longtest.Skip(t)
	secret := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(secret, []byte(strings.Repeat("x", yamlfile.MaxSize+1)), 0o600))
	long := strings.Repeat("x", 100_000)
	all := append(inputtest.ExcessiveYAML(),
		inputtest.Excess{
			Name: "policy of aliases", Text: "policies: {name: p, document: [&a " + long + strings.Repeat(", *a", 600) + "]}",
			Cause: "policy is larger than", MiB: 16,
		},
		inputtest.Excess{
			Name: "variables", Text: "buckets: {name: site, lifecycle: [" + strings.Repeat(`{prefix: "${LONG}", expire-days: 1}, `, 5000) + "]}",
			Cause: "with their variables and files", MiB: 200,
		},
		inputtest.Excess{Name: "named file", Text: "policies: {name: p, document-file: " + secret + "}", Cause: "secret is larger than 1MiB", MiB: 4},
		inputtest.Excess{Name: "named device", Text: "policies: {name: p, document-file: /dev/zero}", Cause: "zero is larger than 1MiB", MiB: 8},
	)
	inputtest.RequireRefused(t, all, func(path string) error {
		_, err := Read(path, input.Env{"LONG=" + long})
		return err
	})
}

func TestReadingStopsAfterManyMistakes(t *testing.T) {
	var err error
	text := "users: [&u {name: ann, policies: [" + strings.Repeat("a, ", 500) + "]}" + strings.Repeat(", *u", 200) + "]"
	require.Less(t, inputtest.AllocatedMiB(t, func() { _, err = decode("f", text, nil) }), 16)
	require.Equal(t, yamlfile.MaxErrors, strings.Count(err.Error(), "already declared"))
}

func TestLargestFilesAreRead(t *testing.T) {
	longtest.Skip(t)
	const document = `{Statement: [{Effect: Allow, Action: "s3:*", Resource: "*", Condition: {StringEquals: {"aws:PrincipalTag/team": [a, b]}}}]}`
	for name, c := range map[string]struct {
		head, item, tail string
	}{
		"buckets":      {head: "buckets:\n", item: "- b%05d\n"},
		"one line":     {head: "buckets: [", item: "b%05d,", tail: "]"},
		"empty fields": {head: "users:\n", item: "- name: u%05d\n  policies:\n  keys:\n  readonly:\n  readwrite:\n"},
		"JSON":         {head: "{\"users\": [\n", item: "\t{\n\t\t\"name\": \"u%05d\",\n\t\t\"readonly\": [\"*\"]\n\t},\n", tail: "]}"},
		"compact JSON": {head: `{"users":[`, item: `{"name":"u%05d","readonly":["*"],"writeonly":["*"]},`, tail: "]}"},
		"documents":    {head: "policies:\n", item: "- name: p%05d\n  document: " + document + "\n"},
		"blocks":       {head: "policies:\n", item: "- name: p%05d\n  document: |\n" + `    {"Statement": {"Effect": "Deny", "Action": "*", "Resource": "*"}}` + "\n\n\n"},
		"aliases":      {head: "policies:\n- {name: p, document: &d " + document + "}\n", item: "- {name: p%05d, document: *d}\n"},
	} {
		n := min((yamlfile.MaxSize-len(c.head+c.tail))/(len(c.item)+1), 100_000)
		f, err := decode("f", c.head+inputtest.Numbered(c.item, n)+c.tail, nil)
		require.NoError(t, err, name)
		require.GreaterOrEqual(t, len(f.buckets)+len(f.identities.Users)+len(f.identities.Policies), n, name)
	}
}
