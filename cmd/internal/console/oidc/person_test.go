package oidc_test

import (
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/node/config"
)

func (f fixture) signIn(t *testing.T, page string, claims object) *consoletest.Browser {
	b, callback := f.beginAt(t, page, claims)
	b.CheckRedirect = nil
	require.Equal(t, "buckets", b.Get(callback).URL)
	return b
}

func TestKeysAndLinksLapse(t *testing.T) {
	const lapse = 48 * time.Hour
	f := start(t, func(c *config.Config) { c.OpenIDLapse = lapse })
	require.NoError(t, f.S3.MakeBucket(t.Context(), "first", minio.MakeBucketOptions{}))
	root := f.SignIn(t, consoletest.Root)
	root.Post("group-add", "name", "staff", "provider-group", "openid:staff", "preset", "readwrite", "buckets", "first")
	b := f.signIn(t, "sso", object{"groups": "staff"})
	require.Equal(t, http.StatusOK, b.Do("PUT", "upload?bucket=first&key=k", "", strings.NewReader("content")).Status)
	created := b.Post("key-add").Body
	require.Contains(t, created, "Keys lapse on")
	require.Contains(t, created, "<strong>李雷</strong>")
	require.NotContains(t, created, "Your keys lapse", "this sign-in has just renewed them")
	require.Contains(t, root.Get("users?search=李").Body, "person@openid")

	pair := regexp.MustCompile(`(?s)id="access-key">([^<]+).*id="secret-key">([^<]+)`).FindStringSubmatch(created)
	withKey := f.SignIn(t, consoletest.Key{Access: pair[1], Secret: html.UnescapeString(pair[2])})
	require.Contains(t, withKey.Get("buckets").Body, "Your keys lapse")
	for _, b := range []*consoletest.Browser{b, withKey} {
		shared := b.Post("share?bucket=first&key=k", "lifetime", "168h").Body
		require.Contains(t, shared, "when your own credentials expire")
		seconds, err := strconv.Atoi(regexp.MustCompile(`X-Amz-Expires=(\d+)`).FindStringSubmatch(shared)[1])
		require.NoError(t, err)
		require.InDelta(t, lapse.Seconds(), seconds, time.Hour.Seconds())
	}

	// A token that was issued long ago confirms the person only as of then.
	old := object{"sub": "late", "preferred_username": "late", "groups": "staff", "iat": time.Now().Add(-lapse - time.Minute).Unix()}
	late, callback := f.begin(t, old)
	require.Equal(t, http.StatusForbidden, late.Get(callback).Status)
	require.Contains(t, root.Get("users").Body, ">Lapsed<")
}

func TestEachProviderHasAButton(t *testing.T) {
	f := start(t, func(c *config.Config) {
		second := c.ConsoleOIDC
		second.Provider, second.ClientID, second.RoleID, second.Policies = "openid-guests", "guests", "abc", []string{"readonly"}
		c.AdaptedOpenID = append(c.AdaptedOpenID, second)
	})
	require.Regexp(t, "(?s)Continue with openid<.*Continue with openid-guests<", f.Browser(t).Get("sign-in").Body)
	b := f.signIn(t, "sso?provider=openid-guests", object{"aud": "guests", "preferred_username": "eve"})
	require.Contains(t, b.Get("buckets").Body, "eve@openid-guests")
	require.Equal(t, http.StatusNotFound, b.Get("sso?provider="+url.QueryEscape("no such")).Status)
}
