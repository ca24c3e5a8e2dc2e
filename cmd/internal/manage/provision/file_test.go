package provision

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/manage/anonymous"
	"catena/cmd/internal/manage/bucketspec"
	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/manage/reconcile"
)

const sample = `---
buckets:
  - 007
  - name: ${BUCKET}
    public: yes
    versioned: off
    quota: 1.5 GB
    lifecycle: {prefix: 2024.10, expire-days: 010}
    cors: &web
      - {origins: "*", methods: [get], max-age: 0}
  - {name: other, cors: *web, lifecycle: []}
policies:
  - name: home
    document:
      Version: 2012-10-17
      Statement: {Effect: Allow, Action: "s3:GetObject", Resource: "arn:aws:s3:::site/${aws:username}/*", Condition: {Null: {"aws:TokenIssueTime": true}}}
users:
  - name: ann
    readwrite: site
    policies:
    keys:
      - {access-key: 0123, secret-key-file: secret, expires: 2030-01-01}
`

func TestValuesKeepTheirMeaning(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"f.yaml": sample, "secret": "a${BUCKET}#1\n"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("\ufeff"+strings.ReplaceAll(text, "\n", "\r\n")), 0o600))
	}
	f, err := Read(filepath.Join(dir, "f.yaml"), input.Env{"BUCKET=site"})
	require.NoError(t, err)
	require.NoError(t, f.AddBuckets([]string{"007:download", "site:public", "new"}))
	web := []bucketspec.CORSRule{{Origins: []string{"*"}, Methods: []string{"GET"}, MaxAge: new(int64(0))}}
	require.Equal(t, []bucketspec.Spec{
		{Name: "007", Public: anonymous.Download},
		{Name: "site", Public: anonymous.Read, Versioned: new(false), Quota: 1.5e9, Lifecycle: []bucketspec.LifecycleRule{{Prefix: "2024.10", ExpireDays: 10}}, CORS: web},
		{Name: "other", CORS: web, Lifecycle: []bucketspec.LifecycleRule{}},
		{Name: "new"},
	}, f.buckets)
	require.JSONEq(t, `{"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": "s3:GetObject",
		"Resource": "arn:aws:s3:::site/${aws:username}/*", "Condition": {"Null": {"aws:TokenIssueTime": "true"}}}}`, f.identities.Policies[0].Document)
	key := iamclient.KeySpec{ID: "0123", Secret: "a${BUCKET}#1", Expires: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)}
	presets := []reconcile.Preset{{Name: "readonly"}, {Name: "readwrite", Buckets: []string{"site"}}, {Name: "writeonly"}}
	require.Equal(t, []reconcile.Identity{{Name: "ann", Presets: presets, Keys: []reconcile.Key{{KeySpec: key}}}}, f.identities.Users)
}

func TestWeakSecretsAndEmptyVariablesAreAcceptedWithWarnings(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f.yaml")
	require.NoError(t, os.WriteFile(path, []byte(`users:
- name: ann
  keys:
  - {access-key: ann, secret-key: changeme}
  - access-key: app
    secret-key: plum kettle orbit
    policy: {Version: 2012-10-17, Statement: {Effect: Allow, Action: "s3:GetObject", Resource: "arn:aws:s3:::site/${aws:usernme}/*"}}`), 0o600))
	f, err := Read(path, nil)
	require.NoError(t, err)
	require.Regexp(t, `^\S+:4: the secret key is easy to guess.*\n\S+:7: .*usernme} never has a value.*$`, strings.Join(f.warnings, "\n"))
}

func TestEmptyFilesDeclareNothing(t *testing.T) {
	empty := []string{"f is empty"}
	for text, warnings := range map[string][]string{"": empty, "---\n": empty, "# later\n": empty, "{}": nil, "buckets:\nusers:\n": nil} {
		f, err := decode("f", text, nil)
		require.NoError(t, err, text)
		require.Equal(t, File{warnings: warnings}, f, text)
	}
}

const (
	inBucket = "buckets:\n- name: site\n  "
	inUser   = "users:\n- name: ann\n  "
	inKey    = inUser + "keys:\n  - access-key: ann\n    "
)

