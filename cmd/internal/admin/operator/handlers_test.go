package operator

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/sigv4"
)

func TestEachOperationHasOneHandler(t *testing.T) {
	var declared, bound []string
	for _, r := range adminapi.Routes() {
		declared = append(declared, r.Path)
	}
	for _, h := range new(Operator).Handlers() {
		bound = append(bound, h.Path)
	}
	require.ElementsMatch(t, slices.Compact(declared), bound, "each path needs one declaration, and one call of bind")
}

var noon = time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)

// send passes a request of the key OPERATOR through the admin API at noon. It also returns what handle has logged.
func send[In, Out any](t *testing.T, op adminapi.Operation[In, Out], in In, handle func(context.Context, In) (Out, error)) (Out, string, error) {
	var log strings.Builder
	api, err := listener.NewAPI(listener.APIConfig{
		Handlers: []listener.Handler{listener.Bind(op, handle)}, Credentials: sigv4.Static{},
		Now: func() time.Time { return noon }, Log: slog.New(slog.NewTextHandler(&log, nil)),
	})
	require.NoError(t, err)
	out, err := op.Call(t.Context(), api.Direct(adminapi.Caller{AccessKey: "OPERATOR"}), in)
	return out, log.String(), err
}

// A forced start is logged before and after. The recorded reason contains who gave it and when.
func TestForcedStartIsLoggedAndRecorded(t *testing.T) {
	in := adminapi.ForceRequest{
		Chain: 7, Epoch: chain.Epoch{N: 4}, Replica: adminapi.Replica{Store: chain.StoreID{1}, Incarnation: 2}, Reason: "both disks burnt", AcceptDataLoss: true,
	}
	want := in
	want.Reason = "both disks burnt (by OPERATOR, 2026-11-25T12:00:00Z)"
	for message, result := range map[string]error{"forced start recorded": nil, "forced start failed": &adminapi.Refusal{Reason: "somebody is alive"}} {
		var forced adminapi.ForceRequest
		_, log, err := send(t, adminapi.OpForce, in, func(ctx context.Context, in adminapi.ForceRequest) (adminapi.ForceResponse, error) {
			return RecordForce(ctx, in, func(_ context.Context, in adminapi.ForceRequest) error { forced = in; return result })
		})
		require.Equal(t, result, err)
		require.Equal(t, want, forced)
		require.Equal(t, 2, strings.Count(log, "level=WARN"))
		require.Regexp(t, message+".*access_key=OPERATOR", log)
	}
}

func TestATokenIsNotLogged(t *testing.T) {
	newToken := func(ttl time.Duration, roles chain.Roles) (string, error) {
		return fmt.Sprintf("secret for %s and %s", ttl, roles), nil
	}
	in := adminapi.TokenRequest{Seconds: 60, Roles: []string{"s3api", "master"}}
	out, log, err := send(t, adminapi.OpToken, in, func(ctx context.Context, in adminapi.TokenRequest) (adminapi.TokenResponse, error) {
		return issueToken(ctx, in, newToken)
	})
	require.NoError(t, err)
	require.Equal(t, adminapi.TokenResponse{Token: "secret for 1m0s and master,s3api", Expires: noon.Add(time.Minute)}, out)
	require.Contains(t, log, "join token created")
	require.NotContains(t, log, "secret for")
}
