package oidc_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/manage/iamclient"
)

func TestASessionUploadsAndSharesUntilItEnds(t *testing.T) {
	f := start(t)
	require.NoError(t, f.S3.MakeBucket(t.Context(), "first", minio.MakeBucketOptions{}))
	f.SignIn(t, consoletest.Root).Post("role-add?name=staff&session=1h&claim=realm/roles&value=other", "confirmed", "")
	require.NoError(t, f.IAM.Attach(t.Context(), iamclient.Identity{Kind: iamclient.Role, Name: "staff"}, iamclient.Rights{Policies: []string{"AmazonS3FullAccess"}}))
	b, callback := f.begin(t, nil)
	b.Get(callback)

	require.Equal(t, http.StatusOK, b.Do("PUT", "upload?bucket=first&key=k", "", strings.NewReader("content")).Status)
	shared := b.Post("share?bucket=first&key=k", "lifetime", "168h").Body
	require.Contains(t, shared, "when your own credentials expire")
	require.Equal(t, "content", f.Browser(t).Get(regexp.MustCompile(`shared\?[^"]+`).FindString(shared)).Body)
}
