package listener

import (
	"context"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/bucketspec"
)

func TestApplyBucketRequests(t *testing.T) {
	c := serveHandlers(t, io.Discard, Bind(adminapi.OpApplyBucket, func(_ context.Context, in adminapi.ApplyBucketRequest) (bucketspec.Result, error) {
		return bucketspec.Result{Changes: []string{fmt.Sprintf("lifecycle %t, cors %t", in.Lifecycle != nil, in.CORS != nil)}}, nil
	})).Direct(adminapi.Caller{})
	for want, spec := range map[string]bucketspec.Spec{
		"invalid bucket name": {},
		"public: want":        {Name: "site", Public: "custom"},
		"a quota must":        {Name: "site", Quota: -1},
		"rule 1":              {Name: "site", Lifecycle: []bucketspec.LifecycleRule{{ExpireDays: -1}}},
		"cors:":               {Name: "site", CORS: []bucketspec.CORSRule{{}}},
	} {
		_, err := adminapi.OpApplyBucket.Call(t.Context(), c, adminapi.ApplyBucketRequest{Spec: spec})
		require.ErrorContains(t, err, want)
	}
	out, err := adminapi.OpApplyBucket.Call(t.Context(), c, adminapi.ApplyBucketRequest{Spec: bucketspec.Spec{Name: "site", CORS: []bucketspec.CORSRule{}}})
	require.NoError(t, err)
	require.Equal(t, []string{"lifecycle false, cors true"}, out.Changes, "an empty list removes rules, but an absent one must not")
}
