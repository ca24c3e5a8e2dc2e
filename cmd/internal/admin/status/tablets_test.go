package status

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
)

func TestStatusNamesTheBucketsAndStoresOfATablet(t *testing.T) {
	buckets := map[string]chain.BucketID{"before": {1}, "first": {2}, "inside": {3}, "after": {4}}
	tablet := TabletFor(&state.NotableTablet{
		Tablet:  chain.Tablet{ID: 7, Chain: 7, Start: chain.OwnerKey(buckets["first"], "m\n"), End: chain.OwnerKey(buckets["after"], "")},
		Members: []chain.ReplicaID{{Store: chain.StoreID{1}}, {Store: chain.StoreID{2}}}, Splitting: true, Next: "it waits",
	}, buckets)
	var b strings.Builder
	printTablets(&b, []adminapi.Tablet{tablet})
	require.Equal(t, `  tablet 7 is splitting: it waits
    chain 7 on stores 01000000 02000000; buckets first, inside; from key "m\n"
`, b.String())
}
