package operator

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
)

func TestABucketCountsItsReplicatedVersions(t *testing.T) {
	o := &adminapi.CodedObjects{Coded: adminapi.Tally{Objects: 1, Bytes: 10}, Small: adminapi.Tally{Objects: 2, Bytes: 20}}
	o.Replicated = replicatedTally(tablet.Usage{Objects: 5, Bytes: 100, Versions: 2, VersionBytes: 30, Markers: 9}, o)
	require.Contains(t, status.CodedObjectsText(o), ", 4 in copies (100B)")
}

func TestABucketKeepsTheSettingsThatARequestOmits(t *testing.T) {
	own, other := chain.Code{K: 2, M: 1}, chain.DefaultCode
	for in, want := range map[adminapi.BucketCodingRequest]tablet.BucketCoding{
		{}:                                       {Code: own, Default: tablet.DefaultCoded},
		{Code: other}:                            {Code: other, Default: tablet.DefaultCoded},
		{UseClusterCode: true, Default: "coded"}: {Default: tablet.DefaultCoded},
		{Default: "replicated"}:                  {Code: own, Default: tablet.DefaultReplicated},
		{Default: "cluster"}:                     {Code: own, Default: tablet.DefaultOfCluster},
	} {
		require.Equal(t, want, withBucketRequest(tablet.BucketCoding{Code: own, Default: tablet.DefaultCoded}, in), in)
	}
}
