package access_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/minio/dialect"
)

func TestPasswords(t *testing.T) {
	s := consoletest.Start(t)
	root := s.SignIn(t, consoletest.Root)
	for _, c := range []struct{ name, password, want string }{
		{name: "al", password: "long enough", want: "at least 3"},
		{name: "a=b", password: "long enough", want: "at least 3"},
		{name: "ann", password: "short", want: "8 to 128"},
		{name: "ann", password: "Password123!", want: "easy to guess"},
		{name: "kowalczyk", password: "Kowalczyk", want: "easy to guess"},
		{name: consoletest.Root.Access, password: "long enough", want: "already signs in as"},
	} {
		page := root.Post("user-add", "name", c.name, "password", c.password)
		require.Contains(t, page.Body, c.want)
		require.Contains(t, page.Body, "No users yet", c.name)
	}

	first, second := consoletest.Key{Access: "Ann", Secret: " pässword & 1 "}, consoletest.Key{Access: "Ann", Secret: "the second one"}
	program := s.SignIn(t, s.AddUser(t, "Ann", ""))
	root.Post("user-password?name=ANN", "password", first.Secret)
	ann := s.SignIn(t, first)
	change := func(current string) consoletest.Page {
		return ann.Post("password", "current", current, "password", second.Secret, "repeated", second.Secret)
	}
	require.Contains(t, change(first.Secret).Body, "You may not change your password")

	require.NoError(t, s.IAM.DisableKey(t.Context(), "Ann"))
	root.Post("user-password?name=Ann", "password", second.Secret, "own-password", "on")
	require.Equal(t, http.StatusForbidden, s.Browser(t).SignIn(first).Status)
	require.Equal(t, "buckets", program.Get("buckets").URL)
	ann = s.SignIn(t, second)
	for range 5 {
		change("a guess")
	}
	require.Equal(t, http.StatusTooManyRequests, change(second.Secret).Status)

	limited := s.SignIn(t, newKey(t, root.Post("key-add", "document", document(allow("iam:*")))))
	require.NotContains(t, limited.Get("user?name=Ann").Body, "Reset password")
	require.Equal(t, http.StatusForbidden, limited.Post("user-password?name=Ann", "password", first.Secret).Status)
	expiring := s.SignIn(t, newKey(t, root.Post("key-add", "lifetime", "1d")))
	expiring.Post("user-password?name=Ann", "password", first.Secret)
	keys, err := s.IAM.Keys(t.Context(), "Ann")
	require.NoError(t, err)
	require.WithinDuration(t, time.Now().Add(24*time.Hour), keys[1].Expires, time.Hour)
	s.AddUser(t, "bob", "")
	for _, admin := range []*consoletest.Browser{expiring, root} { // a first password gets the limit too, and a reset keeps it
		require.Contains(t, admin.Post("user-password?name=bob", "password", first.Secret).Body, "Set the password of bob")
		keys, err = s.IAM.Keys(t.Context(), "bob")
		require.NoError(t, err)
		password, _ := iamclient.Details{Entry: iamclient.Entry{Name: "bob"}, Keys: keys}.Password()
		require.WithinDuration(t, time.Now().Add(24*time.Hour), password.Expires, time.Hour)
	}
	s.AddUser(t, consoletest.Root.Access, "")
	require.Contains(t, root.Post("user-password?name="+consoletest.Root.Access, "password", first.Secret).Body, "already signs in as")
}

func TestOnlyWritersOfPoliciesMakeAdministrators(t *testing.T) {
	s := consoletest.Start(t)
	root, ann := s.SignIn(t, consoletest.Root), s.SignIn(t, s.AddUser(t, "ann", ""))
	attacher := s.SignIn(t, s.AddUser(t, "attacher", allow("iam:Get*")+","+allow("iam:List*")+","+allow("iam:Attach*")))
	require.NotContains(t, attacher.Get("user?name=ann").Body, `name="administrator"`)
	require.Equal(t, http.StatusForbidden, attacher.Post("user-attach?name=ann", "administrator", "on").Status)
	require.Equal(t, http.StatusOK, attacher.Post("user-attach?name=ann", "managed", "arn:aws:iam::aws:policy/AdministratorAccess").Status)
	require.Equal(t, http.StatusForbidden, ann.Get("cluster").Status)

	root.Post("group-add", "name", "admins", "administrator", "on")
	root.Post("user-join?name=ann&other=admins")
	require.Equal(t, http.StatusOK, ann.Get("cluster").Status)
	require.Contains(t, ann.Post("group-status?name=admins").Body, "This locks you out")
	require.Contains(t, root.Post("role-add?name=r&user=ann&session=1h", "administrator", "on").Body, "policy=administrator")
}

