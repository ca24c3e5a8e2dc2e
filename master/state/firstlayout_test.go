package state

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

// firstDisks returns a store for each size in GiB. A negative size stands for an SSD.
func firstDisks(sizes ...int64) (stores []ProposedStore) {
	for i, size := range sizes {
		s := ProposedStore{Domain: [4]string{3: fmt.Sprint("disk", i)}, Capacity: max(size, -size) << 30}
		if size < 0 {
			s.Class = chain.ClassSSD
		}
		stores = append(stores, s)
	}
	return stores
}

func TestDirectoriesOnOneDiskGetTheCodeOfTheirNumber(t *testing.T) {
	for n := 1; n <= 13; n++ {
		for parity := range uint8(3) {
			stores := make([]ProposedStore, n)
			for i := range stores {
				stores[i].Capacity = 8 << 30
			}
			require.Equal(t, ChooseCode(make([][4]string, n), parity), FirstLayout(stores, parity).Code, "%d directories, parity %d", n, parity)
		}
	}
}

func TestAFirstLayoutKeepsWhatTheOperatorHasNamed(t *testing.T) {
	twoTwo, fourTwo := chain.Code{K: 2, M: 2}, chain.Code{K: 4, M: 2}
	require.Zero(t, FirstLayout(firstDisks(1, 80, 80, 80), 0).Code)
	require.Equal(t, twoTwo, FirstLayout(firstDisks(1, 80, 80, 80), 2).Code, "a parity asks for a code")
	require.Equal(t, chain.Code{K: 3, M: 2}, FirstLayout(firstDisks(2, 8, 8, 8, 8, 8), 2).Code)
	require.Equal(t, chain.Code{K: 6, M: 3}, FirstLayout(firstDisks(8, 8, 8, 8, 8, 8, 8, 8, 8), 3).Code)

	withSSD := firstDisks(-8, 80, 80, 80, 80, 80)
	require.Equal(t, LayoutSpec{Code: twoTwo, Factor: 3, SSDs: chain.SSDsForIndex}, FirstLayoutWith(withSSD, twoTwo))
	require.Equal(t, LayoutSpec{Code: fourTwo, Factor: 3, SSDs: chain.SSDsShared}, FirstLayoutWith(withSSD, fourTwo))
	require.Equal(t, LayoutSpec{Factor: 3, SSDs: chain.SSDsForIndex}, FirstLayoutWith(withSSD, chain.Code{}))
}

func TestTheForecastNamesADiskThatStaysMostlyEmpty(t *testing.T) {
	for _, c := range []struct {
		sizes []int64
		want  int
	}{{[]int64{8, 8, 8, 8}, 0}, {[]int64{8, 8, 8, 14}, 0}, {[]int64{8, 8, 8, 80}, 1}} {
		init := Init{Cluster: chain.ClusterID{1}, Feature: chain.NewestFeature, Tablets: 2, DataChains: 8, Code: chain.Code{K: 2, M: 2}}
		st, obs := &State{}, Observed{Limits: DefaultLimits(), Stores: map[chain.StoreID]Health{}}
		for i, s := range firstDisks(c.sizes...) {
			init.Stores, obs.Stores[ProposedID(i)] = append(init.Stores, s.newStore(i)), s.health()
		}
		require.NoError(t, st.init(&init))
		unusable := newTrial(st, st, obs, false).forecast().Unusable
		require.Len(t, unusable, c.want, c.sizes)
		if c.want > 0 {
			require.InDelta(t, 72<<30, unusable[ProposedID(3)], 1<<30)
		}
	}
}
