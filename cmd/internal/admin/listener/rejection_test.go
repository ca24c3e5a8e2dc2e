package listener

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/sigv4"
)

func TestRejectedRequestsAreReported(t *testing.T) {
	var log strings.Builder
	var got []Rejection
	a := newTestAPI(t, &fakeCluster{factor: 3}, &log)
	a.cfg.OnRejection = func(r Rejection) { got = append(got, r) }
	recordChange(t, a)
	require.Empty(t, got)

	swapped := operatorKey()
	swapped.AccessKey, swapped.SecretKey = swapped.SecretKey, swapped.AccessKey
	for range 2 {
		ask(a, signed(swapped, "POST", adminapi.OpIAM.Path, sum(""), ""))
	}
	want := Rejection{Claim: sigv4.Claim{AccessKey: swapped.AccessKey}, Addr: "192.0.2.1:1234", Path: adminapi.OpIAM.Path, Status: 401, Code: "unauthorized"}
	require.Equal(t, []Rejection{want, want}, got)
	require.Equal(t, 1, strings.Count(log.String(), "admin request rejected"))
	require.NotContains(t, log.String(), "hush")
}
