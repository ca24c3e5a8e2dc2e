package waiting

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/events/target"
	"catena/cmd/internal/manage/adminapi"
)

const secret = "very-secret"

func replicationTo(url string) Target {
	return Target{Replication: &adminapi.AddReplication{Bucket: "photos", To: url, SecretKey: secret}, Buckets: map[string]Bucket{"photos": {Created: 1}}}
}

func hookAt(url string, more map[string]string) Target {
	options := map[string]string{"endpoint": url + "/" + secret, "auth_token": secret}
	maps.Copy(options, more)
	return Target{
		Events:  &target.Target{Name: "hook", Kind: target.Webhook, Form: target.Amazon, Options: options},
		Buckets: map[string]Bucket{"photos": {Created: 1, Rules: []Rule{{ARN: "arn:minio:sqs::hook:webhook"}}}},
	}
}

func changed(t Target, change func(*Target)) Target {
	change(&t)
	return t
}

func TestOnlyAPlainRemoteTargetIsEnabledWithAllOthers(t *testing.T) {
	const remote = "https://other.example.com"
	files := map[string]string{"client_cert": "cert.pem", "client_key": "key.pem"}
	own := Existing{Events: hookAt("https://own.example.com", nil).Events}
	for name, c := range map[string]struct {
		target           Target
		here             Existing
		caution, problem string
		keepsOwn         bool
	}{
		"replication":       {target: replicationTo(remote + "/copy")},
		"private address":   {target: replicationTo("http://10.0.0.5:9000/copy")},
		"loopback":          {target: replicationTo("http://127.0.0.1:9000/copy"), caution: "this machine"},
		"own loopback":      {target: replicationTo("http://127.0.0.1:9000/copy"), here: Existing{HadReplication: true}},
		"paused":            {target: changed(replicationTo(remote+"/copy"), func(t *Target) { t.IsPaused = true }), caution: "paused"},
		"no secret":         {target: changed(replicationTo(remote+"/copy"), func(t *Target) { t.Replication.SecretKey = "" }), problem: "secret"},
		"hook":              {target: hookAt(remote, nil)},
		"localhost":         {target: hookAt("http://LocalHost.:8080", nil), caution: "this machine"},
		"link":              {target: hookAt("http://[fe80::1]", nil), caution: "this machine"},
		"mapped loopback":   {target: hookAt("http://[::ffff:127.0.0.1]", nil), caution: "this machine"},
		"own local hook":    {target: hookAt("http://localhost", nil), here: Existing{Events: hookAt("http://localhost", nil).Events}, keepsOwn: true},
		"files":             {target: hookAt(remote, files), problem: "client_cert, client_key"},
		"files, added here": {target: hookAt(remote, files), here: own, keepsOwn: true},
		"same name":         {target: hookAt(remote, nil), here: own, caution: "replace"},
		"environment":       {target: hookAt(remote, nil), here: Existing{Events: own.Events, IsFixed: true}, keepsOwn: true},
		"unknown option":    {target: hookAt(remote, map[string]string{"newer": "x"}), problem: "unknown"},
		"rule for another": {
			target: changed(hookAt(remote, nil), func(t *Target) { t.Buckets["photos"].Rules[0].ARN = "arn:minio:sqs::audit:webhook" }), problem: "malformed",
		},
	} {
		t.Run(name, func(t *testing.T) {
			shown := c.target.Describe(c.here)
			require.NotEmpty(t, shown.Name)
			require.Equal(t, [2]bool{c.caution == "", c.problem == ""}, [2]bool{shown.Caution == "", shown.Problem == ""}, shown)
			require.Contains(t, shown.Caution, c.caution)
			require.Contains(t, shown.Problem, c.problem)
			require.Equal(t, c.keepsOwn, c.target.Events != nil && c.target.KeepsOwn(c.here))
			text, err := json.Marshal(shown)
			require.NoError(t, err)
			require.NotContains(t, string(text), secret)
		})
	}
}

func TestNoOptionThatNamesAFileIsTakenFromAnotherSite(t *testing.T) {
	for _, kind := range target.Kinds {
		for _, o := range target.Options(kind) {
			got := fileOptions(&target.Target{Kind: kind, Options: map[string]string{o.Name: "x"}})
			require.Equal(t, strings.Contains(o.Usage, "file"), len(got) == 1, "%s %s", kind, o.Name)
		}
	}
}

func FuzzTarget(f *testing.F) {
	for _, t := range []Target{replicationTo("https://example.com/copy"), hookAt("https://example.com", nil), {Events: &target.Target{Name: "\x1b[2J\n"}}, {}} {
		text, err := json.Marshal(t)
		require.NoError(f, err)
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var w Target
		if json.Unmarshal(text, &w) != nil || w.Name() == "" {
			return
		}
		shown := w.Describe(Existing{})
		all := shown.Name + shown.Address + shown.Caution + shown.Problem + strings.Join(shown.Buckets, "")
		require.False(t, strings.ContainsFunc(all, func(r rune) bool { return !unicode.IsPrint(r) }), all)
		if w.Events != nil && len(fileOptions(w.Events)) > 0 {
			require.NotEmpty(t, shown.Problem)
		}
	})
}
