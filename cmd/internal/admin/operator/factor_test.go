package operator

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

// threeStores is a cluster with three stores and 45 chains.
type threeStores struct{ factor int }

func (c *threeStores) Status(context.Context) (adminapi.Status, error) { return adminapi.Status{}, nil }

func (c *threeStores) PreviewFactor(_ context.Context, to int) (adminapi.FactorChange, error) {
	if to > 3 {
		return adminapi.FactorChange{}, &adminapi.Refusal{Reason: "too few stores"}
	}
	return adminapi.FactorChange{From: c.factor, To: to, MinAck: min(to, 2), Shrink: 45, Live: 3}, nil
}

func (c *threeStores) SetFactor(_ context.Context, to int) error { c.factor = to; return nil }

func (c *threeStores) change(ctx context.Context, in adminapi.FactorRequest) (adminapi.FactorChange, error) {
	return ChangeFactor(ctx, c, in)
}

func TestChangeFactor(t *testing.T) {
	c := &threeStores{factor: 3}
	for want, in := range map[string]adminapi.FactorRequest{
		"too few stores": {From: 3, To: 4}, "the factor is now 3, not 2": {From: 2, To: 1}, "--i-accept-data-loss": {From: 3, To: 1},
	} {
		_, _, err := send(t, adminapi.OpFactor, in, c.change)
		require.ErrorAs(t, err, new(*adminapi.Refusal))
		require.ErrorContains(t, err, want)
	}
	out, _, err := send(t, adminapi.OpFactor, adminapi.FactorRequest{From: 3, To: 2, DryRun: true}, c.change)
	require.NoError(t, err)
	require.False(t, out.Changed)
	require.Equal(t, 3, c.factor, "refusals and dry runs change nothing")
	effects := strings.Join(out.Effects, " ")
	require.Contains(t, effects, "with fewer than three disks, the loss of one can stop the cluster")
	require.Contains(t, effects, "after --quarantine-grace (by default a day), or at once if their disk is full")

	out, log, err := send(t, adminapi.OpFactor, adminapi.FactorRequest{From: 3, To: 2}, c.change)
	require.NoError(t, err)
	require.True(t, out.Changed)
	require.Equal(t, 2, c.factor)
	require.Contains(t, log, `level=WARN msg="changing replication factor" from=3 to=2 access_key=OPERATOR`)
}

// Regression: a dry run described a change as harmless that the server then refused.
func TestDryRunShowsTheRefusal(t *testing.T) {
	c := &threeStores{factor: 3}
	for in, want := range map[adminapi.FactorRequest]bool{{To: 1}: true, {To: 1, AcceptDataLoss: true}: false, {To: 2}: false} {
		in.From, in.DryRun = 3, true
		out, _, err := send(t, adminapi.OpFactor, in, c.change)
		require.NoError(t, err)
		require.Equal(t, want, strings.Contains(strings.Join(out.Effects, " "), "the change needs a confirmation"), "%+v", in)
	}
}

// Regression: with one disk left, a factor of 2 promised a second copy.
func TestAFactorAboveTheLiveStoresPromisesNoCopies(t *testing.T) {
	c := adminapi.FactorChange{From: 3, To: 2, MinAck: 2, Live: 1}
	require.Contains(t, factorEffects(c)[0], "Only 1 disk works now, so no file gets 2 copies")
	c.Live = 2
	require.NotContains(t, factorEffects(c)[0], "Only")
}
