package state

import (
	"fmt"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// clusterOnHosts returns a new cluster whose hosts have these numbers of disks.
func clusterOnHosts(t *testing.T, feature uint32, disks ...int) *State {
	var stores []NewStore
	for host, n := range disks {
		for disk := range n {
			stores = append(stores, NewStore{ID: chain.StoreID{1, byte(host), byte(disk)}, Incarnation: 1, Domain: [4]string{2: fmt.Sprint("h", host), 3: fmt.Sprint("d", disk)}})
		}
	}
	st := &State{}
	require.NoError(t, st.init(&Init{Cluster: chain.ClusterID{1}, Stores: stores, Tablets: 2, DataChains: 2, Feature: feature}))
	return st
}

func TestPreviewOfACode(t *testing.T) {
	preview := func(st *State) (CodingChange, error) {
		return PreviewCoding(st, Observed{}, SetCoding{Code: chain.DefaultCode})
	}
	_, err := preview(clusterOnHosts(t, chain.FeatureCoding-1, 6))
	require.ErrorIs(t, err, ErrNeedsUpgrade)
	_, err = preview(clusterOnHosts(t, chain.FeatureCoding, 5))
	require.ErrorContains(t, err, "needs 6 disks, and there are 5")

	for _, disks := range [][]int{{6}, {2, 2, 2}, {8, 2, 2}} {
		st := clusterOnHosts(t, chain.FeatureCoding, disks...)
		c, err := preview(st)
		require.NoError(t, err)
		require.Empty(t, c.Crowded, disks)
		require.Equal(t, []int{8 * len(st.Stores) / 6, 4, 3, 5}, []int{c.NewGroups, int(c.TabletFactor), c.Grow, c.Voters})
		require.False(t, st.Coding.IsEnabled())
	}
	c, err := preview(clusterOnHosts(t, chain.FeatureCoding, 1, 4, 1))
	require.NoError(t, err)
	require.Equal(t, []CrowdedDomain{{Level: "host", Name: "h1", Code: chain.DefaultCode, Positions: 4, Groups: 8}}, c.Crowded)
}

func TestStoresOnOneDiskAreCrowded(t *testing.T) {
	st := clusterOnHosts(t, chain.FeatureCoding, 6)
	require.NoError(t, st.setCoding(&SetCoding{Code: chain.DefaultCode}))
	var members []chain.StoreID
	for _, s := range st.Stores {
		members = append(members, s.ID)
	}
	require.NoError(t, st.addGroups(&AddGroups{After: st.chains().lastID(), Code: chain.DefaultCode, Members: [][]chain.StoreID{members}}))
	st.Stores[1].Domain = st.Stores[0].Domain
	require.Empty(t, st.CrowdedDomains())
	st.Stores[2].Domain = st.Stores[0].Domain
	require.Equal(t, []CrowdedDomain{{Level: "disk", Name: "d0", Code: chain.DefaultCode, Positions: 3, Groups: 1}}, st.CrowdedDomains())
}
