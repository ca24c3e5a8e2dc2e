package web_test

import (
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
