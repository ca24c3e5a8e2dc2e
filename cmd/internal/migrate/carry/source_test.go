package carry

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/s3client"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/minio/sealed"
	"catena/cmd/internal/node/config"
)

type object = map[string]any

// fixture has a real Catena with the bucket "data" and a copy of "old", and a source that exists only as a transport.
type fixture struct {
	*Carrier
	t    testing.TB
	here *consoletest.Server

	server, config string
	// answers has responses by subresource or admin route. One that begins with a number has that status.
	answers map[string]string
	// export has the files of the IAM export.
	export map[string]object
	// onAdmin is called before each request to Catena's admin API.
	onAdmin func() error
	said    []string
}

func newFixture(t testing.TB, server string, changes ...func(*config.Config)) *fixture {
	f := &fixture{t: t, here: consoletest.Start(t, changes...), server: server, export: map[string]object{}, onAdmin: func() error { return nil }}
	f.answers = map[string]string{"get-bucket-quota": "{}", "tier": "null"}
	for name := range strings.FieldsSeq("policies users groups svcaccts user_mappings group_mappings stsuser_mappings") {
		f.export[name] = object{}
	}
	f.answers[""] = bucketsCreated(longAgo)
	transport := &http.Transport{}
	t.Cleanup(transport.CloseIdleConnections)
	root := consoletest.Root
	cfg := Config{SourceName: "http://source.test", Say: func(text string) { f.said = append(f.said, text) }}
	cfg.Source = connect(t, s3client.Config{URL: &url.URL{Scheme: "http", Host: "source.test"}, Access: "root", Secret: secretOf("root"), Transport: f})
	// A server that has just started answers 503 until it has read its users.
	cfg.Target = connect(t, s3client.Config{URL: f.here.S3.EndpointURL(), Access: root.Access, Secret: root.Secret, Transport: transport, RetryFor: time.Minute})
	cfg.Importer = &imports.Client{Endpoint: cfg.Target.URL.String(), AccessKey: root.Access, SecretKey: root.Secret, Transport: transport}
	cfg.Admin = func(ctx context.Context, call func(context.Context, adminapi.Client) error) error {
		if err := f.onAdmin(); err != nil {
			return err
		}
		return call(ctx, f.here.Admin)
	}
	f.Carrier = New(cfg)
	require.NoError(t, f.here.S3.MakeBucket(t.Context(), "data", minio.MakeBucketOptions{}))
	_, err := cfg.Importer.Begin(t.Context(), "old", cfg.SourceName, longAgo)
	require.NoError(t, err)
	return f
}

func connect(t testing.TB, cfg s3client.Config) *s3client.Client {
	c, err := s3client.Connect(t.Context(), cfg)
	require.NoError(t, err)
	return c
}

var longAgo = time.Date(2015, 3, 4, 5, 6, 7, 8e6, time.UTC)

// bucketsCreated returns a list with the bucket "old".
func bucketsCreated(date time.Time) string {
	return in("ListAllMyBucketsResult/Buckets/Bucket", in("Name", "old"), in("CreationDate", date.Format(time.RFC3339Nano)))
}

func secretOf(id string) string { return id + "-SECRET-1" }

func failure(status int, code string) string {
	return fmt.Sprintf("%d <Error><Code>%s</Code></Error>", status, code)
}

func (f *fixture) RoundTrip(r *http.Request) (*http.Response, error) {
	assert.Equal(f.t, http.MethodGet, r.Method)
	name, isAdmin := strings.CutPrefix(r.URL.Path, "/minio/admin/v3/")
	if !isAdmin {
		name = strings.TrimSuffix(r.URL.RawQuery, "=")
	}
	w, answer := httptest.NewRecorder(), f.answer(name)
	w.Header().Set("Server", f.server)
	var status int
	if answer == "cut" {
		return nil, errors.New("connection reset")
	} else if _, err := fmt.Sscanf(answer, "%3d ", &status); err == nil && (name != "config" || f.answers[name] != "") {
		w.WriteHeader(status)
		answer = answer[4:]
	}
	_, _ = w.WriteString(answer)
	return w.Result(), nil
}

func (f *fixture) answer(name string) string {
	if answer, ok := f.answers[name]; ok {
		return answer
	}
	switch i := slices.IndexFunc(carried, func(s *setting) bool { return s.Query == name }); {
	case name == "export-iam":
		return string(archive(f.t, f.export))
	case name == "config":
		body, err := sealed.Seal(secretOf("root"), []byte(f.config))
		assert.NoError(f.t, err)
		return string(body)
	case i < 0:
		return failure(501, "NotImplemented")
	case carried[i].NotSet == "":
		return "<" + carried[i].Root + "/>"
	default:
		return failure(404, string(carried[i].NotSet))
	}
}

func archive(t testing.TB, files map[string]object) []byte {
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for name, content := range files {
		w, err := z.CreateHeader(&zip.FileHeader{Name: "iam-assets/" + name + ".json"})
		require.NoError(t, err)
		require.NoError(t, json.NewEncoder(w).Encode(content))
	}
	require.NoError(t, z.Close())
	return b.Bytes()
}

// converge requires that a plan foretells the result, that nothing differs afterwards, and that exactly the named things are left.
func (f *fixture) converge(run func(Mode) (Result, error), left ...string) Result {
	f.t.Helper()
	var results []Result
	for _, mode := range []Mode{Plan, Apply, Compare, Apply} {
		r, err := run(mode)
		require.NoError(f.t, err)
		require.NotContains(f.t, fmt.Sprint(r), "SECRET")
		var names []string
		for _, l := range r.Leftovers {
			names = append(names, strings.TrimPrefix(l.Kind+" "+l.Name, "setting "))
		}
		require.ElementsMatch(f.t, left, names, "call %d: %v", len(results), r.Leftovers)
		results = append(results, r)
	}
	require.Equal(f.t, results[0].Changes, results[1].Changes)
	require.Empty(f.t, slices.Concat(results[2].Changes, results[3].Changes))
	return results[1]
}

// send makes a request such as "GET /data" to Catena. Without keys it is anonymous.
func (f *fixture) send(id, secret, line string) response {
	c := &s3client.Client{Config: f.cfg.Target.Config}
	c.Access, c.Secret = id, secret
	method, path, _ := strings.Cut(line, " ")
	u, err := url.Parse(path)
	require.NoError(f.t, err)
	bucket, key, _ := strings.Cut(u.Path[1:], "/")
	res, err := endpoint{c}.doOnce(f.t.Context(), s3client.Request{Method: method, Bucket: bucket, Key: key, Query: u.Query(), IsUnsigned: id == ""})
	require.NoError(f.t, err)
	return res
}

// policyOf returns a policy with statements such as "Allow s3:* data/*", each with optional further members.
func policyOf(statements ...string) json.RawMessage {
	for i, s := range statements {
		w := append(strings.Fields(s), "")
		statements[i] = fmt.Sprintf(`{"Effect":%q,"Action":[%q],"Resource":["arn:aws:s3:::%s"]%s}`, w[0], w[1], w[2], w[3])
	}
	return json.RawMessage(`{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`)
}
