//go:build !race

package access_test

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/access"
	"catena/s3api/edge"
	"catena/s3api/route"
)

func TestAuthorizingAGetAllocatesTwice(t *testing.T) {
	w := newWorld(t)
	w.root.want("200", "PUT /teams", "")
	w.root.want("204", "PUT /teams?policy", document(deny("*", "teams/*", everybody, when("NotIpAddress", "aws:SourceIp", "127.0.0.0/8"))))
	user := w.root.user("alice", deny("*", "teams/1/private/*"), allow("GetObject", "teams/1/*"))
	a, err := access.New(access.Config{Backend: w.backend, Directory: w.target.Directory, Region: "us-east-1"})
	require.NoError(t, err)
	req := &edge.Request{Request: &route.Request{Op: route.GetObject, Bucket: "teams", Key: "1/object"}, RemoteIP: netip.MustParseAddr("127.0.0.1")}
	allocations := testing.AllocsPerRun(10_000, func() {
		credential, err := w.target.Directory.Lookup(user.key, "")
		require.NoError(t, err)
		req.Principal = credential.Principal
		_, err = a.Authorize(t.Context(), req)
		require.NoError(t, err)
	})
	require.EqualValues(t, 2, allocations, "the Permit and the object's ARN")
}
