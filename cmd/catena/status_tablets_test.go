package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/admin"
	"catena/master/state"
)

func TestStatusNamesTheBucketsAndStoresOfATablet(t *testing.T) {
	buckets := map[string]chain.BucketID{"before": {1}, "first": {2}, "inside": {3}, "after": {4}}
	tablet := tabletFor(&state.NotableTablet{
		Tablet:  chain.Tablet{ID: 7, Chain: 7, Start: chain.OwnerKey(buckets["first"], "m\n"), End: chain.OwnerKey(buckets["after"], "")},
		Members: []chain.ReplicaID{{Store: chain.StoreID{1}}, {Store: chain.StoreID{2}}}, Splitting: true, Next: "it waits",
	}, buckets)
	var b strings.Builder
	printTablets(&b, []admin.Tablet{tablet})
	require.Equal(t, `  tablet 7 is splitting: it waits
    chain 7 on stores 01000000 02000000; buckets first, inside; from key "m\n"
`, b.String())
}

// Regression: the wait ended after the first of 15 splits.
func TestPlanWaitWaitsForSplits(t *testing.T) {
	for _, tt := range []struct {
		tablet admin.Tablet
		waits  bool
	}{
		{admin.Tablet{Large: true, Pending: true}, true},
		{admin.Tablet{Splitting: true, Pending: true}, true},
		{admin.Tablet{Large: true}, false},
		{admin.Tablet{Hot: true, Pending: true}, false},
	} {
		out, err := planFinished(admin.Status{Notable: []admin.Tablet{tt.tablet}})
		require.NoError(t, err)
		require.Equal(t, tt.waits, out.pending != "", "%+v", tt.tablet)
	}
}
