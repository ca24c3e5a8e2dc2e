package state

import (
	"fmt"
	"testing"

	"catena/chain"
	"catena/chain/mapcodec"

	"github.com/stretchr/testify/require"
)

// domainsOfHosts returns the domains of hosts with these numbers of disks.
func domainsOfHosts(disks ...int) (domains [][4]string) {
	for host, n := range disks {
		for disk := range n {
			domains = append(domains, [4]string{hostLevel: fmt.Sprint("h", host), diskLevel: fmt.Sprint("d", disk)})
		}
	}
	return domains
}

func evenHosts(hosts, disks int) (out []int) {
	for range hosts {
		out = append(out, disks)
	}
	return out
}

func TestChooseCodeHoldsAsMuchAsMinIO(t *testing.T) {
	for _, c := range []struct {
		hosts, disks int
		want, minio  string
	}{
		{1, 4, "2+2", "2+2"}, {1, 5, "3+2", "3+2"}, {1, 6, "4+2", "3+3"}, {1, 7, "4+2", "4+3"}, {1, 8, "4+2", "4+4"},
		{1, 9, "4+2", "5+4"}, {1, 10, "6+2", "6+4"}, {1, 12, "8+2", "8+4"}, {1, 16, "8+2", "12+4"}, {1, 24, "8+2", "8+4"},
		{2, 2, "2+2", "2+2"}, {2, 3, "2+2", "3+3"}, {2, 4, "2+2", "4+4"}, {2, 6, "8+2", "8+4"}, {2, 8, "8+2", "12+4"},
		{3, 2, "4+2", "3+3"}, {3, 4, "4+2", "8+4"}, {3, 8, "4+2", "8+4"},
		{4, 1, "2+2", "2+2"}, {4, 2, "4+2", "4+4"}, {4, 3, "6+2", "8+4"}, {4, 4, "6+2", "12+4"}, {4, 8, "6+2", "12+4"},
		{5, 1, "3+2", "3+2"}, {6, 1, "4+2", "3+3"}, {6, 2, "8+2", "8+4"}, {8, 4, "8+2", "12+4"}, {16, 1, "8+2", "12+4"},
	} {
		t.Run(fmt.Sprintf("%dx%d", c.hosts, c.disks), func(t *testing.T) {
			got := ChooseCode(domainsOfHosts(evenHosts(c.hosts, c.disks)...), 0)
			require.Equal(t, c.want, got.String())
			minio, err := chain.ParseCode(c.minio)
			require.NoError(t, err)
			require.GreaterOrEqual(t, int(got.K)*minio.Width(), int(minio.K)*got.Width())
		})
	}
}

func TestChooseCode(t *testing.T) {
	for _, c := range []struct {
		disks  []int
		parity uint8
		want   string
	}{
		{disks: nil}, {disks: []int{1}}, {disks: []int{3}}, {disks: []int{1, 1, 1}},
		{disks: []int{3, 1}, want: "2+2"},
		{disks: []int{8, 1, 1}, want: "2+2"},
		{disks: []int{4, 4, 1}, want: "3+2"},
		{disks: []int{4, 4, 4, 1}, want: "4+2"},
		{disks: []int{1}, parity: 2}, {disks: []int{2}, parity: 1}, {disks: []int{3}, parity: 2},
		{disks: []int{3}, parity: 1, want: "2+1"},
		{disks: []int{4}, parity: 1, want: "3+1"},
		{disks: []int{4}, parity: 4, want: "2+2"},
		{disks: []int{7}, parity: 4, want: "4+3"},
		{disks: []int{8, 1, 1}, parity: 4, want: "2+2"},
		{disks: []int{8}, parity: 2, want: "6+2"},
		{disks: []int{8}, parity: 4, want: "4+4"},
		{disks: []int{24}, parity: 8, want: "12+4"},
		{disks: []int{4, 4}, parity: 2, want: "6+2"},
		{disks: []int{2, 2, 2}, parity: 1, want: "2+1"},
		{disks: []int{2, 2, 2}, parity: 3, want: "3+3"},
		{disks: []int{4, 4, 4, 4}, parity: 4, want: "12+4"},
	} {
		got, err := ChooseCode(domainsOfHosts(c.disks...), c.parity).MarshalText()
		require.NoError(t, err)
		require.Equal(t, c.want, string(got), "%+v", c)
	}
}