var mistakes = map[string]string{
	"bucket: [site]":                                                `f:1: unknown field "bucket"; want one of buckets, groups, policies, targets, users`,
	"hush":                                                          "want lines of the form",
	"buckets: [My_Site]":                                            "invalid bucket name",
	"buckets:\n- site\n- site":                                      "f:3: this bucket is already declared in line 2",
	"buckets: [a]\nbuckets: [b]":                                    "already defined",
	"buckets: []\n---\nusers: []":                                   "more than one document",
	"buckets:\n\t- site":                                            "not tabs",
	"buckets: &a [*a, *a]":                                          "too many aliases",
	"buckets: [{public: true}]":                                     "name is missing",
	inBucket + "public: maybe":                                      "f:3: public: \"maybe\" is not a level",
	inBucket + "quota: 50":                                          "with its unit",
	inBucket + "quota: 0GiB":                                        "above 0",
	inBucket + "lifecycle: [{expire-days: 0}]":                      "at least 1",
	inBucket + "lifecycle: [{prefix: tmp/}]":                        "needs expire-days",
	inBucket + "lifecycle:\n  - prefix:\n    expire-days: 1":        "prefix has no value",
	inBucket + "lifecycle: [{prefix: “a/”, expire-days: 1}]":        "typographic quote",
	inBucket + "cors: [{origins: a, methods: FETCH}]":               "FETCH",
	inBucket + "cors: [{origins: 'a, b', methods: GET}]":            "one word",
	"policies: [{name: p}]":                                         "needs document",
	"policies: [{name: p, document: {Statement: {Effect: Allow}}}]": "Action",
	inUser + "policies: [readwrite]":                                "is a preset",
	inUser + "readonly: true":                                       "list of buckets",
	inUser + "readonly: [*]":                                        "quotes",
	inUser + "keys: [{access-key: ann, secret-key: 12345678,hush}]": "unknown field",
	inKey:                              "a key needs",
	inKey + "secret-key: hush":         "f:5: secret-key: want 8 to 128",
	inKey + "secret-key: *hush-hush":   "needs quotes",
	inKey + "secret-key: !hush-hush":   "needs quotes",
	inKey + "secret-key: |hush-hush":   "f:5",
	inKey + "secret-key: \"hush-hush":  "f:5",
	inKey + "secret-key:hush-hush":     "f:5",
	inKey + "secret-key: ${UNSET}":     "UNSET is not set",
	inKey + "secret-key: $APP_SECRET":  "placeholder",
	inKey + "secret-key-file: missing": "no such file",
	inKey + "access-key-file: doc.go":  "either access-key or",
	inKey + "expires: 01/02/2030":      "want a time",
	inKey + "policy:":                  "policy:",
}

func TestMistakesAreNamedWithoutSecrets(t *testing.T) {
	for text, want := range mistakes {
		if _, err := decode("f", text, nil); assert.ErrorContains(t, err, want, text) {
			assert.NotContains(t, err.Error(), "hush", text)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(strings.ReplaceAll(sample, "-file: ", ": long-"))
	f.Add(strings.NewReplacer("-file: ", ": ", "NAME", "BUCKET").Replace(replicationSample))
	for text := range mistakes {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, "-file") {
			return // it could name a device
		}
		file, err := decode("f", input.Decode([]byte(text)), input.Env{"BUCKET=site"})
		if err != nil {
			require.Regexp(t, `^f:\d+: `, err.Error())
			return
		}
		for _, b := range file.buckets {
			require.NoError(t, b.Validate())
		}
	})
}

func TestGroupsHaveProviderGroupsAndFolders(t *testing.T) {
	f, err := decode("f.yaml", `groups:
- name: sales
  provider-groups: ["ldap:CN=Sales, DC=example", openid:sales team]
  readwrite: ["${HOMES}/${ldap:username}/", "docs/$${jwt:email}/"]
users: {name: ann, groups: sales}
`, input.Env{"HOMES=home"})
	require.NoError(t, err)
	group := f.identities.Groups[0]
	require.Equal(t, []string{"ldap:cn=Sales,dc=example", "openid:sales team"}, group.ProviderGroups)
	require.Contains(t, group.Presets, reconcile.Preset{Name: "readwrite", Buckets: []string{"home/${ldap:username}/", "docs/${jwt:email}/"}})
	require.Equal(t, "home", f.filters[0].Bucket)
	require.Equal(t, []string{"sales"}, f.identities.Users[0].Groups)

	for field, reason := range map[string]string{
		"provider-groups: [ldap:cn=sales,dc=example]": "a DN needs quotes", "provider-groups: sales": "ldap:DN or openid:NAME",
		"readonly: home/${ldap:name}/": "never names", "readonly: home/ann": "end with a slash", "keys: []": "unknown field",
	} {
		_, err := decode("f.yaml", "groups:\n- name: sales\n  "+field+"\n", nil)
		require.ErrorContains(t, err, reason, field)
		require.ErrorContains(t, err, "f.yaml:3", field)
	}
}
