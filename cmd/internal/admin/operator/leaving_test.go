package operator

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/conversion"
)

func TestLeavingMergesTheReportsOfAllNodes(t *testing.T) {
	codes, at := []chain.Code{chain.DefaultCode}, time.Unix(1000, 0).UTC()
	counted := &conversion.Remainder{Fence: 5, At: at, Versions: tablet.Tally{Objects: 1, Bytes: 9}, Uploads: map[string]int{"b": 2}}
	views := &status.ClusterView{Nodes: map[chain.NodeID]*status.NodeView{
		{1}: {},
		{2}: {Leaving: &conversion.Report{Remainder: counted}},
		{3}: {Leaving: &conversion.Report{
			Remainder: &conversion.Remainder{Fence: 5, At: at.Add(-time.Hour)},
			Failures:  []conversion.Failure{{Bucket: "b", Key: "k", Version: "null", Error: "data is\nmissing"}},
			Shortage:  &conversion.Shortage{Store: chain.StoreID{7}, Free: 1, Needed: 2},
		}},
	}}
	require.Nil(t, leavingOf(chain.Coding{Codes: codes}, views))
	require.Equal(t, &adminapi.Leaving{
		Codes: codes, CountedAt: at, Versions: adminapi.Tally{Objects: 1, Bytes: 9}, Uploads: []adminapi.OpenUploads{{Bucket: "b", Count: 2}},
		Unreadable: []adminapi.UnconvertedVersion{{Bucket: "b", Key: "k", Version: "null", Error: "data is?missing"}},
		Room:       &adminapi.LackOfRoom{Store: chain.StoreID{7}.String(), Free: 1, Needed: 2},
	}, leavingOf(chain.Coding{Leaving: codes, Fence: 5}, views))
	require.Zero(t, leavingOf(chain.Coding{Leaving: codes, Fence: 6}, views).CountedAt, "the count is of an earlier change")
}