func TestPagesOfferWhatPoliciesAllow(t *testing.T) {
	s := consoletest.Start(t)
	require.NoError(t, s.S3.MakeBucket(t.Context(), "payroll", minio.MakeBucketOptions{}))
	root := s.SignIn(t, consoletest.Root)
	root.Post("group-add", "name", "finance")
	root.Post("user-add", "name", "boss", "group", "finance", "preset", "readonly", "buckets", "payroll", "managed", "arn:aws:iam::aws:policy/IAMFullAccess")
	s.AddUser(t, "dev-ann", "")

	lister := s.SignIn(t, s.AddUser(t, "lister", allow("iam:ListUsers")))
	for _, text := range []string{"Read only: payroll", "IAMFullAccess</span>", "finance</td>", "1 key", "Create user", "user?name=boss"} {
		require.Contains(t, root.Get("users").Body, text)
		require.NotContains(t, lister.Get("users").Body, text)
	}
	const onDevelopers = `,{"Effect":"Allow","Action":"iam:*","Resource":"arn:aws:iam::*:user/dev-*"}`
	lead := s.SignIn(t, s.AddUser(t, "lead", allow("iam:Get*")+","+allow("iam:List*")+onDevelopers))
	require.Contains(t, lead.Get("users").Body, "Create user")
	require.NotContains(t, lead.Get("user?name=dev-ann").Body, "payroll")
	for _, action := range []string{"Delete user", "Disable user", "Set password", "Grant access", "Write a policy", "Create key", "Delete key"} {
		require.Contains(t, lead.Get("user?name=dev-ann").Body, action)
		require.NotContains(t, lead.Get("user?name=boss").Body, action)
	}
}

func TestListsKeepTheirPlace(t *testing.T) {
	s := consoletest.Start(t)
	for i := range 51 {
		_, err := s.IAM.Send(t.Context(), "CreateUser", map[string]string{"UserName": fmt.Sprintf("dev-%02d", i)})
		require.NoError(t, err)
	}
	root := s.SignIn(t, consoletest.Root)
	second := root.Get(find(t, root.Get("users?search=DEV"), `href="([^"]+)">Next page`))
	require.Contains(t, second.Body, "dev-50")
	require.NotContains(t, second.Body, "dev-49")
	require.Equal(t, "users?page=1&search=DEV", find(t, second, `href="([^"]+)">Previous page`))
	refused := root.Post(find(t, second, `action="(user-add[^"]*)`), "name", "not valid")
	require.Contains(t, refused.Body, "Page 2 of 2")
	require.Equal(t, second.URL, find(t, root.Get("user?name=dev-50"), `Breadcrumb"><a href="([^"]+)`))

	after := root.Post("user-delete?name=dev-50", "confirmed", "")
	require.Equal(t, second.URL, after.URL)
	require.Contains(t, after.Body, "dev-49", "the last page that is left")
	for _, page := range []string{"-1", "x", "99999999999999999999"} {
		require.Contains(t, root.Get("users?page="+page).Body, "dev-00")
	}
}

func TestUsersFromMinIOManageTheirKeysOnlyWithThePassword(t *testing.T) {
	s := consoletest.Start(t)
	id, password := iamclient.Identity{Kind: iamclient.User, Name: "ann"}, consoletest.Key{Access: "ann", Secret: "the first one"}
	program, bob := s.SignIn(t, s.AddUser(t, "ann", "")), s.AddUser(t, "bob", "")
	s.SignIn(t, consoletest.Root).Post("user-password?name=ann", "password", password.Secret)
	require.NoError(t, s.IAM.PutInlinePolicy(t.Context(), id, dialect.OwnKeysName, dialect.OwnKeys))

	ann := s.SignIn(t, password)
	require.Contains(t, ann.Get("connect").Body, "Get a key")
	require.Contains(t, ann.Post("key-add", "id", "cam", "label", "Camera").Body, "Created an access key")
	require.Contains(t, ann.Post("key-change?key=cam&do=Delete").Body, "Delete key “Camera” (cam)?")
	require.Contains(t, ann.Post("key-change?key=cam&do=Delete", "confirmed", "").Body, "Deleted key")
	require.Regexp(t, `(?s)Delete the password of ann\?.*no longer sign in`, ann.Post("key-change?key=ann&do=Delete").Body)
	require.Contains(t, ann.Post("password", "current", password.Secret, "password", "the second", "repeated", "the second").Body, "Changed your password")
	require.Equal(t, http.StatusForbidden, ann.Post("user-key-add?name=bob").Status)
	require.Equal(t, http.StatusForbidden, ann.Post("user-key-change?name=bob&do=Delete", "key", bob.Access, "confirmed", "").Status)

	require.NotContains(t, program.Get("connect").Body, "Get a key")
	require.Equal(t, http.StatusForbidden, program.Post("key-add").Status)
	require.Equal(t, http.StatusForbidden, program.Post("key-change?key=ann&do=Delete", "confirmed", "").Status)

	denial, err := dialect.TranslateForKey(`{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":["admin:CreateServiceAccount"]}]}`)
	require.NoError(t, err)
	require.NoError(t, s.IAM.PutInlinePolicy(t.Context(), id, "no-keys", denial))
	require.Equal(t, http.StatusForbidden, ann.Post("key-add").Status)
}
