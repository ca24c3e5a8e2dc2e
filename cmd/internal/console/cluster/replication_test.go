package cluster_test

import (
	"net/http"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/manage/adminapi"
)

func TestACopyIsPausedResumedAndCompared(t *testing.T) {
	s := consoletest.Start(t)
	root := s.SignIn(t, consoletest.Root)
	require.Contains(t, root.Get("replication").Body, "Nothing is copied")
	require.NoError(t, s.S3.MakeBucket(t.Context(), "data", minio.MakeBucketOptions{}))
	added, err := adminapi.OpAddReplication.Call(t.Context(), s.Admin, adminapi.AddReplication{
		Bucket: "data", To: s.S3.EndpointURL().String() + "/copy", AccessKey: s.Admin.Access, SecretKey: s.Admin.Secret, Rules: []adminapi.ReplicationRule{{}},
	})
	require.NoError(t, err)
	form := "replication?bucket=data&target=" + added.ID

	paused := root.Post(form, "action", "pause").Body
	require.Contains(t, paused, "is paused")
	require.Contains(t, paused, `value="resume"`)
	require.NotContains(t, paused, s.Admin.Secret)
	require.Contains(t, root.Post(form, "action", "resume").Body, `value="pause"`)
	require.Contains(t, root.Post(form, "action", "resync").Body, "being compared again")
	require.Equal(t, http.StatusBadRequest, root.Post(form, "action", "remove").Status)
	require.Contains(t, root.Get("replication?failed=data").Body, added.Target)
}
