package operator

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/wiring"
)

func TestOnlyGatewaysAnswerForBuckets(t *testing.T) {
	var o Operator
	_, err := o.Usage(t.Context(), admin.UsageRequest{})
	require.ErrorIs(t, err, admin.ErrUnavailable)
	srv := &Server{System: wiring.New(wiring.Config{})}
	srv.Config.Roles = chain.RoleMaster
	o.SetServer(srv)
	_, err = o.Rewind(t.Context(), admin.RewindRequest{})
	require.ErrorContains(t, err, "lacks the role s3api")
}
