package web_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/manage/adminapi"
)

func TestReplacedKeysEndASignIn(t *testing.T) {
	s, root := start(t), consoletest.Root
	for _, in := range []adminapi.ReplaceKeysRequest{{ClusterSecret: true}, {AccessKey: root.Access, SecretKey: "another-secret"}} {
		b := s.SignIn(t, root)
		require.NotContains(t, b.Get("buckets").URL, "sign-in")
		_, err := adminapi.OpReplaceKeys.Call(t.Context(), s.Admin, in)
		require.NoError(t, err)
		require.Contains(t, b.Get("buckets").URL, "sign-in")
	}
	root.Secret = "another-secret"
	require.NotContains(t, s.SignIn(t, root).Get("buckets").URL, "sign-in")
}

func TestSpacesAroundASecretAreIgnoredUnlessItHasThem(t *testing.T) {
	s := start(t)
	s.SignIn(t, consoletest.Key{Access: consoletest.Root.Access, Secret: "\u00a0" + consoletest.Root.Secret + " \t"})
	s.AddUser(t, "ann", "")
	for id, secret := range map[string]string{"spaced": "ends in a space ", "short": "plum-tiger-9"} {
		_, err := s.IAM.Send(t.Context(), "CreateAccessKey", map[string]string{"UserName": "ann", "AccessKeyId": id, "SecretAccessKey": secret})
		require.NoError(t, err)
		s.SignIn(t, consoletest.Key{Access: id, Secret: secret})
	}
	b := s.Browser(t)
	for range 10 {
		b.SignIn(consoletest.Key{Access: "short", Secret: "a wrong one"})
	}
	padded := consoletest.Key{Access: "short", Secret: "plum-tiger-9" + strings.Repeat(" ", 20)}
	require.Equal(t, http.StatusTooManyRequests, b.SignIn(padded).Status, "spaces must not lift the limit on guesses")
}
