package access_test

import (
	"crypto/rand"
	"html"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/access"
	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/manage/iamclient"
)

func allow(action string) string {
	return `{"Effect":"Allow","Action":"` + action + `","Resource":"*"}`
}

func document(statement string) string {
	return `{"Version":"2012-10-17","Statement":[` + statement + `]}`
}

func find(t *testing.T, page consoletest.Page, pattern string) string {
	t.Helper()
	m := regexp.MustCompile(pattern).FindStringSubmatch(page.Body)
	require.NotNil(t, m, "%s: status %d, no %s", page.URL, page.Status, pattern)
	return html.UnescapeString(m[1])
}

func newKey(t *testing.T, page consoletest.Page) consoletest.Key {
	t.Helper()
	return consoletest.Key{Access: find(t, page, `id="access-key">([^<]+)`), Secret: find(t, page, `id="secret-key">([^<]+)`)}
}

const revision = `name="revision" value="(\w+)"`

func TestNoRouteHasRightsOfItsOwn(t *testing.T) {
	s := consoletest.Start(t)
	key := s.AddUser(t, "ann", allow("s3:*"))
	nobody := s.SignIn(t, s.AddUser(t, "nobody", ""))
	query := "?name=ann&other=ann&provider-group=openid:x&user=ann&who=ann&session=1h&policy=test&bucket=data&do=Delete&key=" + key.Access +
		"&arn=arn:aws:iam::aws:policy/IAMFullAccess&managed=arn:aws:iam::aws:policy/IAMFullAccess"
	for _, route := range access.Area(access.Config{}).Routes {
		if method, page, _ := strings.Cut(route.Pattern, " /"); page != "keys" && page != "policy-check" {
			got := nobody.Do(method, page+query, "application/x-www-form-urlencoded", strings.NewReader("confirmed="))
			require.Equal(t, http.StatusForbidden, got.Status, route.Pattern)
		}
	}
	viewer := s.SignIn(t, s.AddUser(t, "viewer", allow("iam:Get*")))
	page := viewer.Get("user?name=ann")
	require.Contains(t, page.Body, "only what you may see")
	require.NotRegexp(t, "Access keys|Groups|No policies|None yet", page.Body)
	page = viewer.Get("policy?arn=arn:aws:iam::aws:policy/IAMFullAccess")
	require.Equal(t, http.StatusOK, page.Status)
	require.NotContains(t, page.Body, "Granted to")
}

func TestLimitedKeysCreateNoWiderOnes(t *testing.T) {
	s := consoletest.Start(t)
	s.AddUser(t, "other", allow("*"))
	create := func(b *consoletest.Browser) []consoletest.Page {
		return []consoletest.Page{
			b.Post("key-add"), b.Post("user-key-add?name=other"), b.Post("user-key-add?name=other", "lifetime", "365d", "document", document(allow("*"))),
			b.Post("user-add", "name", rand.Text(), "managed", "arn:aws:iam::aws:policy/AdministratorAccess"),
		}
	}
	for _, owner := range []consoletest.Key{consoletest.Root, s.AddUser(t, "admin", allow("*"))} {
		full := s.SignIn(t, owner)
		narrow := s.SignIn(t, newKey(t, full.Post("key-add", "document", document(allow("iam:*")))))
		for _, page := range create(narrow) {
			require.NotContains(t, page.Body, "All rights", page.URL)
			require.Equal(t, http.StatusForbidden, s.SignIn(t, newKey(t, page)).Post("bucket-create", "name", "wider").Status, page.URL)
		}
		require.Equal(t, http.StatusForbidden, narrow.Post("restore?bucket=data&at=1h").Status)
		for _, page := range create(s.SignIn(t, newKey(t, full.Post("key-add", "lifetime", "1d")))) {
			key := newKey(t, page)
			row := find(t, s.SignIn(t, key).Get("keys"), `(?s)"mono">`+key.Access+`<(.*?)</td>`)
			require.Contains(t, row, "Valid until", page.URL)
			expires, err := time.Parse(time.RFC3339, find(t, consoletest.Page{Body: row}, `datetime="([^"]+)`))
			require.NoError(t, err)
			require.Less(t, time.Until(expires), 25*time.Hour, page.URL)
		}
	}
}

