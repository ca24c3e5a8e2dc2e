package operate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
)

func TestAHoldIsNotDescribedAsAChain(t *testing.T) {
	lost := &adminapi.Lost{GivenUp: []adminapi.LostChain{{Stores: []chain.StoreID{{2}, {1}}, Effect: "all", Accepted: time.Unix(1, 0)}}}
	require.Equal(t, "kept: all; the replicas are on the stores 01000000, 02000000\n", describeLost(lost))
	require.Contains(t, lostAdvice(lost), "catena lost release")
	require.False(t, mayHaveLostObjects(lost))
}

func TestAnExportIsAdvisedOnlyIfNamesAreLost(t *testing.T) {
	lost := &adminapi.Lost{GivenUp: []adminapi.LostChain{{Chain: 46, Kind: chain.KindCoded.String()}}}
	require.Contains(t, lostAdvice(lost), "catena lost release")
	require.NotContains(t, lostAdvice(lost), "catena export")
	lost.GivenUp = append(lost.GivenUp, adminapi.LostChain{Chain: 3, Kind: chain.KindIndex.String()})
	require.Contains(t, lostAdvice(lost), "catena export --given-up")
}
