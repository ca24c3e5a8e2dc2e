package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
)

func TestAChangeNamesDisksByTheirPaths(t *testing.T) {
	id := chain.StoreID{1}
	lost := adminapi.Status{Stores: []adminapi.Store{{ID: id.String(), Path: "/old", State: "absent", OnlyCopy: 12}}}
	working := adminapi.Status{Stores: []adminapi.Store{{ID: id.String(), Path: "/old", State: "live"}}}
	removal := adminapi.PlanRequest{Action: adminapi.ActionRemove, Stores: []string{id.String()}}
	for _, text := range []string{
		AddedText(lost, adminapi.AddStoreResponse{Replaced: id}),
		AddedText(working, adminapi.AddStoreResponse{Replaced: id}),
		AddedText(working, adminapi.AddStoreResponse{Removing: id}),
		Forecast{Status: lost, Request: removal}.Summary(),
	} {
		require.Contains(t, text, "disk /old")
		require.NotRegexp(t, `(?i)store|chain|replica`, text)
	}
}