func TestEditorsOverwriteNothingUnseen(t *testing.T) {
	s := consoletest.Start(t)
	root := s.SignIn(t, consoletest.Root)
	root.Post("user-add", "name", "ann", "preset", "readonly", "buckets", "data", "unknown-buckets", "data")
	managed, err := s.IAM.AddPolicy(t.Context(), "shared", document(allow("s3:GetObject")))
	require.NoError(t, err)

	const inline = "user-policy?name=ann&policy=readonly"
	page := root.Get(inline)
	page = root.Post(inline, "revision", find(t, page, revision), "document", find(t, page, `(?s)<textarea[^>]*>\n(.*)</textarea>`))
	require.Contains(t, page.Body, ">Preset<", "saving it unchanged keeps it a preset")

	for _, editor := range []string{inline, "policy?arn=" + managed.ARN} {
		seen := find(t, root.Get(editor), revision)
		require.Equal(t, http.StatusOK, root.Post(editor, "revision", seen, "document", document(allow("x:Theirs"))).Status)
		stale := root.Post(editor, "revision", seen, "document", document(allow("x:Mine")))
		require.Equal(t, http.StatusConflict, stale.Status)
		require.Regexp(t, `(?s)x:Theirs.*x:Mine`, stale.Body)
		root.Post(editor, "revision", find(t, stale, revision), "document", document(allow("x:Mine")))
		require.Contains(t, root.Get(editor).Body, "x:Mine")
	}
	gone := root.Post("user-policy?name=ann&policy=gone", "document", document(allow("x:Mine")))
	require.Equal(t, http.StatusNotFound, gone.Status)
	require.Contains(t, gone.Body, "x:Mine")

	const fresh = "user-policy?name=ann"
	form := []string{"revision", find(t, root.Get(fresh), revision), "new-name", "own-keys", "document", document(allow("s3:*"))}
	require.Equal(t, http.StatusOK, root.Post(fresh, form...).Status)
	require.Contains(t, root.Post(fresh, form...).Body, "already has a policy named")
	require.Contains(t, root.Post("user-attach?name=ann", "own-keys", "on").Body, "another inline policy")
}

func TestMembersStatusAndTrust(t *testing.T) {
	s := consoletest.Start(t)
	root, ann := s.SignIn(t, consoletest.Root), s.SignIn(t, s.AddUser(t, "ann", ""))
	root.Post("group-add", "name", "admins", "managed", "arn:aws:iam::aws:policy/IAMFullAccess")
	for _, step := range []struct {
		target string
		want   int
	}{
		{"group-join?name=admins&other=ann", 200}, {"user-leave?name=ann&other=admins", 403}, {"user-join?name=ann&other=admins", 200},
		{"group-status?name=admins", 403}, {"group-status?name=admins&status=Active", 200},
		{"group-detach?name=admins&policy=arn:aws:iam::aws:policy/IAMFullAccess", 403},
		{"user-attach?name=ann&managed=arn:aws:iam::aws:policy/IAMFullAccess", 200},
	} {
		require.Equal(t, http.StatusOK, root.Post(step.target, "confirmed", "").Status, step.target)
		require.Equal(t, step.want, ann.Get("users").Status, step.target)
	}
	require.Contains(t, ann.Post("user-delete?name=ANN", "confirmed", "").Body, "would stop halfway")

	const role = "role-add?name=r&user=ann&session=1h"
	require.Equal(t, http.StatusNotFound, root.Post(role, "managed", "arn:aws:iam::aws:policy/Missing").Status)
	require.Contains(t, root.Post(role).Body, ":user/ann", "the failed attempt has left no role")
	trust := document(`{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"111122223333"}}`)
	require.Contains(t, root.Post("role-trust?name=r", "revision", find(t, root.Get("role-trust?name=r"), revision), "document", trust).Body, "111122223333")
}

func TestWhy(t *testing.T) {
	s := consoletest.Start(t)
	require.NoError(t, s.S3.MakeBucket(t.Context(), "data", minio.MakeBucketOptions{}))
	require.NoError(t, s.S3.SetBucketPolicy(t.Context(), "data",
		document(`{"Sid":"Embargo","Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::data/*"}`)))
	root, tracer := s.SignIn(t, consoletest.Root), s.SignIn(t, s.AddUser(t, "tracer", allow("catena:TraceRequests")))
	ann := s.SignIn(t, s.AddUser(t, "ann", `{"Effect":"Allow","Action":"s3:DeleteObject","Resource":"*","Condition":{"IpAddress":{"aws:SourceIp":"127.0.0.0/8"}}}`))
	verdict := func(b *consoletest.Browser, question string) string {
		return find(t, b.Get(question), `<h2>(Allowed|Denied)`)
	}

	const remove, put = "why?action=DeleteObject&path=data/k", "why?action=s3:PutObject&path=s3://data/k"
	require.Equal(t, "Allowed", verdict(ann, remove))
	require.Equal(t, "Denied", verdict(tracer, remove+"&who=ann"))
	require.Contains(t, root.Get(remove+"&who=ann&conditions=aws:SourceIp=127.0.0.1").Body, "IpAddress")
	require.Contains(t, root.Get(put+"&who=anonymous").Body, "bucket-policy?bucket=data")
	require.Contains(t, tracer.Get(put+"&who=ann").Body, "Embargo")
	require.NotContains(t, ann.Get(put).Body, "Embargo")

	// The suggested policy allows the request, and nothing beside it.
	for _, action := range []string{"GetObject", "ListBucket"} {
		question := "why?action=" + action + "&path=data/a"
		missing := find(t, ann.Get(question+"*"), `(?s)<pre>(.*)</pre>`)
		require.NoError(t, s.IAM.PutInlinePolicy(t.Context(), iamclient.Identity{Kind: iamclient.User, Name: "ann"}, action, missing))
		require.Equal(t, "Allowed", verdict(ann, question+"*"))
		require.Equal(t, "Denied", verdict(ann, question+"b"))
	}
}
