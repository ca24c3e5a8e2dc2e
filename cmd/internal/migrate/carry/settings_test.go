package carry

import (
	"maps"
	"net/http"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/bucketsetting"
	"catena/s3api/route"
)

// Each row passes through the handlers of a real gateway: it is stored, read back, and removed.
func TestEveryRowOfTheTableIsCarriedOrListed(t *testing.T) {
	documents := map[string]string{
		"encryption":        in("ServerSideEncryptionConfiguration/Rule/ApplyServerSideEncryptionByDefault/SSEAlgorithm", "AES256"),
		"ownershipControls": in("OwnershipControls/Rule/ObjectOwnership", "BucketOwnerPreferred"),
		"notification":      in("NotificationConfiguration", ruleFor("arn:minio:sqs::own:webhook")),
	}
	maps.Copy(documents, samples)
	f := newFixture(t, "AmazonS3")
	own := adminapi.TargetSpec{Name: "own", Kind: "webhook", Options: map[string]string{"endpoint": "http://127.0.0.1:2"}}
	_, err := adminapi.OpAddTarget.Call(t.Context(), f.here.Admin, adminapi.AddTargetRequest{TargetSpec: own, SkipTest: true})
	require.NoError(t, err)
	send := func(method string, s *setting) response {
		return f.send(consoletest.Root.Access, consoletest.Root.Secret, method+" /data?"+s.Query)
	}
	var listed []string
	for _, s := range bucketsetting.All {
		if !slices.Contains(carried, s) {
			f.answers[s.Query] = in(s.Root+"Configuration/Id", "77")
			listed = append(listed, s.Name)
			continue
		}
		require.Contains(t, documents, s.Query, "samples lacks the setting")
		before := f.stored(s.Query)
		f.answers[s.Query] = documents[s.Query]
		require.Equal(t, []string{"bucket data: set the " + s.Name}, f.converge(f.bucket, listed...).Changes)
		require.NotEqual(t, before, f.stored(s.Query), s.Name)
	}
	f.converge(f.bucket, listed...)

	for _, s := range carried {
		if s.Op(http.MethodDelete) == route.None {
			continue
		}
		require.Equal(t, http.StatusNoContent, send(http.MethodDelete, s).status, s.Name)
		require.EqualValues(t, s.NotSet, send(http.MethodGet, s).Code, s.Name)
	}
}
