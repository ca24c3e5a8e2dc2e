package web_test

import (
	"html"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/rig/process/harness"
)

func createKey(t *testing.T, s *consoletest.Server, owner string, spec iamclient.KeySpec) consoletest.Key {
	k, err := s.IAM.CreateKey(t.Context(), owner, spec)
	require.NoError(t, err)
	return consoletest.Key{Access: k.ID, Secret: k.Secret}
}

// between returns the first text on a page that lies between two others.
func between(t *testing.T, p consoletest.Page, before, after string) string {
	_, rest, ok := strings.Cut(p.Body, before)
	require.True(t, ok, p.Body)
	text, _, _ := strings.Cut(rest, after)
	return text
}

func TestASignInHasTheLimitsOfItsKey(t *testing.T) {
	const narrow = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:Get*","s3:List*"],"Resource":"arn:aws:s3:::first"},
		{"Effect":"Allow","Action":"iam:CreateAccessKey","Resource":"*"}]}`
	s := start(t)
	require.NoError(t, s.S3.MakeBucket(t.Context(), "unlisted", minio.MakeBucketOptions{}))
	s.AddUser(t, "operator", `{"Effect":"Allow","Action":["*","catena:*"],"Resource":"*"}`)
	for _, owner := range []string{iamclient.Root, "operator"} {
		limited := s.SignIn(t, createKey(t, s, owner, iamclient.KeySpec{Policy: narrow}))
		issued := limited.Post("key-add", "id", owner+"child")
		child := s.SignIn(t, consoletest.Key{Access: owner + "child", Secret: html.UnescapeString(between(t, issued, `id="secret-key">`, "<"))})
		wildcard := s.SignIn(t, createKey(t, s, owner, iamclient.KeySpec{Policy: `{"Version":"2012-10-17","Statement":[` + allowAll + `]}`}))
		for _, b := range []*consoletest.Browser{limited, child, wildcard} {
			require.Contains(t, b.Get("buckets").Body, folder)
			for _, page := range []string{"cluster", "graphs", "trace", "why?who=operator"} {
				require.Equal(t, http.StatusForbidden, b.Get(page).Status, "%s: %s", owner, page)
			}
			for _, page := range []string{"scrub", "bucket-quota", "restore"} {
				require.Equal(t, http.StatusForbidden, b.Post(page+"?bucket=first", "at", "0s").Status, "%s: %s", owner, page)
			}
		}
		for _, b := range []*consoletest.Browser{limited, child} {
			require.NotContains(t, b.Get("buckets").Body, "unlisted")
			for _, page := range []string{addFolder, "user-add", "bucket-create", "bucket-delete?bucket=first", "bucket-public?bucket=first&level=read"} {
				require.Equal(t, http.StatusForbidden, b.Post(page, "name", "new", "confirmed", "").Status, "%s: %s", owner, page)
			}
		}
	}
}

func TestASignInAndWhatItCreatesExpireWithItsKey(t *testing.T) {
	s, end := start(t), time.Now().Add(time.Hour).Truncate(time.Second)
	key := createKey(t, s, iamclient.Root, iamclient.KeySpec{Expires: end})
	b := s.SignIn(t, key)
	b.Post("user-add", "name", "ann")
	b.Post("user-key-add", "name", "ann")
	b.Post("user-key-add", "name", "ann", "lifetime", "30d")
	keys, err := s.IAM.Keys(t.Context(), "ann")
	require.NoError(t, err)
	require.Len(t, keys, 3)
	for _, k := range keys {
		require.WithinDuration(t, end, k.Expires, 0)
	}
	b.Post(addFolder, "name", "x")
	link := between(t, b.Post("share?bucket=first&key=x/", "lifetime", "168h"), `data-relative="`, `"`)
	require.Equal(t, http.StatusOK, b.Get(link).Status)

	_, err = s.IAM.UpdateKey(t.Context(), iamclient.Root, iamclient.KeySpec{ID: key.Access, Expires: time.Now().Add(-time.Minute)}, false)
	require.NoError(t, err)
	require.Contains(t, b.Get("cluster").URL, "sign-in")
	require.Contains(t, b.Get(link).Body, "no longer gives access")
	require.Contains(t, b.SignIn(key).Body, "has expired")
}

func TestOneCookieServesAllGatewaysOfOneCluster(t *testing.T) {
	longtest.Skip(t)
	listen := func(c *config.Config) {
		addr, err := harness.FreeAddr()
		require.NoError(t, err)
		c.Listen = addr
	}
	first := start(t, listen)
	token, err := adminapi.OpToken.Call(t.Context(), first.Admin, adminapi.TokenRequest{Seconds: 600, Roles: []string{"master", "objectd", "s3api"}})
	require.NoError(t, err)
	second := consoletest.Start(t, listen, func(c *config.Config) {
		c.Host, c.Join, c.JoinToken = "second", []string{first.Config.Listen}, token.Token
	})

	key := first.AddUser(t, "ann", allowAll)
	b, root := first.SignIn(t, key), first.SignIn(t, consoletest.Root)
	b.Base, root.Base = second.URL, second.URL
	require.Equal(t, folder+"&prefix=x/", b.Post(addFolder, "name", "x").URL)
	require.Equal(t, "cluster", root.Get("cluster").URL)
	link := between(t, b.Post("share?bucket=first&key=x/", "lifetime", "1h"), `data-relative="`, `"`)
	require.Equal(t, http.StatusOK, first.Browser(t).Get(link).Status)

	const password = "the first password"
	root.Post("user-password?name=ann", "password", password)
	person := first.SignIn(t, consoletest.Key{Access: "ann", Secret: password})
	require.Equal(t, http.StatusOK, person.Post("password", "current", password, "password", "the next one", "repeated", "the next one").Status)
	person.Base = second.URL
	require.Equal(t, folder, person.Get(folder).URL, "a new password works at once on the other gateway")

	require.NoError(t, first.IAM.DisableKey(t.Context(), key.Access))
	require.Eventually(t, func() bool { return strings.HasPrefix(b.Get(folder).URL, "sign-in") }, time.Minute, 100*time.Millisecond)
	root.Base = start(t).URL
	require.Contains(t, root.Get(folder).URL, "sign-in", "another cluster with the same root key")
}