func TestChosenCodeSurvivesAZone(t *testing.T) {
	domains := domainsOfHosts(evenHosts(6, 2)...)
	for i := range domains {
		domains[i][0] = fmt.Sprint("zone", i/4)
	}
	require.Equal(t, "4+2", ChooseCode(domains, 0).String())
}

// The test visits all layouts of up to four hosts with up to six disks each.
func TestChosenCodeFitsAndSurvivesAHost(t *testing.T) {
	for i := range 7 * 7 * 7 * 7 {
		disks := []int{i % 7, i / 7 % 7, i / 49 % 7, i / 343}
		domains := domainsOfHosts(disks...)
		for parity := range uint8(chain.MaxParityShards + 1) {
			code := ChooseCode(domains, parity)
			if code.IsZero() {
				require.Less(t, len(domains), MinStoresForCode)
				continue
			}
			require.NoError(t, CheckCode(code, len(domains), FactorFor(code)), "%v %d", disks, parity)
			require.LessOrEqual(t, int(FactorFor(code)), len(domains))
			hosts, places := 0, 0
			for _, n := range disks {
				hosts, places = hosts+min(n, 1), places+min(n, int(code.M))
			}
			require.True(t, hosts < 3 || places >= code.Width(), "%v %d: %s", disks, parity, code)
		}
	}
}

func TestCodeWish(t *testing.T) {
	var ops byte
	apply := func(st *State, cmd Command) error {
		ops++
		cmd.Op = chain.OpID{ops}
		return st.Apply(uint64(ops), cmd).Err()
	}
	store := func(node, disk byte) NewStore {
		return NewStore{ID: chain.StoreID{node, disk}, Node: chain.NodeID{node}, Incarnation: 1, Domain: [4]string{hostLevel: fmt.Sprint(node), diskLevel: fmt.Sprint(disk)}}
	}
	gather := func(wish chain.CodeWish) *State {
		st := &State{}
		create := Init{Cluster: chain.ClusterID{1}, Stores: []NewStore{store(1, 1), store(1, 2)}, Tablets: 1, DataChains: 1, Feature: chain.NewestFeature, Wish: wish}
		require.NoError(t, apply(st, Command{Init: &create}))
		for node := byte(1); node <= 3; node++ {
			require.NoError(t, apply(st, Command{Node: &chain.Node{ID: chain.NodeID{node}, Host: fmt.Sprint(node), Roles: chain.AllRoles, Feature: chain.NewestFeature}}))
			require.False(t, st.CanChooseCode())
			for disk := byte(1); disk <= 2 && node > 1; disk++ {
				require.NoError(t, apply(st, Command{AddStore: &AddStore{Store: store(node, disk)}}))
			}
		}
		return st
	}
	choice := Command{Choice: &CodeChoice{Code: chain.DefaultCode}}

	t.Run("is fulfilled once", func(t *testing.T) {
		st := gather(chain.CodeWish{Nodes: 3})
		require.True(t, st.CanChooseCode())
		require.Equal(t, chain.DefaultCode, st.SuggestedCode())
		require.Error(t, apply(st, Command{Choice: &CodeChoice{Code: chain.Code{K: 8, M: 2}}}))
		require.EqualValues(t, 2, st.Factor)
		require.NoError(t, apply(st, choice))
		require.True(t, st.Coding.IsDefault && st.Coding.IsStandard && st.Coding.Wish.IsZero())
		require.EqualValues(t, 3, st.Factor)
		require.Error(t, apply(st, choice))
	})
	t.Run("reaches other nodes and survives a snapshot", func(t *testing.T) {
		wish := chain.CodeWish{Nodes: 3}
		st := gather(wish)
		m, err := mapcodec.Decode(nil, mapcodec.Encode(nil, st.Map()))
		require.NoError(t, err)
		require.Equal(t, wish, m.Coding.Wish)
		snapshot, err := st.EncodeSnapshot()
		require.NoError(t, err)
		restored, err := DecodeSnapshot(snapshot)
		require.NoError(t, err)
		require.Equal(t, wish, restored.Coding.Wish)
	})
	t.Run("yields to the operator", func(t *testing.T) {
		st := gather(chain.CodeWish{Nodes: 3})
		require.NoError(t, apply(st, Command{Coding: &SetCoding{Code: chain.Code{K: 2, M: 1}}}))
		require.False(t, st.CanChooseCode())
		require.Error(t, apply(st, choice))
	})
	t.Run("is not in an existing cluster", func(t *testing.T) {
		st := gather(chain.CodeWish{})
		require.False(t, st.CanChooseCode())
		require.Error(t, apply(st, choice))
	})
}
