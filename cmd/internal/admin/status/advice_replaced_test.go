package status

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
)

// Regression: two stores with damaged indexes only needed a restart, but status also advised using a replaced store again.
func TestReplacedStoresAreTheLastResort(t *testing.T) {
	id := func(n byte) string { return chain.StoreID{n}.String() }
	st := adminapi.Status{Trouble: []adminapi.Chain{{ID: 1, Down: true}}, Stores: []adminapi.Store{{ID: id(1), State: "replaced"}, {ID: id(2), State: "live", Alive: true}, {ID: id(3), State: "failed"}}}
	text := func() string {
		var b bytes.Buffer
		require.NoError(t, Print(&b, st, false))
		return b.String()
	}
	require.NotContains(t, text(), "--replaced-store")
	require.Contains(t, text(), "1 replaced earlier, not shown")
	st.Stores[2].State = "live"
	require.Contains(t, text(), "--replaced-store")
}

// Regression: while two replaced disks were being filled, status called their chains down, and advised using a replaced
// store again. That put a failed disk back into service.
func TestChainsThatAreBeingFilledNeedNoReplacedStore(t *testing.T) {
	st := adminapi.Status{Chains: 45, Unwritable: 29, Trouble: []adminapi.Chain{{ID: 1, Unwritable: true}}, Stores: []adminapi.Store{
		{ID: chain.StoreID{1}.String(), State: "replaced"}, {ID: chain.StoreID{2}.String(), State: "live", Alive: true},
	}}
	var b bytes.Buffer
	require.NoError(t, Print(&b, st, false))
	require.NotContains(t, b.String(), "chains are down")
	require.NotContains(t, b.String(), "--replaced-store")
}
