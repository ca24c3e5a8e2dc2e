package operator

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/wiring"
)

func TestOnlyGatewaysAnswerForBuckets(t *testing.T) {
	var o Operator
	_, err := o.Usage(t.Context(), adminapi.UsageRequest{})
	require.ErrorIs(t, err, adminapi.ErrUnavailable)
	srv := &Server{System: wiring.New(wiring.Config{})}
	srv.Config.Roles = chain.RoleMaster
	o.SetServer(srv)
	_, err = o.Rewind(t.Context(), adminapi.RewindRequest{})
	require.ErrorContains(t, err, "lacks the role s3api")
}
